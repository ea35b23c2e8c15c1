package main_test

import (
	"context"
	"fmt"
	"math"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/anodekv/anode/bench/launch"
	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/shard/server"
)

// drawnNode is the only node of a cluster, with drawn numbers of shards and processors.
type drawnNode struct {
	t                *testing.T
	path, data, host string
	processors       int
}

func drawNode(t *testing.T) *drawnNode {
	dir, shards := t.TempDir(), 4+rand.IntN(5)
	n := &drawnNode{t, filepath.Join(dir, "anode.yaml"), filepath.Join(dir, "data"), loopback(), 4 + rand.IntN(61)}
	t.Logf("%d shards, %d processors", shards, n.processors)
	file := fmt.Sprintf("cluster: 1\nnode: a\nadmin: off\noffload: off\ndata-dir: %s\nshards: %d\nreplicas: 1\nnodes: [{name: a, host: %s, port: 7000}]\n",
		n.data, shards, n.host)
	succeeds(t, os.WriteFile(n.path, []byte(file), 0o600))
	return n
}

// start starts the node, and waits until its log has a text.
func (n *drawnNode) start(limitMiB int, text string) *launch.Process {
	cmd := exec.CommandContext(n.t.Context(), binary, "serve", "--config", n.path)
	cmd.Env = append(cmd.Environ(), fmt.Sprintf("ANODE_MEMORY_LIMIT=%dMiB", limitMiB), fmt.Sprint("GOMAXPROCS=", n.processors))
	node := spawn(n.t, cmd, math.MaxInt)
	n.t.Cleanup(func() { _ = node.Kill() })
	await(n.t, "the log says: "+text, func() bool { return strings.Contains(node.Log(), text) })
	return node
}

// open returns a client, and a context for its calls.
func (n *drawnNode) open() (context.Context, *client.Client) {
	ctx, cancel := context.WithTimeout(n.t.Context(), 5*patience)
	n.t.Cleanup(cancel)
	db, err := client.Open(ctx, client.Config{Servers: []string{n.host + ":7000"}})
	succeeds(n.t, err)
	n.t.Cleanup(func() { db.Close() })
	return ctx, db
}

// fillShards writes some MB into each of the first shards. It returns the prefix for each.
func fillShards(ctx context.Context, t *testing.T, db *client.Client, shards, mb int) (prefixes []string) {
	value := make([]byte, 100_000)
	for i := 0; len(prefixes) < shards; i++ {
		prefix := fmt.Sprintf("k{%d}", i)
		if int(db.ShardOf(prefix)) != len(prefixes) {
			continue
		}
		prefixes = append(prefixes, prefix)
		for k := range 10 * mb {
			succeeds(t, db.Put(ctx, fmt.Sprint(prefix, k), value))
		}
	}
	return prefixes
}

// journalMB returns the size of the files of shard 0.
func (n *drawnNode) journalMB() (sum int64) {
	files, _ := os.ReadDir(server.JournalDir(n.data, 0))
	for _, f := range files {
		if info, err := f.Info(); err == nil {
			sum += info.Size()
		}
	}
	return sum / 1e6
}

// awaitTrim waits until shard 0 has small files, and calls a function meanwhile.
func (n *drawnNode) awaitTrim(meanwhile func()) {
	for deadline := time.Now().Add(3 * patience); n.journalMB() > 20; time.Sleep(time.Second) {
		if time.Now().After(deadline) {
			n.t.Fatalf("the files still take %d MB", n.journalMB())
		}
		meanwhile()
	}
}

// The node is stopped after the delete, so it must learn of the leftovers from its load.
func TestSlowDeletedDataLeavesTheDisk(t *testing.T) {
	t.Parallel()
	n := drawNode(t)
	node := n.start(4096, "node started")
	ctx, db := n.open()
	prefix := fillShards(ctx, t, db, 1, 60)[0]
	_, err := db.DeletePrefix(ctx, prefix)
	succeeds(t, err, db.Put(ctx, prefix, []byte("stays")), node.End(syscall.SIGTERM))

	node = n.start(4096, "node started")
	n.awaitTrim(func() { succeeds(t, db.Put(ctx, prefix+"busy", make([]byte, 100_000))) })
	_ = node.End(os.Kill)
	node = n.start(4096, "node started")
	if got, err := db.Get(ctx, prefix); string(got) != "stays" {
		t.Errorf("%q, %v", got, err)
	}
	succeeds(t, node.End(syscall.SIGTERM))
}

func TestSlowDeletedDataWaitsForTheBackup(t *testing.T) {
	t.Parallel()
	n, into := drawNode(t), t.TempDir()
	node := n.start(4096, "node started")
	backUp := func() {
		if out, errs, exit := run(t, "backup", "--config", n.path, into); exit != 0 || strings.Contains(out+errs, "gap") {
			t.Fatalf("%d: %s%s", exit, out, errs)
		}
	}
	ctx, db := n.open()
	succeeds(t, db.Put(ctx, "first", nil))
	backUp()
	prefix := fillShards(ctx, t, db, 1, 60)[0]
	full, err := db.Stamp(ctx)
	succeeds(t, err)
	_, err = db.DeletePrefix(ctx, prefix)
	succeeds(t, err)
	for !strings.Contains(node.Log(), "stays on the disk until the next backup") {
		time.Sleep(100 * time.Millisecond)
		if ctx.Err() != nil || n.journalMB() < 60 {
			t.Fatalf("the files take %d MB\n%s", n.journalMB(), node.Log())
		}
	}
	n.awaitTrim(backUp)
	backUp()
	out, errs, exit := run(t, "restore", "--check", "--at", full.Time().Format(time.RFC3339Nano), into)
	if exit != 0 || !strings.Contains(out, "601 keys") {
		t.Errorf("%d: %s%s", exit, out, errs)
	}
	succeeds(t, node.End(syscall.SIGTERM))
}
