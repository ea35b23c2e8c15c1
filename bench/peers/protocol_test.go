package main

import (
	"errors"
	"math/rand/v2"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/anodekv/anode/bench/launch"
)

// Both systems answer all workloads without an error.
func TestProtocolComparison(t *testing.T) {
	c := protocolComparison{anode: launch.Cluster{Shards: 1}, conns: 2, pairs: 1, keys: 10, length: 60 * time.Millisecond}
	for _, l := range protocolLoads {
		c.loads = append(c.loads, l.name)
	}
	var table, progress strings.Builder
	var err error
	if c.anode.Program, err = launch.Build(t.Context(), "cmd/anode", t.TempDir()); err != nil {
		t.Fatal(err)
	}
	for again := true; again; {
		table.Reset()
		c.anode.Port = launch.DefaultPort + 1000 + rand.IntN(10_000)
		err = c.run(t.Context(), &table, &progress)
		if err == nil { // .ci/redis-clients runs the load of BullMQ
			queues := queueComparison{anode: c.anode, loads: []string{"list"}, name: "q", pairs: 1, jobs: 100}
			err = queues.run(t.Context(), &progress, &progress)
		}
		again = errors.Is(err, syscall.EADDRINUSE)
		if err != nil && strings.Contains(err.Error(), "no operation succeeded") { // on a busy machine
			c.length *= 4
			again = c.length < 10*time.Second
		}
	}
	if errors.Is(err, exec.ErrNotFound) && os.Getenv("CI") == "" {
		t.Skip(err)
	}
	if err != nil || strings.Count(table.String(), "\n") != 2+len(protocolLoads) || !strings.Contains(progress.String(), "steal") {
		t.Errorf("%v\n%s", err, &table)
	}
	if !strings.Contains(progress.String(), "| list |") || !strings.Contains(progress.String(), "round trips") {
		t.Error(&progress)
	}
}
