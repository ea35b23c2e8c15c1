package main

import (
	"errors"
	"math/rand/v2"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"

	"github.com/anodekv/anode/bench/launch"
)

// withRedis calls a comparison of anode and Redis until it has found free ports.
func withRedis(t *testing.T, compare func(launch.Cluster) error) {
	t.Helper()
	program, err := launch.Build(t.Context(), "cmd/anode", t.TempDir())
	for again := err == nil; again; again = errors.Is(err, syscall.EADDRINUSE) {
		err = compare(launch.Cluster{Shards: 1, Program: program, Port: launch.DefaultPort + 1000 + rand.IntN(10_000)})
	}
	if errors.Is(err, exec.ErrNotFound) && os.Getenv("CI") == "" {
		t.Skip(err)
	} else if err != nil {
		t.Fatal(err)
	}
}

// Both systems pass jobs through a list. .ci/redis-clients runs the load of BullMQ.
func TestQueueComparison(t *testing.T) {
	var out strings.Builder
	withRedis(t, func(anode launch.Cluster) error {
		c := queueComparison{anode: anode, loads: []string{"list"}, name: "q", pairs: 1, jobs: 100}
		return c.run(t.Context(), &out, &out)
	})
	if !strings.Contains(out.String(), "| list |") || !strings.Contains(out.String(), "round trips") {
		t.Error(&out)
	}
}
