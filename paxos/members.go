package paxos

import (
	"fmt"
	"slices"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/paxos/fitness"
	"github.com/anodekv/anode/paxos/ir"
)

// members are the n = 2f+1 replicas of a group, as one of them sees it. All quorums and the leader
// of each view are computed here. No other file reads [Config.Replicas], n or f.
type members struct {
	self ReplicaID
	n, f int // f replicas may fail
	// ids begins with all replicas, and otherIDs with all but self, in the order of their numbers.
	ids, otherIDs [wire.MaxReplicas]ReplicaID
	ranked        [wire.MaxReplicas]ReplicaID // the result of bestFollowers, to avoid an allocation
}

// newMembers returns the members that a configuration names.
func newMembers(cfg *Config) (members, error) {
	n := cfg.Replicas
	switch {
	case n < 1 || n > wire.MaxReplicas || n%2 == 0:
		return members{}, fmt.Errorf("paxos: a shard has 1, 3, 5, 7 or 9 replicas, not %d", n)
	case int(cfg.Self) >= n:
		return members{}, fmt.Errorf("paxos: the shard has no replica %d, only %d replicas", cfg.Self, n)
	}
	m := members{self: cfg.Self, n: n, f: wire.MaxFailures(n)}
	others := m.otherIDs[:0]
	for r := range ReplicaID(n) {
		if m.ids[r] = r; r != m.self {
			others = append(others, r)
		}
	}
	return m, nil
}

// membersNamed returns the members on some nodes, as the one on the node self sees them. It returns
// false if no group can have them.
func membersNamed(names []string, self string) (members, bool) {
	i := slices.Index(names, self)
	m, err := newMembers(&Config{Self: ReplicaID(i), Replicas: len(names)})
	distinct := slices.Compact(slices.Sorted(slices.Values(names)))
	return m, err == nil && len(distinct) == len(names) && distinct[0] != ""
}

// setMembers makes the configuration that of some members.
func (c *Config) setMembers(m *members) { c.Self, c.Replicas = m.self, m.n }

// size returns n, which is also the length of a list with an element for each replica.
func (m *members) size() int { return m.n }

// mayFail returns f.
func (m *members) mayFail() int { return m.f }

// alone reports whether this replica is the only one.
func (m *members) alone() bool { return m.n == 1 }

func (m *members) has(r ReplicaID) bool { return int(r) < m.n }

func (m *members) all() []ReplicaID { return m.ids[:m.n] }

func (m *members) others() []ReplicaID { return m.otherIDs[:m.n-1] }

func (m *members) leader(v View) ReplicaID { return ReplicaID(v % View(m.n)) }

// leads reports whether this replica is the leader of a view.
func (m *members) leads(v View) bool { return m.leader(v) == m.self }

// inView describes this replica in a view, for package fitness.
func (m *members) inView(v View, t *Timing) fitness.Config {
	return fitness.Config{Self: m.self, Members: m.n, Leads: m.leads(v), Heartbeat: t.Heartbeat, Election: t.Election}
}

// nextLedBy returns the first view from v on whose leader is eligible. If none is, it returns the
// next view of the leader of v.
func (m *members) nextLedBy(v View, eligible func(ReplicaID) bool) View {
	for range m.n {
		if eligible(m.leader(v)) {
			break
		}
		v++
	}
	return v
}

// preferring returns the first view from v on whose leader is preferred, and is not that of the
// view before v. If there is none, it returns v.
func (m *members) preferring(v View, preferred func(ReplicaID) bool) View {
	if next := m.nextLedBy(v, preferred); next < v+View(m.n-1) {
		return next
	}
	return v
}

// isMajority reports whether so many replicas are at least f+1.
func (m *members) isMajority(replicas int) bool { return replicas > m.f }

// majority reports whether a condition holds for f+1 replicas.
func (m *members) majority(holds func(ReplicaID) bool) bool {
	return m.isMajority(count(m.all(), holds))
}

// majorityWithSelf reports whether a condition holds for f other replicas.
func (m *members) majorityWithSelf(holds func(ReplicaID) bool) bool {
	return m.isMajority(1 + count(m.others(), holds))
}

// allOthers reports whether a condition holds for all other replicas.
func (m *members) allOthers(holds func(ReplicaID) bool) bool {
	return count(m.others(), holds) == m.n-1
}

func count(replicas []ReplicaID, holds func(ReplicaID) bool) (n int) {
	for _, r := range replicas {
		if holds(r) {
			n++
		}
	}
	return n
}

// quorumOp returns the highest op that f+1 replicas hold. This replica holds the ops up to own.
func (m *members) quorumOp(own Op, held func(other ReplicaID) Op) Op {
	var ops [wire.MaxReplicas]Op
	for _, r := range m.others() {
		ops[r] = held(r)
	}
	return wire.QuorumOp(ops[:m.n], m.self, own)
}

// bestFollowers returns the first f other replicas in an order. Equal ones are in the order of
// their numbers. The next call reuses the list.
func (m *members) bestFollowers(before func(a, b ReplicaID) bool) []ReplicaID {
	for at, r := range m.others() {
		for ; at > 0 && before(r, m.ranked[at-1]); at-- {
			m.ranked[at] = m.ranked[at-1]
		}
		m.ranked[at] = r
	}
	return m.ranked[:m.f]
}

// mergeRecords returns the proposals that a fast quorum may have recorded, judged by the records
// among some votes.
func (m *members) mergeRecords(records []ir.Vote, votes int) []ir.Merged {
	return ir.Merge(records, votes, m.n)
}
