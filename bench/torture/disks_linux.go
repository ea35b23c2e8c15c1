package torture

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"

	"github.com/anodekv/anode/internal/fsync"
	"github.com/anodekv/anode/internal/opendir"
	"github.com/anodekv/anode/shard/journal"
)

const (
	// disksDir holds the disks of all runs, by the name of the lab.
	disksDir = "/run/anode-torture"
	// diskBytes is enough for the journals of a run. Disks take only as much memory as they use.
	diskBytes = 1 << 30
	// largestInMemory is the size above which the image of a disk is on the machine's own disk.
	largestInMemory = 4 * diskBytes
)

// diskSize has room for three checkpoints of the ballast, and for the journals of all shards.
func (p *Plan) diskSize() int64 {
	if p.Ballast == 0 {
		return diskBytes
	}
	return largestInMemory + 6*int64(p.Ballast)<<20
}

// makeDisks mounts a disk for each node, see [makeImage]. It first removes the disks of a run that
// was killed.
func makeDisks(name string, nodes int, size int64) (dir string, err error) {
	dir = filepath.Join(disksDir, name)
	if err := dropDisks(dir); err != nil {
		return "", err
	}
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return "", err
	}
	if err := share(dir); err != nil {
		return "", err
	}
	for i := range nodes {
		disk := filepath.Join(dir, fmt.Sprintf("n%d", i))
		if err := os.Mkdir(disk, 0o700); err != nil {
			return "", err
		}
		if err := makeImage(disk, size); err != nil {
			return "", errors.Join(err, dropDisks(dir))
		}
	}
	return dir, nil
}

// filler is the file that fills a disk.
const filler = "ballast"

// fillDisk reserves all of a disk's space, except for some bytes.
func fillDisk(disk string, left int64) error {
	f, err := os.Create(filepath.Join(disk, filler))
	if err != nil {
		return err
	}
	defer f.Close()
	end := int64(0)
	for size := int64(diskBytes); size >= 4096; {
		if err := unix.Fallocate(int(f.Fd()), 0, end, size); err == nil {
			end += size
		} else if errors.Is(err, unix.ENOSPC) {
			size /= 2
		} else {
			return os.NewSyscallError("fallocate", err)
		}
	}
	return errors.Join(f.Truncate(max(0, end-left)), f.Sync())
}

// emptyDisk frees the space again. A power loss must not undo that, or the node could not start.
func emptyDisk(disk string) error {
	return errors.Join(os.Remove(filepath.Join(disk, filler)), fsync.Dir(disk))
}

// DropDisks removes the disks that a killed run has left. name is the name of its lab, which must
// be down.
func DropDisks(name string) error { return dropDisks(filepath.Join(disksDir, name)) }

// dropDisks unmounts and removes disks, and the shared memory of killed nodes. An error of one
// disk, whose power may be off, does not keep the others.
func dropDisks(dir string) (err error) {
	for _, disk := range opendir.Glob(dir, "*") {
		_ = controlDisk(disk, fsThaw, 0) // fails unless a killed run has left it frozen
	}
	for _, path := range opendir.Glob(dir, "*/journal-*") {
		err = errors.Join(err, journal.Remove(path))
	}
	for _, disk := range opendir.Glob(dir, "*") {
		if e := unix.Unmount(disk, unix.MNT_DETACH); e != nil && !errors.Is(e, unix.EINVAL) { // not mounted
			err = errors.Join(err, fmt.Errorf("%s: %w", disk, e))
		}
	}
	if e := unix.Unmount(dir, unix.MNT_DETACH); e != nil && !errors.Is(e, unix.EINVAL) && !errors.Is(e, unix.ENOENT) {
		return errors.Join(err, fmt.Errorf("%s: %w", dir, e))
	}
	images := imageName(filepath.Join(dir, "n*"))
	for _, image := range append(opendir.Glob(smallImages, images), opendir.Glob(largeImages, images)...) {
		err = errors.Join(err, os.Remove(image))
	}
	return errors.Join(err, os.RemoveAll(dir))
}
