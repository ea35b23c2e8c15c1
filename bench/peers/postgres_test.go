package main

import (
	"bytes"
	"context"
	"errors"
	"os"
	"os/exec"
	"sync"
	"testing"
	"time"

	"github.com/anodekv/anode/bench/runner"
	"github.com/anodekv/anode/bench/workload"
)

// TestPostgresSystem runs workloads on PostgreSQL. A write needs one standby, and a read none.
func TestPostgresSystem(t *testing.T) {
	s := new(postgresSystem) // its user cannot enter the test's directory
	defer s.Stop()
	if err := s.Start(t.Context()); errors.Is(err, exec.ErrNotFound) && os.Getenv("CI") == "" {
		t.Skip(err)
	} else if err != nil {
		t.Fatal(err)
	}
	c := s.client
	op := &workload.Op{Kind: workload.ReadModifyWrite, Reads: []string{"x", "y", "z"}, Writes: []string{"x", "y"}, Value: []byte("v")}
	for _, missing := range []int{3, 1} {
		if out := c.Do(t.Context(), op); out != (runner.Outcome{Missing: missing}) {
			t.Errorf("%+v, want %d absent keys", out, missing)
		}
	}
	for _, name := range []string{"ycsb-a-blind", "hot-transfer", "hot-add", "retwis", "ycsb-e", "put32"} {
		l := loadOf(name, 100*time.Millisecond)
		if err := l.fill(t.Context(), s); err != nil {
			t.Fatal(err)
		}
		if r := measure(t, l, s, 16); r.Missing > 0 {
			t.Errorf("measured %+v", r)
		}
	}
	updateTogether(t, c)

	put := &workload.Op{Kind: workload.Update, Writes: []string{"k"}}
	s.Processes[2].Stop(time.Minute)
	if out := c.Do(t.Context(), put); out.Err != nil {
		t.Errorf("a write with one standby: %v", out.Err)
	}
	s.Processes[1].Stop(time.Minute)
	for _, write := range []*workload.Op{put, op} {
		ctx, cancel := context.WithTimeout(t.Context(), 100*time.Millisecond)
		if out := c.Do(ctx, write); out.Err == nil {
			t.Errorf("%v was acknowledged without a standby", write.Kind)
		}
		cancel()
	}
	if out := c.Do(t.Context(), &workload.Op{Reads: []string{"k", "absent"}}); out != (runner.Outcome{Missing: 1}) {
		t.Errorf("a read: %+v", out)
	}
}

// updateTogether changes the ten fields of one record at the same time, and expects all changes.
func updateTogether(t *testing.T, c *postgresClient) {
	l := loadOf("ycsb-a", 0)
	w, err := l.make()
	if err != nil {
		t.Fatal(err)
	}
	d, key, field := w.Generator(0), []string{w.Key(0)}, []byte("0123456789")
	var all sync.WaitGroup
	for ends := map[int]bool{}; len(ends) < 10; {
		if op := d.Next(); op.Kind == workload.UpdateField && !ends[len(op.Record(nil))] {
			ends[len(op.Record(nil))] = true
			op.Reads, op.Writes, op.Value = key, key, field
			all.Go(func() { c.Do(t.Context(), &op) })
		}
	}
	all.Wait()
	var record []byte
	if err := c.pool.QueryRow(t.Context(), sqlGet, key[0]).Scan(nil, &record); err != nil || !bytes.Equal(record, bytes.Repeat(field, 10)) {
		t.Errorf("%q, %v", record, err)
	}
}
