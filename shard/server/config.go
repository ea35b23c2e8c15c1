package server

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/netip"
	"time"

	"github.com/anodekv/anode/internal/feature"
	"github.com/anodekv/anode/internal/transport"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/internal/wire/seal"
	"github.com/anodekv/anode/paxos"
	"github.com/anodekv/anode/shard/admin"
	"github.com/anodekv/anode/shard/gossip/remote"
	"github.com/anodekv/anode/shard/offload"
	"github.com/anodekv/anode/shard/replica"
	"github.com/anodekv/anode/txn/topology"
)

// minSessionTimeout is twice the time after which an idle client opens a new session.
const minSessionTimeout = time.Minute

// ErrNoKeys ends a node with [Config.LoopbackOnly] that other hosts could reach.
var ErrNoKeys = errors.New("the node has no keys, so everybody who reaches it could read, write and damage all data")

// ErrStartAgain is for [Config.Joining], if the caller will start the node with other settings. The
// node then ends without logging a failure.
var ErrStartAgain = errors.New("the node has to start again with the settings of its cluster")

// Config configures a node.
type Config struct {
	// Topology is the layout with which the cluster is bootstrapped. Later the nodes keep the
	// layout themselves, and it only gives their addresses. A node that joins, or has its data
	// directory already, needs none, or only nodes.
	Topology topology.Topology
	// Name is the name of this node.
	Name string
	Keys wire.Keys
	// Encryption says what the node encrypts, and whom it serves. It needs Keys.
	Encryption wire.Encryption
	// Provisional says that Encryption holds only if the cluster is new. The node then calls
	// Joining before it starts a replica, also if Topology lists it.
	Provisional bool
	// LoopbackOnly makes the node fail with [ErrNoKeys] if its address is not on loopback.
	LoopbackOnly bool
	// DataDir holds one promise file per shard. It may be empty only when Disks is set.
	DataDir string
	// Durability says what an acknowledged write survives. The journals are in DataDir.
	Durability Durability
	// LossWindow is how old an acknowledged write may be with [Async] that is not on disk; 0 means
	// [DefaultLossWindow]. If the disk is slower, the node's replicas acknowledge no writes until
	// it has caught up.
	LossWindow time.Duration
	// Disks, if set, replaces the promise files. A demo stores its promises in memory. It is called
	// once for each shard. The replica number is topology.MaxReplicas if the node is no member
	// then.
	Disks func(topology.ReplicaRef) replica.Disk
	// MetadataFile, if set with Disks, replaces the file with the layout of the cluster. It begins
	// empty. Without it a node that restarts must hear of all changes from the other nodes.
	MetadataFile *[]byte
	// Clock, if set, replaces the clocks of this machine.
	Clock replica.Clock
	// Loses and Cuts, if set, are passed to [replica.Config]. Several goroutines call them.
	Loses func(wire.Kind) bool
	Cuts  func(wire.ShardID, wire.Addr) bool
	// LookUp, if set, replaces the system's resolver. It returns the address of a host.
	LookUp func(ctx context.Context, host string) (netip.Addr, error)
	// Timing holds the timeouts of the shards. The zero value means the defaults, without leader
	// leases. It must be the same on all nodes. Only the length of leases may differ, while an
	// operator changes it node by node.
	Timing paxos.Timing
	// PlacesFirstLeaders gives shards with the same members the same leader after the bootstrap.
	// Otherwise the first member of each leads.
	PlacesFirstLeaders bool
	// Limits are the limits of the shards' logs. The zero value means the defaults. If only
	// BatchBytes is 0, an entry fills one datagram, or with [Sync] one GSO batch. KeepBytes is
	// lowered if the logs of all replicas would need too much memory together.
	Limits paxos.Limits
	// RecoverAfter is how long the client of a prepared transaction may be silent before its
	// participants start transaction recovery; 0 means 250 ms.
	RecoverAfter time.Duration
	// SessionTimeout is how long a client may stay silent before its session expires, with the
	// results that are kept for its retries; 0 means 10 minutes. Clients open a new session after
	// 30 s without a request.
	SessionTimeout time.Duration
	// DatagramBytes bounds the payload of the node's UDP packets, as PacketBytes of
	// [transport.Options] does. 0 means what the interface and the path carry without fragments.
	DatagramBytes int
	// MemoryLimit is how many bytes the node's process may use. 0 means the limit of its cgroup or,
	// if there is none, the machine's memory divided by the number of nodes on it. The limit for
	// the data of the node's shards follows from it.
	MemoryLimit int64
	// WatchHistory is how many bytes of the latest changes each replica keeps for watches. 0 means
	// 16 MiB. All replicas together keep at most a sixteenth of MemoryLimit.
	WatchHistory int64
	// OwnProcess says that the process runs nothing else. The node then adapts the process to
	// itself.
	OwnProcess bool
	// FastCommits: leaders on this node reply early to clients, so that commits take one round
	// trip. See package tapir.
	FastCommits bool
	// Offload says whether kernel programs do a part of the protocol. They are attached to the
	// interface that leads to the other nodes, until the node stops. That needs privileges.
	Offload offload.Mode
	// NativeXDP lets the node try native XDP once, before it is ready, even if the driver resets
	// the link for that.
	NativeXDP bool
	// BPFDir is a directory in a BPF file system. With durability [Async], kernel programs can
	// acknowledge entries if it can be used. Empty means that they do not.
	BPFDir string
	// FeatureLevel is the newest feature level to which the node lets its shards rise; 0 means the
	// newest that it knows.
	FeatureLevel wire.Level
	// StopWait limits the time that [Node.AwaitStop] waits.
	StopWait time.Duration
	// Admin configures the admin endpoint. Without an address there is none. Its port only reads.
	// Commands go to a socket in DataDir or, with Disks, to Admin.Socket.
	Admin admin.Config
	Log   *slog.Logger
	// Join has the addresses of some running nodes, as host:port. A node with an empty data
	// directory joins their cluster, and never bootstraps one. [Start] waits until one of them
	// answers.
	Join []string
	// Joining, if set, is called when the cluster has answered a node that joins, with the
	// addresses of its nodes. There are none if a Provisional node has just bootstrapped the
	// cluster. The node has no replica yet. An error ends it, see [ErrStartAgain].
	Joining func(ctx context.Context, servers []string) error
	// Address is the node's own base port, as host:port. By default it is the one in Topology, or
	// the last one, or port 7000 of the address from which this machine reaches Join.
	Address string
	// Zone names the part of the network that fails together with this node. It may be empty.
	Zone string
	// Reclaim lets a data directory take its name back from the one that has replaced it, unless
	// that one runs.
	Reclaim bool
	// BootstrapWait is how long a node listens before it bootstraps a cluster. Nodes that have
	// joined it earlier, and that Topology lacks, call it meanwhile. They ask every 50 ms.
	BootstrapWait time.Duration
	// Founded says that the cluster exists. With an empty data directory the node then waits for a
	// node that has data, and no new cluster is bootstrapped with it.
	Founded bool
}

