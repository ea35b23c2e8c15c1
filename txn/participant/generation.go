package participant

import (
	"cmp"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/leader/times"
)

// After an accepted loss a shard begins a new generation. It begins empty ([State.RestoreEmpty]) or
// with the copy that one replica still has ([State.RestoreCopy]). The copy is a prefix of the old
// log. The end of that log is lost.
//
//   - Versions keep their positions. No op of the new generation has the number of an old one, so
//     that nobody takes a version of the lost end for another one. Reads that found a key absent
//     before the generation are not valid any more, because the key may have been written and
//     deleted in the lost end.
//   - The clock skips [times.LostSpan]. If it was ahead of the wall clocks, it has only counted
//     commands in the lost end, and would give the same timestamps to other values.
//   - Sessions end, but their records above the client's low-water mark remain. They answer
//     retransmitted requests. Without a record a retransmitted request is not executed, because it
//     names a session that is closed: it may have been answered in the lost end. Clients open new
//     sessions.
//   - Prepared transactions remain prepared. Transaction recovery settles them with what the other
//     participants know or, if all have voted yes, as a commit. A yes that was still withdrawable
//     counts as lost, see [twopc.Doubtful].
//   - A transaction over several shards may be committed here, and lost at another shard that has
//     lost its end, too. [Rollback] removes it before the shard serves.
//   - About every other transaction of the old generation the answer is StatusLost.
//   - The history begins anew, because watches may have seen commits of the lost end.

// RestoreEmpty makes an empty state the first one of a generation. Each generation counts its ops
// from a base of its own, so that nothing that a client has read in an earlier generation is taken
// for something of this one. The floor rises to that base, because nobody knows what was deleted
// before.
//
// It has no effect if the state is of that generation already.
func (s *State) RestoreEmpty(generation wire.Generation) {
	if generation == s.generation {
		return
	}
	s.generation, s.applied = generation, generation.Base()
	floor := txn.Position{}
	if generation > 0 {
		floor = txn.After(s.applied)
	}
	s.store.LoadFloor(floor)
}

// RestoreCopy makes this state the first one of a generation, after op. The other replicas get a
// snapshot of it.
//
// It first executes merged, transactions that may have been decided on the fast path and that are
// in no log. They belong to the old generation, whose sessions they name. But their versions get
// the number of op, because the lost end may have had the next ones.
//
// A merged transaction that fails leaves no record, unless the copy had its no. It may have
// succeeded in the lost end, and have committed at other shards. A no would make further
// participants abort it.
func (s *State) RestoreCopy(op wire.Op, merged [][]byte) {
	s.beginWithCopy(op, s.withoutUnknownVotes(merged))
	s.doubtVotes()
}

// beginWithCopy does what an accepted loss and a cold start have in common.
func (s *State) beginWithCopy(op wire.Op, merged [][]byte) {
	ended := s.clock
	s.applied, s.clock = op-1, ended+times.LostSpan
	known := map[txn.ID]bool{}
	for _, command := range merged {
		id, _ := Identify(command)
		r := s.find(id)
		known[id] = r != nil && r.status == txn.StatusNo
	}
	for _, r := range s.Apply(op, cmp.Or(s.steps.Wall, s.clock), merged, nil) {
		if r.Status == txn.StatusNo && !known[r.ID] {
			s.removeRecord(r.ID)
		}
	}
	s.end(op.Generation(), ended)
	s.generation, s.applied = op.Generation(), op
	s.store.LoadFloor(txn.After(op))
	s.store.LoadHorizon(s.tick(0))
	s.history.Reset(s.clock)
	for client := range s.sessions {
		s.copyOnWrite(client)
		s.inherit(s.sessions[client], op)
	}
}

// inherit ends a session of an earlier generation and keeps its records. The session gets the
// number of an op that no client knows. A client whose request for the session was never answered
// gets that number when it asks again, and can use the session.
func (s *State) inherit(old *session, op wire.Op) {
	switch {
	case !old.open():
	default:
		s.digest -= old.digest()
		old.op, old.lastUsed = op, s.sessionTime()
		s.digest += old.digest()
	}
}

// inherited reports whether the session of a client comes from an earlier generation.
func (r *Reader) inherited(client txn.ClientID) bool {
	s := r.sessions[client]
	return s != nil && r.generation > 0 && s.op == r.generation.Base()+1
}
