package backup

import (
	"errors"
	"io"

	"github.com/anodekv/anode/internal/move"
	"github.com/anodekv/anode/paxos"
	"github.com/anodekv/anode/paxos/wire"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/twopc"
	"github.com/anodekv/anode/txn/twopc/participant"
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
	// If they are set, reach is called before the time of day changes, and write after each command
	// that may write.
	reach func(wall txn.Timestamp, stepped bool)
	write func()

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
	switch kind {
	case wire.KindSubmit:
		var m txn.Submit
		if txn.SubmitBody.DecodeShared(body, &m) == nil {
			s.follow(m.After)
		}
		return len(m.Work.Writes) > 0
	case wire.KindPrepare:
		var m twopc.Prepare
		if twopc.PrepareBody.DecodeShared(body, &m) == nil {
			s.follow(m.After)
		}
		return !m.Work.Empty()
	case wire.KindAdvance:
		var m twopc.Advance
		if twopc.AdvanceBody.Decode(body, &m) == nil {
			s.follow(m.To)
		}
	case wire.KindCommit:
		var m twopc.Commit
		if twopc.CommitBody.Decode(body, &m) == nil && m.Time <= s.clock+participant.MaxAhead {
			s.clock, s.least = max(s.clock, m.Time), max(s.least, m.Time)
		}
	case wire.KindSettle:
		var m twopc.Settle
		if twopc.SettleBody.Decode(body, &m) == nil && m.Commit {
			s.clock, s.least = max(s.clock, m.Time), max(s.least, m.Time)
		}
	default:
		t := s.clockOfMove(kind, body)
		s.clock, s.least = max(s.clock, t), max(s.least, t)
	}
	return kind == wire.KindSweep
}

// clockOfMove returns where a command about slots moves the clock, or 0.
func (s *span) clockOfMove(kind wire.Kind, body []byte) txn.Timestamp {
	switch kind {
	case wire.KindLoad:
		var m move.Load
		if move.LoadBody.DecodeShared(body, &m) == nil {
			return m.Time + 1
		}
	case wire.KindMove:
		var m move.Step
		if move.StepBody.Decode(body, &m) == nil && m.Action == move.Finish {
			return m.Time + 1
		}
	case wire.KindOwn:
		var m move.Own
		if move.OwnBody.Decode(body, &m) == nil && !m.Unchanged {
			return max(s.least, m.Clock) + 1
		}
	}
	return 0
}

// follow moves the clock past a time that a client has seen.
func (s *span) follow(seen txn.Timestamp) {
	if seen >= s.clock && seen < s.clock+participant.MaxAhead {
		s.clock = seen + 1
	}
}