func (c *Config) setDefaults() error {
	if err := c.checkAddresses(); err != nil {
		return err
	}
	if c.Disks == nil && c.DataDir == "" {
		return fmt.Errorf("node %q has no data directory: promises must survive a restart", c.Name)
	}
	if c.Durability != Memory && c.DataDir == "" {
		return fmt.Errorf("node %q has no data directory: with durability %v its data is stored there", c.Name, c.Durability)
	}
	if err := checkKeys(c.Keys); err != nil {
		return fmt.Errorf("node %q: %w", c.Name, err)
	}
	if c.Encryption > wire.EncryptionRequired || c.Encryption != wire.EncryptionOff && c.Keys.Open() {
		return fmt.Errorf("node %q: encryption is %v: it must be off, or on or required with keys", c.Name, c.Encryption)
	}
	if err := seal.Usable(); err != nil && c.Encryption != wire.EncryptionOff {
		return fmt.Errorf("node %q: encryption is %v: %w", c.Name, c.Encryption, err)
	}
	if c.Clock == nil {
		c.Clock = replica.SystemClock{}
	}
	if c.Timing == (paxos.Timing{}) {
		c.Timing = paxos.DefaultTiming()
	}
	if c.RecoverAfter < 0 || c.SessionTimeout < 0 || c.SessionTimeout > 0 && c.SessionTimeout < minSessionTimeout {
		return fmt.Errorf("the transaction timeout is %v and the session timeout is %v: neither may be negative, and a session timeout must be at least %v, because clients rely on a session for that long",
			c.RecoverAfter, c.SessionTimeout, minSessionTimeout)
	}
	if c.Limits == (paxos.Limits{}) {
		c.Limits = paxos.DefaultLimits()
		c.Limits.BatchBytes = 0
	}
	if c.LossWindow == 0 {
		c.LossWindow = DefaultLossWindow
	}
	if c.FeatureLevel == 0 {
		c.FeatureLevel = feature.Newest
	}
	if c.FeatureLevel < feature.Oldest {
		return fmt.Errorf("node %q: the feature level is limited to %d, and shards serve only from level %d on: remove the limit", c.Name, c.FeatureLevel, feature.Oldest)
	}
	if c.Log == nil {
		c.Log = slog.New(slog.DiscardHandler)
	}
	return nil
}

