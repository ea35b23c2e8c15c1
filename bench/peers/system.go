package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"os"
	"slices"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"github.com/anodekv/anode/bench/launch"
	"github.com/anodekv/anode/bench/runner"
	"github.com/anodekv/anode/internal/wait"
)

const (
	// nodes is the number of processes of each system.
	nodes = launch.Nodes
	// startTimeout covers a build, the start of the processes and an election on a busy machine.
	startTimeout = 2 * time.Minute
	// firstPort and ports are the range from which the ports of servers are drawn. It is below the
	// ports that the kernel gives to clients, so that no connection takes one before a server does.
	firstPort, ports = 10_000, 8_000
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
type client struct {
	runner.Store
	own io.Closer // its connection, unless it shares one
}

func (c client) Close() error {
	if c.own == nil {
		return nil
	}
	return c.own.Close()
}

// pool has the connections that the clients of a system share.
type pool[C io.Closer] struct {
	size   int // 0 gives each client its own
	shared []C
	taken  int
}

// take returns the connection of the next client, and again as own if the client must close it.
func (p *pool[C]) take(ctx context.Context, dial func(context.Context) (C, error)) (conn C, own io.Closer, err error) {
	if p.size < 1 {
		conn, err = dial(ctx)
		return conn, conn, err
	}
	if len(p.shared) < p.size {
		if conn, err = dial(ctx); err != nil {
			return conn, nil, err
		}
		p.shared = append(p.shared, conn)
	}
	conn = p.shared[p.taken%p.size]
	p.taken++
	return conn, nil, nil
}

func (p *pool[C]) close() {
	for _, c := range p.shared {
		_ = c.Close()
	}
}

// freeAddrs returns addresses on loopback with different free ports. If another process takes a
// port before a server does, the server fails to start.
func freeAddrs(n int) (addrs []string, err error) {
	for len(addrs) < n {
		l, err := net.Listen("tcp", fmt.Sprintf("127.0.0.1:%d", firstPort+rand.IntN(ports)))
		if errors.Is(err, syscall.EADDRINUSE) {
			continue
		} else if err != nil {
			return nil, err
		}
		defer l.Close()
		addrs = append(addrs, l.Addr().String())
	}
	return addrs, nil
}

// await calls try until it succeeds or the context ends.
func await(ctx context.Context, what string, server *launch.Process, try func(context.Context) error) error {
	for err := try(ctx); err != nil; err = try(ctx) {
		if !wait.Sleep(ctx, 20*time.Millisecond) {
			return server.Explain(fmt.Errorf("wait for %s: %w", what, err))
		}
	}
	return nil
}

// memoryDir returns a directory in memory if there is one. It is for comparisons that are not about
// disks.
func memoryDir() string {
	if _, err := os.Stat("/dev/shm"); err == nil {
		return "/dev/shm"
	}
	return ""
}

// systems returns all systems that can be compared. If one of those that are measured waits for the
// disk, the files of anode are on the same disk. Otherwise they are in memory.
func systems(o options, measured ...string) []system {
	disk := cmp.Or(o.dir, os.TempDir())
	o.anode.Parent = cmp.Or(o.dir, memoryDir())
	if cmp.Or(o.anode.Durability, "sync") == "sync" || slices.Contains(measured, "raft-wal") || slices.Contains(measured, "etcd") ||
		slices.Contains(measured, "etcd-tls") || slices.Contains(measured, "postgres") {
		o.anode.Parent = disk
	}
	return []system{newRaftSystem(o.raft), newRaftWALSystem(o.raft, disk), newEtcdSystem(disk),
		&etcdSystem{parent: disk, tls: true}, newRedisSystem(o.anode.Parent, o.redisConns), newAnodeSystem(o.anode, o.anodeClients),
		&postgresSystem{parent: disk}}
}

// options has the options of all systems.
type options struct {
	raft  raftOptions
	anode launch.Cluster
	dir   string // where systems create their directories

	redisConns, anodeClients int
}

func (o *options) flags(cmd *cobra.Command) {
	o.raft.flags(cmd)
	f := cmd.Flags()
	f.StringVar(&o.dir, "dir", "", "existing directory for the files of all systems; by default the temporary directory if a system waits for the disk, and otherwise memory")
	f.IntVar(&o.redisConns, "redis-conns", 1, "pairs of connections that all clients of Redis share; 0 gives each its own")
	f.IntVar(&o.anode.Shards, "anode-shards", 1, "shards of anode")
	f.IntVar(&o.anodeClients, "anode-clients", 1, "SDK clients that all clients of anode share; 0 gives each its own")
	f.StringVar(&o.anode.Program, "anode-program", "", "path of the anode binary; it is built from this tree if none is given")
	f.StringArrayVar(&o.anode.Extra, "anode-config", nil, "further lines of anode's configuration file")
	f.StringVar(&o.anode.Durability, "anode-durability", "", "durability of anode: memory, async or sync; by default that of the program")
}
