package config

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/anodekv/anode/internal/feature"
	"github.com/anodekv/anode/internal/transport"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/shard/admin"
	"github.com/anodekv/anode/txn/topology"
)

// Limits of the settings.
const (
	// MaxShards: the metadata of the cluster must fit one frame.
	MaxShards = 4096
	// minHeartbeat is how often replicas read the clock.
	minHeartbeat = 2 * time.Millisecond
	// maxElection limits how long a shard can be without a leader.
	maxElection = time.Minute
	// minTransactionTimeout is longer than a commit takes. Otherwise shards would ask each other
	// about every transaction.
	minTransactionTimeout = 10 * time.Millisecond
	maxTransactionTimeout = time.Minute
	// minSession is the shortest timeout that clients work with. maxSession limits the memory of
	// sessions.
	minSession = time.Minute
	maxSession = 24 * time.Hour
	// Real clocks drift by more than minDrift and by less than maxDrift.
	minDrift ppm = 1
	maxDrift ppm = 100_000
	// minBatchBytes has room for two or three small commands.
	minBatchBytes = 256
	// maxWindow is what the receive buffer of a follower holds.
	maxWindow = 4096
	// maxBatchCommands is more than fit in a batch.
	maxBatchCommands = 1 << 20
	// minHistory takes the largest value. With more than maxHistory, snapshots delay a replica.
	minHistory = 2 << 20
	maxHistory = 4 << 30
	// minMemory is enough for a node with little data. maxMemory is more than any machine has.
	minMemory = 128 << 20
	maxMemory = 1 << 50
	// minDatagramBytes is what every host must accept in one packet (RFC 1122).
	minDatagramBytes = 576
	maxPort          = 65535
	// defaultStopWait is enough for nodes with some gigabytes to recover one after the other. The
	// systemd unit and the compose file allow more than the node's wait.
	defaultStopWait = time.Minute
	maxStopWait     = time.Hour
	// minLossWindow has room for a few synced writes of a usual disk.
	minLossWindow = 20 * time.Millisecond
	maxLossWindow = time.Minute
)

// mistakes collects all mistakes of a file.
type mistakes []error

func (m *mistakes) add(format string, args ...any) { *m = append(*m, fmt.Errorf(format, args...)) }

// join adds the parts of an error.
func (m *mistakes) join(err error) {
	if parts, ok := err.(interface{ Unwrap() []error }); ok {
		*m = append(*m, parts.Unwrap()...)
	} else if err != nil {
		*m = append(*m, err)
	}
}

// forgetEchoes removes mistakes that follow from earlier ones. The first n mistakes are values that
// could not be read. That these settings are missing is no news.
func (m *mistakes) forgetEchoes(n int) {
	keys := map[string]bool{}
	for _, err := range (*m)[:n] {
		if parts := strings.SplitN(err.Error(), "'", 3); len(parts) == 3 && parts[0] == "" {
			key, _, _ := strings.Cut(parts[1], "[")
			keys[key] = true
		}
	}
	rest := slices.DeleteFunc((*m)[n:], func(err error) bool {
		first, _, _ := strings.Cut(err.Error(), " ")
		return keys[first]
	})
	*m = (*m)[:n+len(rest)]
}

// err returns the mistakes as one error, or nil.
func (m *mistakes) err() error {
	if len(*m) == 0 {
		return nil
	}
	return *m
}

// Error returns one mistake on one line, and several on a line each.
func (m mistakes) Error() string {
	if len(m) == 1 {
		return m[0].Error()
	}
	var b strings.Builder
	fmt.Fprintf(&b, "%d mistakes", len(m))
	for _, err := range m[:min(len(m), maxMistakes)] {
		fmt.Fprintf(&b, "\n  %v", err)
	}
	if len(m) > maxMistakes {
		fmt.Fprintf(&b, "\n  and %d more", len(m)-maxMistakes)
	}
	return b.String()
}

func (m mistakes) Unwrap() []error { return m }

