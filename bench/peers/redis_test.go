package main

import (
	"context"
	"errors"
	"os"
	"os/exec"
	"testing"
	"time"

	"github.com/anodekv/anode/bench/workload"
)

// TestRedisSystem runs workloads on Redis. A write needs one replica, and a read none.
func TestRedisSystem(t *testing.T) {
	s := newRedisSystem(t.TempDir(), 1)
	defer s.Stop()
	if err := s.Start(t.Context()); errors.Is(err, exec.ErrNotFound) && os.Getenv("CI") == "" {
		t.Skip(err)
	} else if err != nil {
		t.Fatal(err)
	}
	checkTransactions(t, s)
	c, put := s.pool.shared[0], &workload.Op{Kind: workload.Update, Writes: []string{"k"}}
	s.Processes[2].Stop(0)
	if out := c.Do(t.Context(), put); out.Err != nil {
		t.Errorf("a write with one replica: %v", out.Err)
	}
	s.Processes[1].Stop(0)
	ctx, cancel := context.WithTimeout(t.Context(), 100*time.Millisecond)
	defer cancel()
	if out := c.Do(ctx, put); out.Err == nil {
		t.Error("a write was acknowledged without a replica")
	}
	if out := c.Do(t.Context(), &workload.Op{Reads: []string{"k", "absent"}}); out.Err != nil || out.Missing != 1 {
		t.Errorf("a read: %+v", out)
	}
}

// checkTransactions checks that transactions write, and that those on the same keys conflict.
func checkTransactions(t *testing.T, s system) {
	t.Helper()
	c, err := s.Client(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	op := &workload.Op{Kind: workload.ReadModifyWrite, Reads: []string{"x", "y", "z"}, Writes: []string{"x", "y"}, Value: []byte("v")}
	for _, missing := range []int{3, 1} {
		if out := c.Do(t.Context(), op); out.Err != nil || out.Missing != missing || out.Retries > 0 {
			t.Errorf("%s: %+v, want %d absent keys", s.Name(), out, missing)
		}
	}
	l := loadOf("retwis", 200*time.Millisecond)
	if err := l.fill(t.Context(), s); err != nil {
		t.Fatal(err)
	}
	if r := measure(t, l, s, 64); r.RetriesPerCommit == 0 || r.Missing > 0 {
		t.Errorf("%s: measured %+v", s.Name(), r)
	}
}
