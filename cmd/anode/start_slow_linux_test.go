package main_test

import (
	"fmt"
	"math"
	"net"
	"os/exec"
	"strings"
	"syscall"
	"testing"
)

// peakMiB returns the most memory that a process has taken, which runs.
func peakMiB(pid int) (kB int) {
	_, after, _ := strings.Cut(statusOfProcess(pid), "VmHWM:")
	_, _ = fmt.Sscan(after, &kB)
	return kB >> 10
}

func TestSlowAStartKeepsTheMemoryLimit(t *testing.T) {
	n := drawNode(t)
	node := n.start(4096, "node started")
	ctx, db := n.open()
	fillShards(ctx, t, db, 4, 130)
	_, err := db.DeletePrefix(ctx, "k")
	succeeds(t, err, node.End(syscall.SIGTERM))

	node = n.start(128, "does not fit into the memory of the node")
	if err := node.Wait(); err == nil || !strings.Contains(node.Log(), "raise memory-limit") {
		t.Errorf("%v\n%s", err, node.Log())
	}

	const limit = 400
	node = n.start(limit, "node started")
	if peak := peakMiB(node.PID()); peak == 0 || peak > limit {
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
