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
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/shard/admin"
	"github.com/anodekv/anode/txn/topology"
)

// Limits that several checks share. The others are in [settings].
const (
	// MaxShards: the metadata of the cluster must fit one frame.
	MaxShards = 4096
	// maxElection limits how long a shard can be without a leader.
	maxElection = time.Minute
	maxPort     = 65535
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
	for i := range settings {
		settings[i].checkRange(f, &m)
	}
	inside(&m, "election-timeout", f.Election, 2*f.Heartbeat, maxElection)
	f.checkLease(&m)
	if room := f.DatagramBytes - wire.HeaderSize; f.DatagramBytes != 0 && f.BatchBytes > room {
		m.add("batch-bytes is %d: a datagram of %d has room for %d", f.BatchBytes, f.DatagramBytes, room)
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

// outOfRange is the format of a mistake, with the key, the value and the range.
const outOfRange = "%s is %v: must be between %v and %v"

func inside[T cmp.Ordered](m *mistakes, key string, v, lowest, highest T) {
	if v < lowest || v > highest {
		m.add(outOfRange, key, v, lowest, highest)
	}
}
