package server

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/internal/adminsock"
	"github.com/anodekv/anode/shard/admin"
	"github.com/anodekv/anode/shard/journal"
	"github.com/anodekv/anode/shard/replica"
	"github.com/anodekv/anode/txn/topology"
)

// loneNode is a cluster of one node with its data on disk.
type loneNode struct {
	*Node
	t   *testing.T
	ctx context.Context
}

// startLoneNode starts a node, and writes ten values of a size.
func startLoneNode(t *testing.T, dir string, shards, size int, changes ...func(*Config)) loneNode {
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	t.Cleanup(cancel)
	host := fmt.Sprintf("127.%d.%d.%d", 1+rand.IntN(254), rand.IntN(256), 1+rand.IntN(254))
	top := topology.Topology{Cluster: 1, Map: topology.NewMap(uint32(shards)), Nodes: []topology.Node{{Name: "n", Host: host, Port: 12000}}}
	top.Groups = topology.Place(top.Nodes, shards, 1)
	cfg := Config{Topology: top, Name: "n", DataDir: dir, Durability: Sync, StopWait: time.Minute}
	for _, change := range changes {
		change(&cfg)
	}
	node, err := Start(context.Background(), cfg)
	n := loneNode{node, t, ctx}
	n.must(err)
	t.Cleanup(node.Stop)
	db, err := client.Open(ctx, client.Config{Servers: []string{host + ":12000"}})
	n.must(err)
	defer db.Close()
	for i := range 10 {
		n.must(db.Put(ctx, fmt.Sprint(i), make([]byte, size)))
	}
	for _, s := range n.hosted.all() {
		if s.journal != nil {
			s.writeSegments(ctx)
		}
	}
	return n
}

// startAndMove starts a node, and puts an empty directory in the place of its own.
func startAndMove(t *testing.T, changes ...func(*Config)) (n loneNode, moveBack func()) {
	dir := filepath.Join(t.TempDir(), "data")
	n = startLoneNode(t, dir, 2, 1, changes...)
	n.must(os.Rename(dir, dir+"-away"), os.Mkdir(dir, 0o700))
	return n, func() { n.must(os.Remove(dir), os.Rename(dir+"-away", dir)) }
}

func (n loneNode) must(errs ...error) {
	n.t.Helper()
	if err := errors.Join(errs...); err != nil {
		n.t.Fatal(err)
	}
}

// reports waits for a problem with a text.
func (n loneNode) reports(text string) {
	n.t.Helper()
	for !strings.Contains(fmt.Sprint(n.problems.Open()), text) {
		if n.ctx.Err() != nil {
			n.t.Fatalf("no problem says %q: %v", text, n.problems.Open())
		}
		time.Sleep(10 * time.Millisecond)
	}
}

// block puts another directory in the place of a journal, which then cannot be repaired.
func (n loneNode) block(id topology.ID) {
	dir, other := JournalDir(n.cfg.DataDir, id), filepath.Join(n.cfg.DataDir, "other")
	n.must(os.MkdirAll(filepath.Join(other, "file"), 0o700))
	n.must(os.Rename(dir, dir+"-away"), os.Rename(other, dir), os.RemoveAll(dir+"-away"))
	n.reports("another directory is in its place")
}

// loseSegments moves the segments of a journal out of it, which frees no room.
func (n loneNode) loseSegments(id topology.ID) {
	paths, err := filepath.Glob(filepath.Join(JournalDir(n.cfg.DataDir, id), "log-*"))
	n.must(err)
	for _, path := range paths {
		n.must(os.Rename(path, filepath.Join(n.cfg.DataDir, filepath.Base(path))))
	}
}

func TestSlowAStopAwaitsARepairWhileAnotherIsStuck(t *testing.T) {
	t.Parallel()
	n := startLoneNode(t, t.TempDir(), 2, 1)
	n.block(0)
	n.loseSegments(1)
	n.AwaitStop(n.ctx, nil)
	if !n.hosted.all()[1].journal.Repaired() {
		t.Error("the node stops before its repair has ended")
	}
	if n.ctx.Err() != nil {
		t.Error("the node waits for a repair that is stuck")
	}
}

// A check can wait long for the disk. If the data directory is replaced meanwhile, its remaining
// steps must leave the other one alone. That may hold the only copy of another node.
func TestARepairWritesNothingIntoAnotherDirectory(t *testing.T) {
	for _, lost := range []string{"promise-0", "journal-0"} {
		if wrong := replaceDuringACheck(t, lost); wrong != "" {
			t.Errorf("without %s: %s", lost, wrong)
		}
	}
}

