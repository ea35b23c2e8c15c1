package backup

import (
	"errors"
	"io"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/paxos"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/move"
	"github.com/anodekv/anode/txn/participant"
	"github.com/anodekv/anode/txn/twopc"
)

// clocks are the shard's clock, the sum of the steps of the wall clocks, and the end of the commit
// times that may be no times of day.
type clocks struct{ clock, shift, undated txn.Timestamp }

// span is a [journal.Loader] that reads only the times of entries. It moves the shard's clock as a
// replica does. But it has no state, so it also follows the time in a command that fails. Then its
// clock is a moment too late.
type span struct {
	clocks
	// begin and wall are the times of day of the first and the last entry. end is the latest that
	// the clock has been.
	begin, wall, end txn.Timestamp
	generation       wire.Generation // of the first entry
	// least is the clock if it follows no time that a client has seen. So it is never too late.
	least txn.Timestamp
	// changed is least after the last command that did more than move the clock.
	changed txn.Timestamp
	// If they are set, reach is called before the time of day changes, and write after each command
	// that may write.
	reach func(wall txn.Timestamp, stepped bool)
	write func()
	// If it is set, see is called with the message of each command about transactions or slots.
	see func(message any)

	batch paxos.Batch
}

// Empty begins a generation.
func (s *span) Empty(e wire.Epoch) {
	if s.begin == 0 {
		s.generation = e.Generation()
	}
	s.clock, s.least, s.shift = 0, 0, 0
}

// Load is not called.
func (s *span) Load(wire.Op, io.Reader) error { return errors.ErrUnsupported }

// Newer returns false: all versions know the time.
func (s *span) Newer() bool { return false }

// Apply reads the times of an entry.
func (s *span) Apply(_ wire.Op, body []byte) {
	if paxos.DecodeBatch(body, &s.batch) != nil {
		return
	}
	t := txn.Timestamp(s.batch.Proposed)
	if s.begin == 0 {
		s.begin = t
	}
	if s.batch.Stepped {
		before := t - (txn.Timestamp(s.batch.Shift) - s.shift)
		s.setWall(before, false)
		s.setWall(t, true)
		s.shift, s.undated = txn.Timestamp(s.batch.Shift), max(s.undated, before, t)
	}
	if len(s.batch.Commands) == 0 {
		return
	}
	s.setWall(t, false)
	for _, c := range s.batch.Commands {
		s.clock, s.least = max(s.clock+1, t), max(s.least+1, t)
		if len(c) > 0 && s.command(wire.Kind(c[0]), c[1:]) && s.write != nil {
			s.write()
		}
	}
	s.end = max(s.end, s.clock)
	if s.clock > t+participant.MaxAhead {
		s.undated = max(s.undated, s.clock)
	}
}

func (s *span) setWall(t txn.Timestamp, stepped bool) {
	if s.reach != nil {
		s.reach(t, stepped)
	}
	s.wall = t
}

// command moves the clock to the time in a command. It reports whether the command may write, or
// votes for a transaction that may.
func (s *span) command(kind wire.Kind, body []byte) (writes bool) {
	var to txn.Timestamp
	message := decode(kind, body)
	switch m := message.(type) {
	case *txn.Submit:
		s.follow(m.After)
		writes = len(m.Work.Writes) > 0
	case *twopc.Prepare:
		s.follow(m.Last)
		s.follow(m.After)
		writes = !m.Work.Empty()
	case *twopc.Advance:
		s.follow(m.To)
	case *twopc.Commit:
		if m.Time <= s.clock+participant.MaxAhead {
			to = m.Time
		}
	case *twopc.Settle:
		if m.Commit {
			to = m.Time
		}
	case *move.Load:
		to = m.Time + 1
	case *move.Step:
		if m.Action == move.Finish {
			to = m.Time + 1
		}
	case *move.Own:
		if !m.Unchanged {
			to = max(s.least, m.Clock) + 1
		}
	}
	s.clock, s.least = max(s.clock, to), max(s.least, to)
	if !onlyMovesClock(kind, message) {
		s.changed = s.least
	}
	if s.see != nil {
		s.see(message)
	}
	return writes || kind == wire.KindSweep
}

// onlyMovesClock reports whether a command is one that an idle cluster logs, too: a timestamp, or
// the upkeep of a shard. The outcome of a transaction counts with its vote.
func onlyMovesClock(kind wire.Kind, message any) bool {
	switch m := message.(type) {
	case *txn.Submit:
		return m.Work.Empty()
	case *twopc.Prepare:
		return m.Work.Empty()
	}
	switch kind {
	case wire.KindCommit, wire.KindAbort, wire.KindResolve, wire.KindSettle, wire.KindForget,
		wire.KindOpenSession, wire.KindEndSession, wire.KindExpire, wire.KindAdvance, wire.KindCollect:
		return true
	}
	return false
}

// decode returns the message of a command, or nil if it is invalid or of no interest.
func decode(kind wire.Kind, body []byte) any {
	switch kind {
	case wire.KindSubmit:
		return decodeWith(txn.SubmitBody.DecodeShared, body)
	case wire.KindPrepare:
		return decodeWith(twopc.PrepareBody.DecodeShared, body)
	case wire.KindAdvance:
		return decodeWith(twopc.AdvanceBody.Decode, body)
	case wire.KindCommit:
		return decodeWith(twopc.CommitBody.Decode, body)
	case wire.KindAbort:
		return decodeWith(twopc.AbortBody.Decode, body)
	case wire.KindSettle:
		return decodeWith(twopc.SettleBody.Decode, body)
	case wire.KindEndSession:
		return decodeWith(txn.EndSessionBody.Decode, body)
	case wire.KindLoad:
		return decodeWith(move.LoadBody.DecodeShared, body)
	case wire.KindMove:
		return decodeWith(move.StepBody.Decode, body)
	case wire.KindOwn:
		return decodeWith(move.OwnBody.Decode, body)
	}
	return nil
}

func decodeWith[M any](decode func([]byte, *M) error, body []byte) any {
	m := new(M)
	if decode(body, m) != nil {
		return nil
	}
	return m
}

// follow moves the clock past a time that a client has seen.
func (s *span) follow(seen txn.Timestamp) {
	if seen >= s.clock && seen < s.clock+participant.MaxAhead {
		s.clock = seen + 1
	}
}