// check checks all settings but the placement of the shards.
func (f *File) check() (m mistakes) {
	f.checkNode(&m)
	for _, n := range f.Nodes {
		inside(&m, fmt.Sprintf("port of node %q", n.Name), n.Port, 1, maxPort)
	}
	if !f.joins() && f.stored == nil {
		f.checkLayout(&m)
	}
	inside(&m, "heartbeat", f.Heartbeat, minHeartbeat, maxElection/2)
	inside(&m, "election-timeout", f.Election, 2*f.Heartbeat, maxElection)
	f.checkLease(&m)
	if f.RecoverAfter != 0 {
		inside(&m, "transaction-timeout", f.RecoverAfter, minTransactionTimeout, maxTransactionTimeout)
	}
	if f.Session != 0 {
		inside(&m, "session-timeout", f.Session, minSession, maxSession)
	}
	inside(&m, "window", f.Window, 1, maxWindow)
	inside(&m, "batch-commands", f.BatchCommands, 0, maxBatchCommands)
	f.checkBytes(&m)
	inside(&m, "stop-wait", f.StopWait, 0, maxStopWait)
	inside(&m, "loss-window", f.LossWindow, minLossWindow, maxLossWindow)
	inside(&m, "watch-history", f.WatchHistory, minHistory, maxHistory)
	if f.MemoryLimit != 0 {
		inside(&m, "memory-limit", f.MemoryLimit, minMemory, maxMemory)
	}
	if 0 < f.FeatureLevel && f.FeatureLevel < int(feature.Oldest) {
		m.add("feature-level is %d, and shards serve only from level %d on: remove the line, before a rolling upgrade on all nodes. "+
			"Releases that lack this level cannot open the data afterwards",
			f.FeatureLevel, feature.Oldest)
	} else if f.FeatureLevel != 0 {
		inside(&m, "feature-level", f.FeatureLevel, int(feature.Oldest), int(feature.Newest))
	}
	if f.Commit != admin.CommitTapir && f.Commit != admin.CommitLog {
		m.add("commit is %q: choose %s or %s", f.Commit, admin.CommitTapir, admin.CommitLog)
	}
	f.checkAdmin(&m)
	return m
}

func (f *File) checkNode(m *mistakes) {
	known := slices.Contains(f.names(), f.Node)
	switch {
	case f.Node == "":
		m.add("node is not set: name this node, here or in ANODE_NODE")
	case !known && len(f.Nodes) > 0 && !f.joins():
		m.add("node %q is not among the nodes: %s", f.Node, strings.Join(f.names(), ", "))
	}
	if f.DataDir == "" {
		m.add("data-dir is not set: name a directory that survives restarts")
	} else if _, err := os.ReadDir(string(f.DataDir)); errors.Is(err, syscall.ENOTDIR) {
		m.add("data-dir is %s: that is a file, or lies below one; name a directory", f.DataDir)
	}
}

// checkLease checks the lease. One that is shorter than two heartbeats would end before it is
// renewed. One that is longer than the election timeout would delay elections.
func (f *File) checkLease(m *mistakes) {
	if f.Lease != 0 && (f.Lease < 2*f.Heartbeat || f.Lease >= f.Election) {
		m.add("lease is %v: choose at least %v, two heartbeats, and less than %v, the election timeout; or 0 for no leases",
			f.Lease, 2*f.Heartbeat, f.Election)
	}
	inside(m, "clock-drift", f.Drift, minDrift, maxDrift)
}

func (f *File) names() (names []string) {
	for _, n := range f.Nodes {
		names = append(names, n.Name)
	}
	return names
}

func (f *File) checkLayout(m *mistakes) {
	if f.Cluster == 0 {
		m.add("cluster is not set: choose any number but 0, the same on all nodes")
	}
	if len(f.Nodes) == 0 {
		m.add("nodes is empty: list all nodes of the cluster, with name, host and port")
	}
	inside(m, "shards", f.shards(), 1, MaxShards)
	switch {
	case len(f.Placement) > 0:
		if f.shards() != len(f.Placement) {
			m.add("shards is %d and placement lists %d: remove shards", f.Shards, len(f.Placement))
		}
	case f.Replicas < 1 || f.Replicas > topology.MaxReplicas || f.Replicas%2 == 0:
		m.add("replicas is %d: choose an odd number up to %d", f.Replicas, topology.MaxReplicas)
	case len(f.Nodes) > 0 && f.Replicas > len(f.Nodes):
		m.add("replicas is %d and there are %d nodes: list more nodes, or set fewer replicas", f.Replicas, len(f.Nodes))
	}
}

// checkBytes checks batch-bytes and datagram-bytes. 0 stands for what the network interface sends
// in one packet.
func (f *File) checkBytes(m *mistakes) {
	if f.BatchBytes != 0 {
		inside(m, "batch-bytes", f.BatchBytes, minBatchBytes, wire.MaxBody)
	}
	if f.DatagramBytes != 0 {
		inside(m, "datagram-bytes", f.DatagramBytes, minDatagramBytes, transport.MaxDatagram)
		if room := f.DatagramBytes - wire.HeaderSize; f.BatchBytes > room {
			m.add("batch-bytes is %d: a datagram of %d has room for %d", f.BatchBytes, f.DatagramBytes, room)
		}
	}
}

func inside[T cmp.Ordered](m *mistakes, key string, v, lowest, highest T) {
	if v < lowest || v > highest {
		m.add("%s is %v: must be between %v and %v", key, v, lowest, highest)
	}
}
