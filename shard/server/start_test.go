package server_test

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/paxos"
	"github.com/anodekv/anode/shard/admin"
	"github.com/anodekv/anode/shard/replica"
	"github.com/anodekv/anode/shard/server"
	"github.com/anodekv/anode/txn/topology"
)

// refused starts a node that must not start, and checks the error.
func refused(t *testing.T, name string, cfg server.Config, want error, words ...string) {
	t.Helper()
	n, err := server.Start(context.Background(), cfg)
	if err == nil {
		n.Stop()
		t.Errorf("%s: the node starts", name)
		return
	}
	if want != nil && !errors.Is(err, want) {
		t.Errorf("%s: %v is not %v", name, err, want)
	}
	for _, word := range words {
		if !strings.Contains(err.Error(), word) {
			t.Errorf("%s: %q does not tell %q", name, err, word)
		}
	}
}

// With a wrong data directory, no part of the node starts.
func TestNodeDoesNotStartOnABadPromise(t *testing.T) {
	for name, c := range map[string]struct {
		spoil func(dir, file string) error
		want  error
		words []string
	}{
		"cut short": {func(_, file string) error { return os.Truncate(file, 11) }, replica.ErrBadPromise, []string{"promise-0", "keep the journal"}},
		"empty":     {func(_, file string) error { return os.Truncate(file, 0) }, replica.ErrBadPromise, []string{"promise-0"}},
		"another file": {func(_, file string) error {
			return os.WriteFile(file, []byte("a shopping list, longer than a head"), 0o600)
		},
			replica.ErrBadPromise, []string{"promise-0"}},
		"of another group":   {func(dir, file string) error { return os.Rename(filepath.Join(dir, "promise-1"), file) }, replica.ErrForeignPromise, []string{"promise-0", "of shard 1", "of shard 0"}},
		"of another replica": {savePromise(func(p *paxos.Promise) { p.Replica = 2 }), replica.ErrForeignPromise, []string{"promise-0", "replica 2", "its own data directory"}},
		"of another cluster": {savePromise(func(p *paxos.Promise) { p.Cluster = 4711 }), replica.ErrForeignPromise, []string{"promise-0", "cluster 4711"}},
		"unreadable": {func(_, file string) error { return errors.Join(os.Remove(file), os.Mkdir(file, 0o700)) },
			syscall.EISDIR, []string{"read promise", "promise-0"}},
		"unwritable": {func(_, file string) error { return errors.Join(os.Remove(file), os.Mkdir(file+".new", 0o700)) }, syscall.EISDIR, []string{"write promise", "promise-0"}},
	} {
		top := layOut(1, 2, 1)
		cluster := newCluster(t, top, bothKeys)
		cluster.start("n0")
		cluster.stop("n0")
		cfg := cluster.config("n0")
		if err := c.spoil(cfg.DataDir, filepath.Join(cfg.DataDir, "promise-0")); err != nil {
			t.Fatal(err)
		}
		refused(t, name, cfg, c.want, append(c.words, "node n0", "shard 0")...)
		cfg.Disks = func(topology.ReplicaRef) replica.Disk { return &replica.MemoryDisk{} }
		n, err := server.Start(context.Background(), cfg)
		if err != nil {
			t.Fatalf("%s: something is left of the node that did not start: %v", name, err)
		}
		n.Stop()
	}
}

// savePromise replaces a promise with the valid promise of another replica.
func savePromise(change func(*paxos.Promise)) func(dir, file string) error {
	return func(_, file string) error {
		disk := &replica.PromiseFile{Path: file}
		defer disk.Close()
		p, _, err := disk.Load()
		if err != nil {
			return err
		}
		change(&p)
		return disk.Save(p)
	}
}

