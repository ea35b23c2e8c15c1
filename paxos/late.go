package paxos

import "github.com/anodekv/anode/paxos/times"

// Requests that arrive late. The log is trimmed right behind a replica that catches up, so a
// request that was overtaken seems to need a snapshot. The replica would take it, and begin again.
//
// Overtaking is usual: an offload acknowledges entries before its process has seen them, and a
// request is retransmitted when its answer is slow.

// copyMark is the furthest op that a replica has reported in a log transfer, and when it last did.
type copyMark struct {
	op Op
	at Time
}

// note records a request of a replica that has copied the log up to op.
func (k *copyMark) note(now Time, op Op) {
	if op >= k.op {
		*k = copyMark{op, now}
	}
}

// lateGap reports whether a follower has acknowledged entries that it lacked when it reported a gap
// after op. If it has another gap, it reports that, too.
func (t *tracker) lateGap(now Time, r ReplicaID, op Op, log *oplog) bool {
	return op < t.all[r].acked || op < log.oldest() && t.copiedBeyond(now, r, op, log)
}

// lateFetch reports whether a request for a snapshot comes from a replica that has got further
// since. For Extend, acknowledgements alone do not show that: a follower also makes them during the
// transfer, and needs an answer to leave it.
func (t *tracker) lateFetch(now Time, r ReplicaID, op Op, f *Fetch, log *oplog) bool {
	return f.Purpose == Install && t.all[r].known || t.copiedBeyond(now, r, max(op, f.At), log)
}

// copiedBeyond reports whether a replica has copied the log up to op at least, and needs no
// snapshot. A copy can be given up, so that is believed only for some time.
func (t *tracker) copiedBeyond(now Time, r ReplicaID, op Op, log *oplog) bool {
	k := t.all[r].copied
	return k.op >= op && max(k.op, t.all[r].acked) >= log.oldest() && now.Sub(k.at) <= times.PinElections*t.timing.Election
}
