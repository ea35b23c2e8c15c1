package model

import (
	"fmt"
	"slices"

	"github.com/anodekv/anode/internal/wire"
)

// Arm lets the programs store and acknowledge entries for a follower whose log ends at last. The
// slot must be fenced and drained, and last in the view's epoch.
func (s *Slot) Arm(c Config, last wire.Op) {
	if !s.State.Fenced() || s.cursor != s.State.Op() || s.drained != s.Proposals.Op() {
		panic(fmt.Sprintf("model: armed, but not fenced and drained before: drained op %d of %d", s.cursor, s.State.Op()))
	}
	end := s.machine.end(&c, last)
	g := s.State.Generation() + 1
	s.follow[g&1] = c
	s.cursor = end
	s.Released = Pack(g, end)
	s.armProposals(&c, g)
	s.State = Pack(g, end)
}

// end returns the offset at which a log ends.
func (m *Machine) end(c *Config, last wire.Op) Offset {
	end := c.known(last)
	if last < c.base() || end > m.OpMax {
		panic(fmt.Sprintf("model: the log ends at op %d, before the epoch, which begins after op %d", last, c.base()))
	}
	return end
}

// following returns the follower's current configuration.
func (s *Slot) following() *Config { return &s.follow[s.State.Generation()&1] }

// leading returns the leader's current configuration.
func (s *Slot) leading() *Config { return &s.lead[s.LeadState.Generation()&1] }

// Exhausted reports that an armed slot approaches the largest op of its state word.
func (s *Slot) Exhausted(margin Offset) bool {
	return !s.State.Fenced() && s.State.Op() > s.machine.OpMax-margin
}

// Fence stops the programs and returns the last op that was claimed.
func (s *Slot) Fence() wire.Op {
	s.State |= Fenced
	s.Proposals |= Fenced
	return s.following().op(s.State.Op())
}

// Claim claims the next op for user space. On success the caller must append it before it drains
// again.
func (s *Slot) Claim(op wire.Op) bool {
	next := s.State.Op() + 1
	if s.State.Fenced() || op != s.following().op(next) || next > s.machine.OpMax {
		return false
	}
	s.State = Pack(s.State.Generation(), next)
	s.claimed = append(s.claimed, next)
	return true
}

// Drain passes the frames that were stored since the last call to take, first the proposals and
// then the entries, and returns their number. A frame is valid until take returns.
func (s *Slot) Drain(take func(wire.Frame)) (n int) {
	for s.drained < s.Proposals.Op() {
		s.drained++
		take(s.proposal(s.drained))
		n++
	}
	for s.cursor < s.State.Op() {
		op := s.cursor + 1
		if len(s.claimed) > 0 && s.claimed[0] == op {
			s.claimed = slices.Delete(s.claimed, 0, 1)
			s.cursor = op
			continue
		}
		r := s.place(op)
		if want := Pack(s.State.Generation(), op); r.Tag != want {
			panic(fmt.Sprintf("model: op %d was claimed and never written", op))
		}
		f, _, _, err := wire.Parse(r.Frame)
		if err != nil {
			panic(fmt.Sprintf("model: the programs stored an invalid frame: %v", err))
		}
		if want := s.following().op(op); f.Op != want {
			panic(fmt.Sprintf("model: op %d where op %d was claimed", f.Op, want))
		}
		take(f)
		s.cursor = op
		n++
	}
	if !s.Pinned {
		s.Release()
	}
	return n
}

// Release lets the programs use the records again that Drain has returned.
func (s *Slot) Release() {
	s.Released = Pack(s.State.Generation(), s.cursor)
	s.ProposalsReleased = Pack(s.State.Generation(), s.drained)
}

// Drained returns the last op that Drain has returned.
func (s *Slot) Drained() wire.Op { return s.following().op(s.cursor) }

// Rest returns what the next process finds in a pinned slot: the proposals that were not released,
// and the entries that follow op last in a view.
func (s *Slot) Rest(view wire.View, last wire.Op) (frames []wire.Frame) {
	s.Fence()
	c := s.following()
	if s.State.Generation() == 0 || c.View != view {
		return nil
	}
	for n := s.ProposalsReleased.Op() + 1; n <= s.Proposals.Op(); n++ {
		if s.recorded(n).Frame != nil {
			frames = append(frames, s.proposal(n))
		}
	}
	for op := c.known(last) + 1; op <= s.State.Op(); op++ {
		r := s.place(op)
		f, _, _, err := wire.Parse(r.Frame)
		if err != nil || r.Tag != Pack(s.State.Generation(), op) {
			panic(fmt.Sprintf("model: op %d of view %d was acknowledged, and is nowhere", c.op(op), view))
		}
		frames = append(frames, f)
	}
	return frames
}

// Pending returns the number of ops that were claimed since the last Drain.
func (s *Slot) Pending() int { return int(s.State.Op() - s.cursor) }

// Lead lets the programs count acknowledgements for a leader. acked has the last op that each
// member is known to have acknowledged in this view, and last is the last op of the log.
func (s *Slot) Lead(c Config, acked []wire.Op, last wire.Op) {
	s.Retire()
	g := s.LeadState.Generation() + 1
	s.lead[g&1] = c
	s.LeadLast = Pack(g, s.machine.end(&c, last))
	for i, op := range acked {
		s.Cell[i] = Pack(g, c.known(min(op, last)))
	}
	s.ChosenMark = Pack(g, s.quorumOp(&c, g))
	s.LeadState = Pack(g, 0)
}

// Retire stops counting.
func (s *Slot) Retire() {
	s.LeadState |= Fenced
	s.ChosenMark |= Fenced
	for i := range s.Cell {
		s.Cell[i] |= Fenced
	}
}

// Extend sets the last op of the log, before the leader sends it.
func (s *Slot) Extend(last wire.Op) {
	s.LeadLast = Pack(s.LeadLast.Generation(), min(max(s.leading().known(last), s.LeadLast.Op()), s.machine.OpMax))
}

// Acks appends the last op that each member has acknowledged since Lead.
func (s *Slot) Acks(to []wire.Op) []wire.Op {
	g, c := s.LeadState.Generation(), s.leading()
	for i := range c.Members {
		op := s.Cell[i].Op()
		if s.Cell[i].Generation() != g || i == int(c.Self) {
			op = 0
		}
		to = append(to, c.acked(op))
	}
	return to
}

// Chosen returns the highest op that f members have acknowledged since Lead.
func (s *Slot) Chosen() wire.Op {
	if s.ChosenMark.Generation() != s.LeadState.Generation() {
		return 0
	}
	return s.leading().acked(s.ChosenMark.Op())
}

// Acknowledge records an acknowledgement that user space has received in another way.
func (s *Slot) Acknowledge(member wire.ReplicaID, op wire.Op) {
	c := s.leading()
	at := c.known(op)
	if s.LeadState.Fenced() || int(member) >= len(c.Members) || member == c.Self || at > s.LeadLast.Op() {
		return
	}
	if s.Cell[member].Op() < at {
		s.Cell[member] = Pack(s.LeadState.Generation(), at)
	}
}