func TestNodeDoesNotStart(t *testing.T) {
	file := filepath.Join(t.TempDir(), "file")
	if err := os.WriteFile(file, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	for name, c := range map[string]struct {
		spoil func(*server.Config)
		want  error
		words []string
	}{
		"no such directory":                  {func(c *server.Config) { c.DataDir = filepath.Join(file, "below") }, syscall.ENOTDIR, []string{"data directory", file}},
		"no directory":                       {func(c *server.Config) { c.DataDir = "" }, nil, []string{"no data directory"}},
		"unknown name":                       {func(c *server.Config) { c.Name = "n7" }, nil, []string{`"n7"`, "not in the topology"}},
		"no cluster":                         {func(c *server.Config) { c.Topology.Cluster = 0 }, nil, []string{"cluster id is 0"}},
		"half of the keys":                   {func(c *server.Config) { c.Keys.Replica = wire.Key{} }, nil, []string{"only one of the two keys"}},
		"a client's key among the replicas'": {func(c *server.Config) { c.Keys.AcceptOnly.Replica = c.Keys.Client }, nil, []string{"a client could speak as a replica"}},
		"the same keys":                      {func(c *server.Config) { c.Keys.Replica = c.Keys.Client }, nil, []string{"a client could speak as a replica"}},
		"a host elsewhere":                   {func(c *server.Config) { c.Topology.Nodes[0].Host = "192.0.2.1" }, syscall.EADDRNOTAVAIL, []string{"192.0.2.1:12000"}},
		"a slow election":                    {func(c *server.Config) { c.Timing.Election = 1 }, nil, []string{"election timeout"}},
		"a full disk": {func(c *server.Config) {
			disk := &fullDisk{}
			disk.full.Store(true)
			c.Disks = func(topology.ReplicaRef) replica.Disk { return disk }
		}, syscall.ENOSPC, []string{"node n0", "shard 0"}},
		"a long topology": {func(c *server.Config) {
			c.Topology.Nodes[0].Name = strings.Repeat("n", 1<<16)
			c.Name = c.Topology.Nodes[0].Name
			c.Topology.Groups = topology.Place(c.Topology.Nodes, 2, 1)
		}, nil, []string{"shorter names"}},
	} {
		cfg := newCluster(t, layOut(1, 2, 1), bothKeys).config("n0")
		c.spoil(&cfg)
		refused(t, name, cfg, c.want, c.words...)
	}
}

// A second process with the same address fails to start, and names the address.
func TestPortsAreNotShared(t *testing.T) {
	c := startCluster(t, layOut(1, 2, 1), bothKeys)
	for name, move := range map[string]uint16{"the base port": 0, "a replica": 1} {
		cfg := newCluster(t, c.topology, bothKeys).config("n0")
		cfg.Topology.Nodes = []topology.Node{c.topology.Nodes[0]}
		cfg.Topology.Nodes[0].Port -= move // then the base port of the second is free, and shard 0 would listen at one
		taken := fmt.Sprintf("%s:%d", c.topology.Nodes[0].Host, c.topology.Nodes[0].Port)
		refused(t, name, cfg, syscall.EADDRINUSE, taken)
	}
}

// fullDisk is a disk whose writes fail while it is full.
type fullDisk struct {
	replica.MemoryDisk
	full atomic.Bool
}

func (d *fullDisk) Save(p paxos.Promise) error {
	if d.full.Load() {
		return &os.PathError{Op: "write", Path: "promise", Err: syscall.ENOSPC}
	}
	return d.MemoryDisk.Save(p)
}

// Replicas whose disks save no promise stay alive with their data, report that, and go on when the
// disks work again. Here all replicas of a shard have to elect a leader while all disks are full.
func TestFullDisksTakeNobodyDown(t *testing.T) {
	t.Parallel()
	top := layOut(3, 1, 3)
	c := newCluster(t, top, bothKeys)
	disks := map[string]*fullDisk{}
	for _, n := range top.Nodes {
		cfg := c.config(n.Name)
		disk := &fullDisk{}
		disks[n.Name] = disk
		cfg.Disks = func(topology.ReplicaRef) replica.Disk { return disk }
		node, err := server.Start(context.Background(), cfg)
		if err != nil {
			t.Fatal(err)
		}
		c.nodes[n.Name] = node
	}
	first := c.leader(0)
	db := c.open()
	if err := db.Put(within(t, patience), "k", []byte("v")); err != nil {
		t.Fatal(err)
	}
	for _, d := range disks {
		d.full.Store(true)
	}
	c.stop(first) // the others have to promise another view
	waiting := func(name string) bool {
		return slices.ContainsFunc(c.nodes[name].Problems(within(t, patience)), func(p admin.Problem) bool {
			return p.Cause == admin.CauseDisk && p.Severity == admin.Failure && *p.Shard == 0 && strings.Contains(p.Text, "no space left")
		})
	}
	c.eventually("one says that its disk is full", func() bool { // the other one then hears nobody, and waits for it
		return slices.ContainsFunc(slices.Collect(maps.Keys(c.nodes)), waiting)
	})
	for name := range c.nodes {
		disks[name].full.Store(false)
	}
	if got, err := db.Get(within(t, patience), "k"); err != nil || string(got) != "v" {
		t.Errorf("when there was room again: %q, %v", got, err)
	}
	for name := range c.nodes {
		c.eventually(name+" no longer says that its disk is full", func() bool {
			return !waiting(name)
		})
	}
}

// Two nodes must not use one data directory, because each would overwrite the promises of the
// other.
func TestADataDirectoryServesOneNode(t *testing.T) {
	top := layOut(2, 2, 1)
	c := newCluster(t, top, bothKeys)
	c.start("n0")
	cfg := c.config("n1")
	cfg.DataDir = c.config("n0").DataDir
	refused(t, "a second node", cfg, server.ErrDataDirInUse, cfg.DataDir, "node n1")
	c.stop("n0")
	c.start("n0")
}
