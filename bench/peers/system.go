package main

import (
	"cmp"
	"context"
	"os"
	"slices"

	"github.com/spf13/cobra"

	"github.com/anodekv/anode/bench/runner"
)

// target is something that takes a load.
type target interface {
	Name() string
	// Client returns a client for one goroutine of the load.
	Client(ctx context.Context) (client, error)
}

// system is a target with servers of its own.
type system interface {
	target
	// Start starts the servers and returns when they accept writes.
	Start(ctx context.Context) error
	// Stop stops everything that Start has started. It may be called after Start has failed.
	Stop()
}

// client is used by one closed loop. A write is acknowledged after a majority has it, reads are
// linearizable except in Redis, and an operation that reads and writes is one transaction.
type client interface {
	runner.Store
	Close() error
}

// systems returns all systems that can be compared. If one of those that are measured waits for the
// disk, the files of anode are on the same disk. Otherwise they are in memory.
func systems(o options, measured ...string) []system {
	disk := cmp.Or(o.dir, os.TempDir())
	o.anode.parent = o.dir
	if o.anode.durability == "sync" || slices.Contains(measured, "raft-wal") || slices.Contains(measured, "etcd") {
		o.anode.parent = disk
	}
	redis := &redisSystem{conns: o.redisConns, parent: cmp.Or(o.anode.parent, memoryDir())}
	return []system{newRaftSystem(o.raft), newRaftWALSystem(o.raft, disk), newEtcdSystem(disk), redis, newAnodeSystem(o.anode)}
}

// options has the options of all systems.
type options struct {
	raft  raftOptions
	anode anodeOptions
	dir   string // where systems create their directories

	redisConns int
}

func (o *options) flags(cmd *cobra.Command) {
	o.raft.flags(cmd)
	f := cmd.Flags()
	f.StringVar(&o.dir, "dir", "", "existing directory for the files of all systems; by default the temporary directory if a system waits for the disk, and otherwise memory")
	f.IntVar(&o.redisConns, "redis-conns", 1, "pairs of connections that all clients of Redis share; 0 gives each its own")
	f.IntVar(&o.anode.shards, "anode-shards", 1, "shards of anode")
	f.IntVar(&o.anode.clients, "anode-clients", 1, "SDK clients that all clients of anode share; 0 gives each its own")
	f.StringVar(&o.anode.program, "anode-program", "", "path of the anode binary; it is built from this tree if none is given")
	f.StringArrayVar(&o.anode.extra, "anode-config", nil, "further lines of anode's configuration file")
	f.StringVar(&o.anode.durability, "anode-durability", "", "durability of anode: memory, async or sync; by default that of the program")
}
