package main

import (
	"bytes"
	"errors"
	"io/fs"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/anodekv/anode/bench/launch"
	"github.com/anodekv/anode/bench/workload"
)

// TestDiskSystems runs workloads on the systems that sync each write. A write that they have
// acknowledged is in files of a majority.
func TestDiskSystems(t *testing.T) {
	o := options{dir: t.TempDir(), raft: raftOptions{conns: 1, maxAppendEntries: 64},
		anodeClients: 1, anode: launch.Cluster{Shards: 1, Durability: "sync",
			Port: launch.DefaultPort + 1000 + rand.IntN(10_000)}}
	for _, name := range []string{"raft-wal", "etcd", "anode"} {
		s, err := pick(systems(o), name)
		if err != nil {
			t.Fatal(err)
		}
		defer s.Stop()
		if err := s.Start(t.Context()); err != nil {
			t.Fatal(err)
		}
		for _, work := range []string{"put", "get"} {
			l := loadOf(work, 200*time.Millisecond)
			if err := l.fill(t.Context(), s); err != nil {
				t.Fatal(err)
			}
			if r := measure(t, l, s, 8); r.OpsPerSecond <= 0 || r.Missing > 0 {
				t.Fatalf("%s: measured %+v", name, r)
			}
		}
		c, err := s.Client(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		key := "acknowledged by " + name
		if out := c.Do(t.Context(), &workload.Op{Kind: workload.Update, Writes: []string{key}}); out.Err != nil {
			t.Fatal(out.Err)
		}
		if n := filesWith(t, o.dir, key); n < 2 {
			t.Errorf("%s has acknowledged a write that is in %d files", name, n)
		}
		if out := c.Do(t.Context(), &workload.Op{Reads: []string{"absent"}}); out.Err != nil || out.Missing != 1 {
			t.Errorf("%s read an absent key: %+v", name, out)
		}
		if name == "etcd" {
			checkTransactions(t, s)
		}
		s.Stop()
		if left, err := os.ReadDir(o.dir); err != nil || len(left) > 0 {
			t.Errorf("%s left %v, %v", name, left, err)
		}
	}
}

// filesWith counts the files below a directory that contain a text.
func filesWith(t *testing.T, dir, text string) (n int) {
	err := filepath.WalkDir(dir, func(path string, entry fs.DirEntry, err error) error {
		if err == nil && entry.Type().IsRegular() {
			var b []byte
			if b, err = os.ReadFile(path); bytes.Contains(b, []byte(text)) {
				n++
			}
		}
		if errors.Is(err, fs.ErrNotExist) {
			return nil // the system has renamed it
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return n
}

// TestDirectories: anode writes to the disk if it is compared with a system that does, or if it has
// to. Otherwise its files are in memory. It does not start with a durability that it does not have.
func TestDirectories(t *testing.T) {
	for _, c := range []struct {
		dir, durability, beside, want string
	}{
		{"", "async", "raft", memoryDir()},
		{"", "", "raft", os.TempDir()},
		{"", "", "raft-wal", os.TempDir()},
		{"", "async", "etcd", os.TempDir()},
		{"", "sync", "raft", os.TempDir()},
		{"/data", "", "raft", "/data"},
		{"/data", "sync", "etcd", "/data"},
	} {
		s, err := pick(systems(options{dir: c.dir, anode: launch.Cluster{Durability: c.durability}}, "anode", c.beside), "anode")
		if err != nil {
			t.Fatal(err)
		}
		if got := s.(*anodeSystem).Parent; got != c.want {
			t.Errorf("%+v: anode writes to %q", c, got)
		}
	}
	s := newAnodeSystem(launch.Cluster{Durability: "disk"}, 0)
	defer s.Stop()
	if err := s.Start(t.Context()); err == nil || !strings.Contains(err.Error(), "choose memory") {
		t.Errorf("an unknown durability: %v", err)
	}
}
