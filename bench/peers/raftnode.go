package main

import (
	"fmt"
	"io"
	"math"
	"net"
	"os"
	"slices"
	"time"

	"github.com/hashicorp/raft"
	wal "github.com/hashicorp/raft-wal"
	"github.com/spf13/cobra"
)

const (
	// transportPool is the maximum number of idle connections to each peer. Replication uses
	// separate ones.
	transportPool    = 3
	transportTimeout = 10 * time.Second
	// snapshotThreshold is never reached. Snapshots would slow raft down, and a run ends before its
	// log fills the memory.
	snapshotThreshold = math.MaxUint64
	// logCacheEntries is the value of Consul.
	logCacheEntries = 512
	// leaderTimeout is never reached. Clients stay with the first leader, so an election would end
	// a run. With raft's defaults, a machine that stalls for half a second causes one.
	leaderTimeout = 24 * time.Hour
)

// raftNodeCommand runs one server. It prints "ready" when it can vote, and "leader" when it begins
// to lead. It ends when its standard input is closed.
func raftNodeCommand() *cobra.Command {
	o, dir := raftOptions{}, ""
	cmd := &cobra.Command{
		Use:    "raft-node FRONT OWN-PEER OTHER-PEER...",
		Short:  "One server of the raft system, started by the others of these commands",
		Hidden: true,
		Args:   cobra.MinimumNArgs(2),
		RunE: func(_ *cobra.Command, addresses []string) error {
			return runRaftNode(os.Stdin, os.Stdout, os.Stderr, o, dir, addresses[0], addresses[1:])
		},
	}
	cmd.Flags().IntVar(&o.maxAppendEntries, "max-append-entries", 0, "raft's MaxAppendEntries")
	cmd.Flags().BoolVar(&o.verifyEach, "verify-each", false, "one VerifyLeader for each read")
	cmd.Flags().BoolVar(&o.campaign, "campaign", false, "ask the other servers for their votes; they must be ready")
	cmd.Flags().StringVar(&dir, "wal", "", "directory of raft-wal; if none is given, the log is in memory")
	return cmd
}

// runRaftNode serves clients at an address. The first of the peers is this server.
func runRaftNode(stdin io.Reader, stdout, stderr io.Writer, o raftOptions, dir, address string, peers []string) error {
	transport, err := raft.NewTCPTransport(peers[0], nil, transportPool, transportTimeout, stderr)
	if err != nil {
		return fmt.Errorf("listen for raft: %w", err)
	}
	defer transport.Close()
	clients, err := net.Listen("tcp", address)
	if err != nil {
		return fmt.Errorf("listen for clients: %w", err)
	}
	defer clients.Close()
	data := newTable()
	logs, stable, err := openStores(dir)
	if err != nil {
		return err
	}
	node, err := startRaft(raftConfig(transport.LocalAddr(), o.maxAppendEntries, stderr), data, logs, stable, transport, peers)
	if err != nil {
		return err
	}
	fmt.Fprintln(stdout, "ready")
	if o.campaign {
		if err := campaign(transport); err != nil {
			return err
		}
	}
	f := newFront(node, data, o.verifyEach)
	go f.lead(func() { fmt.Fprintln(stdout, "leader") })
	go func() { _ = f.serve(clients) }() // until the process ends
	_, _ = io.Copy(io.Discard, stdin)    // until the parent process closes it
	return node.Shutdown().Error()
}

// campaign makes this server start an election, with the message by which a leader transfers
// leadership.
func campaign(transport *raft.NetworkTransport) error {
	self := transport.LocalAddr()
	request := raft.TimeoutNowRequest{RPCHeader: raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax}}
	if err := transport.TimeoutNow(raft.ServerID(self), self, &request, &raft.TimeoutNowResponse{}); err != nil {
		return fmt.Errorf("start an election: %w", err)
	}
	return nil
}

// openStores returns the stores of the log and of the votes. Those on disk sync each write. As in
// Consul, a cache has the last entries, so that the leader does not read them from disk.
func openStores(dir string) (raft.LogStore, raft.StableStore, error) {
	if dir == "" {
		store := raft.NewInmemStore()
		return store, store, nil
	}
	if err := os.Mkdir(dir, 0o700); err != nil {
		return nil, nil, err
	}
	store, err := wal.Open(dir)
	if err != nil {
		return nil, nil, fmt.Errorf("open raft-wal: %w", err)
	}
	logs, err := raft.NewLogCache(logCacheEntries, store)
	return logs, store, err
}

func startRaft(config *raft.Config, data *table, logs raft.LogStore, stable raft.StableStore, transport *raft.NetworkTransport, peers []string) (*raft.Raft, error) {
	node, err := raft.NewRaft(config, data, logs, stable, raft.NewDiscardSnapshotStore(), transport)
	if err != nil {
		return nil, fmt.Errorf("start raft: %w", err)
	}
	var members raft.Configuration
	for _, address := range slices.Sorted(slices.Values(peers)) { // the same list on all servers
		members.Servers = append(members.Servers, raft.Server{ID: raft.ServerID(address), Address: raft.ServerAddress(address)})
	}
	if err := node.BootstrapCluster(members).Error(); err != nil {
		return nil, fmt.Errorf("bootstrap raft: %w", err)
	}
	return node, nil
}

// raftConfig configures raft for speed. Other settings keep their defaults; a longer pipeline makes
// latency worse, according to the authors.
func raftConfig(address raft.ServerAddress, maxAppendEntries int, stderr io.Writer) *raft.Config {
	config := raft.DefaultConfig()
	config.LocalID = raft.ServerID(address)
	config.LogLevel = "ERROR"
	config.LogOutput = stderr
	// With a buffered queue, all requests that arrive while a batch is written form the next batch.
	config.BatchApplyCh = true
	config.MaxAppendEntries = maxAppendEntries
	config.SnapshotThreshold = snapshotThreshold
	config.HeartbeatTimeout = leaderTimeout
	config.ElectionTimeout = leaderTimeout
	config.LeaderLeaseTimeout = leaderTimeout
	config.NoLegacyTelemetry = true
	return config
}
