package main_test

import (
	"context"
	"fmt"
	"math"
	"math/rand/v2"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/internal/test/launch"
)

// emptiedNode is a stopped node without keys. The journals of four of its shards have had 130 MB.
type emptiedNode struct {
	t          *testing.T
	path, host string
	processors int
}

func newEmptiedNode(t *testing.T) *emptiedNode {
	dir, shards := t.TempDir(), 4+rand.IntN(5)
	n := &emptiedNode{t, filepath.Join(dir, "anode.yaml"), loopback(), 4 + rand.IntN(61)}
	t.Logf("%d shards, %d processors", shards, n.processors)
	file := fmt.Sprintf("cluster: 1\nnode: a\nadmin: off\noffload: off\ndata-dir: %s/data\nshards: %d\nreplicas: 1\nnodes: [{name: a, host: %s, port: 7000}]\n",
		dir, shards, n.host)
	succeeds(t, os.WriteFile(n.path, []byte(file), 0o600))
	node := serve(t, n.path)
	ctx, cancel := context.WithTimeout(t.Context(), 3*patience)
	defer cancel()
	db, err := client.Open(ctx, client.Config{Servers: []string{n.host + ":7000"}})
	succeeds(t, err)
	defer db.Close()
	tags := map[int]string{}
	for i := 0; len(tags) < 4; i++ {
		tag := fmt.Sprintf("k{%d}", i)
		tags[int(db.ShardOf(tag))] = tag
	}
	value := make([]byte, 100_000)
	for i := range 1300 {
		for _, tag := range tags {
			succeeds(t, db.Put(ctx, fmt.Sprint(tag, i), value))
		}
	}
	_, err = db.DeletePrefix(ctx, "k")
	succeeds(t, err, node.End(syscall.SIGTERM))
	return n
}

// start starts the node, and waits until its log has a text.
func (n *emptiedNode) start(limitMiB int, text string, env ...string) (*launch.Process, *exec.Cmd) {
	cmd := exec.CommandContext(n.t.Context(), binary, "serve", "--config", n.path)
	cmd.Env = append(cmd.Environ(), fmt.Sprintf("ANODE_MEMORY_LIMIT=%dMiB", limitMiB), fmt.Sprint("GOMAXPROCS=", n.processors))
	cmd.Env = append(cmd.Env, env...)
	node := spawn(n.t, cmd, math.MaxInt)
	n.t.Cleanup(func() { _ = node.Kill() })
	await(n.t, "the log says: "+text, func() bool { return strings.Contains(node.Log(), text) })
	return node, cmd
}

// peakMiB returns the most memory that a process has taken, which runs.
func peakMiB(pid int) (kB int) {
	_, after, _ := strings.Cut(statusOfProcess(pid), "VmHWM:")
	_, _ = fmt.Sscan(after, &kB)
	return kB >> 10
}

func TestSlowAStartKeepsTheMemoryLimit(t *testing.T) {
	n := newEmptiedNode(t)

	node, _ := n.start(128, "does not fit into the memory of the node")
	if err := node.Wait(); err == nil || !strings.Contains(node.Log(), "raise memory-limit") {
		t.Errorf("%v\n%s", err, node.Log())
	}

	const limit = 400
	node, cmd := n.start(limit, "node started")
	if peak := peakMiB(cmd.Process.Pid); peak == 0 || peak > limit {
		t.Errorf("the start took %d MiB\n%s", peak, node.Log())
	}
	succeeds(t, node.End(syscall.SIGTERM))
}

// The node cannot end its start, because nobody answers at the address that it is to join.
func TestTheRedisPortOfANodeRefusesDuringTheStart(t *testing.T) {
	host := loopback()
	cmd := exec.CommandContext(t.Context(), binary, "serve", "--join", host+":7100", "--node", "b", "--address", host+":7000",
		"--data-dir", t.TempDir(), "--admin", "off")
	cmd.Env = append(cmd.Environ(), "ANODE_REDIS="+host+":6379")
	node := spawn(t, cmd, math.MaxInt)
	defer func() { _ = node.Kill() }()
	await(t, "the start begins", func() bool { return strings.Contains(node.Log(), "no keys are configured") })
	if conn, err := net.Dial("tcp", host+":6379"); err == nil {
		_ = conn.Close()
		t.Errorf("the port takes connections\n%s", node.Log())
	}
	succeeds(t, node.End(syscall.SIGTERM))
}