func replaceDuringACheck(t *testing.T, lost string) (wrong string) {
	n, _ := startAndMove(t)
	dir := n.cfg.DataDir
	theirs := filepath.Join(dir, "promise-0")
	n.must(os.WriteFile(theirs, []byte("theirs"), 0o600))
	// The node's own check can write a new segment meanwhile.
	for os.RemoveAll(filepath.Join(dir+"-away", lost)) != nil {
		n.must(n.ctx.Err())
	}
	var found findings
	n.files.repairReplica(n.hosted.all()[0], &found)
	if text, _ := os.ReadFile(theirs); string(text) != "theirs" {
		return "their promise is overwritten"
	}
	if files, _ := os.ReadDir(dir); len(files) != 1 {
		return fmt.Sprint("their directory has ", files)
	}
	if found.lost == nil || found.stuck == nil {
		return fmt.Sprintf("the check reports %+v", found)
	}
	return ""
}

// The socket in another directory may be that of another node. Its commands must not come here.
func TestNoSocketIsOpenedInAnotherDirectory(t *testing.T) {
	if wrong := keepTheSocketWhileAway(t); wrong != "" {
		t.Error(wrong)
	}
}

func keepTheSocketWhileAway(t *testing.T) (wrong string) {
	n, moveBack := startAndMove(t, func(cfg *Config) {
		cfg.Admin = admin.Config{Addr: "127.0.0.1:0", ReadOnly: true}
	})
	n.files.await(n.ctx, nil)
	if files, _ := os.ReadDir(n.cfg.DataDir); len(files) != 0 {
		return fmt.Sprint("their directory has ", files)
	}
	moveBack()
	n.files.await(n.ctx, nil)
	conn, err := adminsock.Dial(n.ctx, filepath.Join(n.cfg.DataDir, adminsock.Name))
	if err != nil {
		return fmt.Sprint("when its directory is back, the node takes no commands: ", err)
	}
	n.must(conn.Close())
	return ""
}

func TestSlowAStopAwaitsASlowCheck(t *testing.T) {
	t.Parallel()
	n := newNode(Config{StopWait: time.Minute, Log: slog.New(slog.DiscardHandler)}, nil)
	stops := make(chan string, 1)
	go func() {
		said := ""
		n.files.await(t.Context(), func(text string) { said = text })
		stops <- said
	}()
	answer := <-n.files.asked
	select {
	case <-stops:
		t.Fatal("the node stops before the check has ended")
	case <-time.After(diskPatience + time.Second):
	}
	answer <- true
	(<-n.files.asked) <- false
	if said := <-stops; !strings.Contains(said, "the disk is slow") {
		t.Errorf("the node says %q", said)
	}
}

// A repair needs a checkpoint, while that of another replica stands still.
func TestSlowNoCheckpointWaitsForAnother(t *testing.T) {
	t.Parallel()
	n := startLoneNode(t, t.TempDir(), 2, 1)
	n.must(n.hosted.all()[0].do(n.ctx, func(*replica.Replica) {
		time.Sleep(2 * checkpointEvery) // the writer comes to this replica
		n.loseSegments(1)
		for n.ctx.Err() == nil && journal.CheckpointBytes(JournalDir(n.cfg.DataDir, 1)) == 0 {
			time.Sleep(10 * time.Millisecond)
		}
	}), n.ctx.Err())
}

func TestSlowARepairNamesAFullDisk(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	err := syscall.Mount("tmpfs", dir, "tmpfs", 0, "size=32m")
	if err != nil && os.Getenv("ANODE_BPF_REQUIRED") != "1" {
		t.Skip("only root can make a file system:", err)
	} else if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = syscall.Unmount(dir, syscall.MNT_DETACH) })
	n := startLoneNode(t, dir, 1, 300_000)
	var disk syscall.Statfs_t
	n.must(syscall.Statfs(dir, &disk))
	filler := filepath.Join(dir, "filler")
	const room = 3 << 19 // for a segment, but not for the checkpoint
	n.must(os.WriteFile(filler, make([]byte, int64(disk.Bavail)*disk.Bsize-room), 0o600))
	n.loseSegments(0)
	n.reports("fails: no space left on device")
	n.must(os.Remove(filler))
	n.reports("nothing is lost")
}
