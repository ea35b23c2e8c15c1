package wire

import "slices"

// A shard has n = 2f+1 replicas. f of them may fail. A quorum is a majority, f+1 replicas: any two
// majorities have a member in common.

// Majority returns f+1, the size of a quorum in a shard of n replicas.
func Majority(n int) int { return n/2 + 1 }

// MaxFailures returns f, the number of replicas that may fail in a shard of n. It is also the
// number of followers that complete the leader's quorum.
func MaxFailures(n int) int { return Majority(n) - 1 }

// QuorumOp returns the highest op that a majority holds, and that is therefore chosen. acked has
// the last op that each replica has acknowledged. The entry of the leader is ignored, and own, the
// last op that it holds itself, counts.
func QuorumOp(acked []Op, leader ReplicaID, own Op) Op {
	var buffer [MaxReplicas]Op
	held := append(buffer[:0], acked...)
	held[leader] = own
	slices.Sort(held)
	return held[len(held)-Majority(len(held))]
}

// FastFollowers returns floor(3f/2)+1: as many followers must have recorded a proposal before an
// early reply of their leader decides it. Together they are a fast quorum. A proposal that
// conflicts then has fewer than f/2 records, so not even a cold start from f records merges it.
func FastFollowers(n int) int { return 3*MaxFailures(n)/2 + 1 }

// MergeQuorum returns how many of some votes must contain a proposal that may have been decided on
// the fast path. At most floor(f/2) followers have not recorded it. If there are at least f+1
// votes, two sets of this size have a voter in common.
func MergeQuorum(votes, n int) int { return votes - MaxFailures(n)/2 }
