package doctor

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/anodekv/anode/internal/fsync"
	"github.com/anodekv/anode/shard/server"
)

const (
	// syncedWrites is how many writes are timed, and syncedBytes is the size of each.
	syncedWrites, syncedBytes = 20, 4096
	// slowSync is what a disk with a write cache needs at most, in most cases. With durability:
	// async, a disk whose synced writes take slowDisk often exceeds the default loss window.
	slowSync, slowDisk = 10 * time.Millisecond, 50 * time.Millisecond
)

// disk checks where the node stores its data.
func (m *Machine) disk(t Target) []Finding {
	switch {
	case t.Node == nil:
		return nil
	case t.Node.Durability == server.Async:
		return []Finding{m.dataDir(t.Node), m.sharedMemory(t), m.bpfDir(t.Node)}
	}
	return []Finding{m.dataDir(t.Node)}
}

// dataDir checks that the data directory is on a disk, and times synced writes there.
func (m *Machine) dataDir(n *Node) Finding {
	const check = "data directory"
	f := ok(check, "%s", n.DataDir)
	if kind := m.Volatile(n.DataDir); kind != "" {
		problem := fmt.Sprintf("it is on %s, so a power loss or a reboot takes all that the node has stored", kind)
		if n.DurabilitySet {
			return f.warn(problem, "put data-dir on a disk")
		}
		return f.fail(problem+"; the node does not start", "put data-dir on a disk; to run there anyway, write durability: sync")
	}
	took, err := m.Sync(n.DataDir)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		f.Found += " does not exist yet; the node creates it"
		return f
	case err != nil:
		return f.fail(err.Error(), "make room, and let the user of the node write there; anode doctor --unit checks with the rights of a service")
	}
	slices.Sort(took)
	typical := took[len(took)/2]
	f.Found += fmt.Sprintf("; a synced write takes %v, and %v at most", typical.Round(10*time.Microsecond), took[len(took)-1].Round(10*time.Microsecond))
	switch {
	case n.Durability == server.Sync && typical > slowSync:
		return f.warn("the disk is slow, and every write of a client waits for it", "use a disk with a write cache that survives a power loss")
	case n.Durability == server.Async && typical > slowDisk:
		return f.warn("the disk is slow, and writes can wait for it", "use a faster disk, or a longer loss-window")
	}
	return f
}

// sharedMemory checks whether the newest writes have room in shared memory, and survive the
// process.
func (m *Machine) sharedMemory(t Target) Finding {
	const check, mega = "shared memory", 1 << 20
	free, err := m.Free(server.RingDir)
	f := ok(check, "%d MiB free in %s", free/mega, server.RingDir)
	// A node that starts has an old and a new ring of one replica for a moment.
	need := int64(t.Node.Replicas+1) * server.RingBytes
	switch {
	case err != nil:
		f.Found = server.RingDir
		return f.fail(err.Error(), "mount a tmpfs there, or use durability: sync")
	case !t.Running && free < need:
		return f.fail(fmt.Sprintf("the node needs %d MiB there", need/mega),
			"mount -o remount,size=SIZE "+server.RingDir+"; in a container: mount the host's, with --volume /dev/shm:/dev/shm")
	case m.ownSharedMemory():
		return f.warn("it belongs to this container alone and ends with it: if all containers are killed at once, the newest writes are lost",
			"mount the host's: --volume /dev/shm:/dev/shm")
	}
	return f
}

// bpfDir checks whether the kernel can store writes that it acknowledges. They must survive the
// process.
func (m *Machine) bpfDir(n *Node) Finding {
	const check = "bpf directory"
	if n.BPFDir == "" {
		return ok(check, "not needed without offloads")
	}
	f := ok(check, "%s", n.BPFDir)
	if err := m.Pin(n.BPFDir); err != nil {
		return f.warn(fmt.Sprintf("followers acknowledge writes without the kernel, which is slower: %v", err),
			"mount -t bpf bpf /sys/fs/bpf, unless it is mounted; give the user of the node a directory there, and name it in bpf-dir")
	}
	return f
}

// ownSharedMemory reports whether a container runtime has made the shared memory for this
// container. The runtimes call its file system "shm".
func (m *Machine) ownSharedMemory() bool {
	own := false
	for line := range strings.Lines(m.read("proc/thread-self/mountinfo")) {
		mount, source, _ := strings.Cut(line, " - ")
		if at := strings.Fields(mount); len(at) > 4 && at[4] == server.RingDir {
			own = strings.HasPrefix(source, "tmpfs shm ") // the last mount hides the others
		}
	}
	return own
}

// timeSyncs times synced writes to a temporary file. The file has its size before, like those of a
// journal.
func timeSyncs(dir string) (took []time.Duration, err error) {
	f, err := os.CreateTemp(dir, "doctor-*")
	if err != nil {
		return nil, err
	}
	defer func() {
		_ = f.Close()
		_ = os.Remove(f.Name())
	}()
	if _, err = f.Write(make([]byte, syncedWrites*syncedBytes)); err == nil {
		err = f.Sync()
	}
	block := []byte(strings.Repeat("x", syncedBytes))
	for i := 0; i < syncedWrites && err == nil; i++ {
		began := time.Now()
		if _, err = f.WriteAt(block, int64(i*syncedBytes)); err == nil {
			err = fsync.Data(f)
		}
		took = append(took, time.Since(began))
	}
	return took, err
}
