package wire_test

import (
	"testing"

	"github.com/anodekv/anode/internal/wire"
)

func TestQuorumSizes(t *testing.T) {
	for _, c := range []struct{ n, majority, failures int }{{1, 1, 0}, {3, 2, 1}, {5, 3, 2}, {7, 4, 3}, {9, 5, 4}} {
		if m, f := wire.Majority(c.n), wire.MaxFailures(c.n); m != c.majority || f != c.failures {
			t.Errorf("of %d replicas %d are a majority and %d may fail, want %d and %d", c.n, m, f, c.majority, c.failures)
		}
	}
}

// With the leader, so many followers decide on the fast path. If it fails, f+1 votes show that.
func TestFastQuorumSizes(t *testing.T) {
	for _, c := range []struct{ n, followers, merge int }{{1, 1, 1}, {3, 2, 2}, {5, 4, 2}, {7, 5, 3}, {9, 7, 3}} {
		if f, m := wire.FastFollowers(c.n), wire.MergeQuorum(wire.Majority(c.n), c.n); f != c.followers || m != c.merge {
			t.Errorf("of %d replicas: %d followers and %d votes, want %d and %d", c.n, f, m, c.followers, c.merge)
		}
	}
}

func TestQuorumOp(t *testing.T) {
	const all = 10 // the leader holds everything
	for _, c := range []struct {
		acked  []wire.Op
		leader wire.ReplicaID
		own    wire.Op
		want   wire.Op
	}{
		{[]wire.Op{0}, 0, all, all},
		{[]wire.Op{0, 4, 7}, 0, all, 7},
		{[]wire.Op{9, 4, 7}, 0, all, 7}, // the leader's own entry is ignored
		{[]wire.Op{4, 0, 0}, 2, all, 4},
		{[]wire.Op{3, 1, 0, 5, 4}, 2, all, 4},
		{[]wire.Op{3, 0, 0, 0, 0}, 4, all, 0},
		{[]wire.Op{0, 4, 7}, 0, 5, 5}, // the leader's disk is behind one follower's
		{[]wire.Op{0, 4, 7}, 0, 0, 4},
		{[]wire.Op{3, 1, 0, 5, 4}, 2, 0, 3},
	} {
		if got := wire.QuorumOp(c.acked, c.leader, c.own); got != c.want {
			t.Errorf("QuorumOp(%v, %v, %d) = %d, want %d", c.acked, c.leader, c.own, got, c.want)
		}
	}
}
