package paxos

import "cmp"

// Comparison of states. Replicas that have applied the same op have the same state, unless one has
// run on an old copy of its disk, as after a snapshot of its virtual machine, or has met a bug. No
// rule of the log can notice that, because equal numbers of ops then stand for different entries.
//
// So each echo has the digest of the follower's state, and the leader compares it with its own
// digest after that op. The majority decides. A replica that differs from it is the odd one: its
// owner stops it, and keeps its data for an operator. Without a majority the leader only reports
// the difference.

// keptDigests is how many ops a follower may lag and still be compared. It is four windows.
const keptDigests = 256

// stateDigest is the digest of a state after an op. The op 0 means none.
type stateDigest struct {
	op  Op
	sum uint64
}

// digests are those of this replica's latest states.
type digests struct {
	kept [keptDigests]stateDigest // by op
	last stateDigest
}

// Applied records the digest of the owner's state after an op. The owner calls it for each entry,
// and when it has replaced the state. Equal states must have equal digests in all versions.
func (c *Core) Applied(op Op, digest uint64) {
	d := &c.digests
	d.last = stateDigest{op, digest}
	d.kept[op%keptDigests] = d.last
}

// verdict is what a leader has found out about the state of a follower.
type verdict struct {
	// agreedAt is the last op after which both had the same state. differsAt is the first op since
	// then after which they had not. Each is 0 if there is none.
	agreedAt, differsAt Op
	// other is the follower's last digest while it differs.
	other stateDigest
}

// compare takes the digest that a follower has reported. Ops of an earlier generation do not count,
// because copies that were carried over from it may differ.
func (t *tracker) compare(r ReplicaID, own *digests, theirs stateDigest, generation Epoch) {
	v := &t.all[r].verdict
	switch mine := own.kept[theirs.op%keptDigests]; {
	case theirs.op <= generation.Base() || mine.op != theirs.op || theirs.op < max(v.agreedAt, v.differsAt):
	case mine.sum == theirs.sum:
		*v = verdict{agreedAt: theirs.op}
	default:
		v.differsAt, v.other = cmp.Or(v.differsAt, theirs.op), theirs
	}
}

// differs reports whether a follower has another state than this leader.
func (t *tracker) differs(r ReplicaID) bool { return t.all[r].verdict.differsAt != 0 }

// outvoted reports whether a follower differs from a majority. An agreement from before the
// difference does not count, because the state of the leader may have gone wrong since.
func (t *tracker) outvoted(r ReplicaID) bool {
	return t.differs(r) && t.members.majorityWithSelf(func(other ReplicaID) bool {
		return !t.differs(other) && t.all[other].verdict.agreedAt >= t.all[r].verdict.differsAt
	})
}

// odd returns the followers that are outvoted, one bit for each.
func (t *tracker) odd() (set uint16) {
	for _, r := range t.members.others() {
		if t.outvoted(r) {
			set |= 1 << r
		}
	}
	return set
}

// outvotesLeader reports whether a majority has the state of a follower, and the leader another.
// Followers that only differ from the leader prove nothing: each may have gone wrong by itself.
func (t *tracker) outvotesLeader(r ReplicaID) bool {
	return t.differs(r) && t.members.majority(func(other ReplicaID) bool { return t.all[other].verdict.other == t.all[r].verdict.other })
}