// checkAddresses checks the topology, if it has a layout, and the other ways to find a cluster.
func (c *Config) checkAddresses() error {
	if len(c.Topology.Groups) > 0 {
		if err := c.Topology.Validate(); err != nil {
			return err
		}
	}
	if c.Name == "" {
		return errors.New("the node has no name")
	}
	for _, server := range c.servers() {
		if _, _, err := remote.Split(server); err != nil {
			return fmt.Errorf("node %q: %w", c.Name, err)
		}
	}
	return nil
}

// checkReach refuses an address of the node that breaks [Config.LoopbackOnly].
func (c *Config) checkReach(ip netip.Addr) error {
	if c.LoopbackOnly && ip.IsValid() && !ip.IsLoopback() {
		return fmt.Errorf("other hosts can reach %v, and %w", ip, ErrNoKeys)
	}
	return nil
}

// checkKeys rejects a single key, with which the node could talk to nobody, and equal keys, with
// which clients could pose as replicas.
func checkKeys(k wire.Keys) error {
	switch {
	case k.Open():
		return nil // Start logs a warning
	case k.Replica.Zero() || k.Client.Zero():
		return errors.New("only one of the two keys is set: a node needs the replica key and the client key, or neither")
	case k.Replica == k.Client, k.Replica == k.AcceptOnly.Client, !k.AcceptOnly.Replica.Zero() && (k.AcceptOnly.Replica == k.Client || k.AcceptOnly.Replica == k.AcceptOnly.Client):
		return errors.New("a replica key and a client key are the same: a client could speak as a replica")
	}
	return nil
}

// sizes sets the default size of datagrams and batches, which depend on the interface of the
// address.
func (c *Config) sizes(addr wire.Addr) {
	if c.Durability == Sync && c.Limits.BatchBytes == 0 {
		c.Limits.GSOBatches = true
	}
	if c.DatagramBytes == 0 {
		c.DatagramBytes = transport.BytesAt(addr.Addr())
	}
	room := c.DatagramBytes - wire.HeaderSize
	if c.Limits.BatchBytes == 0 {
		c.Limits.BatchBytes = room
	}
	if c.Encryption != wire.EncryptionOff && c.Limits.BatchBytes <= room { // it must still fit
		c.Limits.BatchBytes = min(c.Limits.BatchBytes, room-seal.NodeOverhead)
	}
}
