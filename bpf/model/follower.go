package model

import (
	"slices"

	"github.com/anodekv/anode/internal/wire"
)

// followed handles an entry as a follower, in the order that bpf/src/follower.h describes: check
// everything, record the time, claim the op, write the record, publish its tag, reply. The reply is
// built before the claim, because afterwards the configuration may have changed.
func (s *Slot) followed(d *datagram) (Reason, []byte) {
	w := s.State
	c := &s.follow[w.Generation()&1]
	if !w.armed() {
		return ReasonFenced, nil
	}
	op := c.offset(d.Op)
	if reason := s.checkAccept(d, w, c); reason == ReasonOpRange && d.isTest() {
		return s.confirm(d, w, c)
	} else if reason != ReasonNone {
		return reason, nil
	}
	if s.paused() {
		return ReasonFenced, nil
	}
	s.AckedAt = max(s.AckedAt, s.machine.Now)
	answer := c.acceptedFrame(s.key, d.View, d.Op)
	s.machine.between()
	reason := ReasonReacked
	if op > w.Op() {
		reason = s.store(d, w, op)
	} else if !s.still(w) {
		reason = ReasonRaced
	}
	if reason == ReasonRaced {
		return reason, nil
	}
	s.machine.behind()
	if reason == ReasonAcked && d.flags&silent != 0 {
		return reason, nil
	}
	return reason, answer
}

// probed answers a read-index probe. An armed slot proves that the replica follows the leader. The
// reply grants no lease.
func (s *Slot) probed(d *datagram) (Reason, []byte) {
	w := s.State
	c := &s.follow[w.Generation()&1]
	if !w.armed() {
		return ReasonFenced, nil
	}
	if reason := c.identity(d, s.key); reason != ReasonNone {
		return reason, nil
	}
	switch {
	case d.Sender != c.Leader:
		return ReasonWrongSender, nil
	case d.length != 0:
		return ReasonLength, nil
	case !verify(c.Key, d):
		return ReasonWrongMAC, nil
	case d.Op != 0:
		return ReasonOpRange, nil
	}
	return s.confirm(d, w, c)
}

// isTest reports whether an Accept tests the replies to GSO batches.
func (d *datagram) isTest() bool { return d.offset > 0 && d.Op == 0 && d.Chosen>>63 != 0 }

// confirm returns a read-index reply for a frame that has passed all checks.
func (s *Slot) confirm(d *datagram, w StateWord, c *Config) (Reason, []byte) {
	reply := c.answerFrame(s.key, c.Key, wire.Header{Kind: wire.KindReadIndexReply, View: d.View, Chosen: d.Chosen}, nil)
	s.machine.between()
	if !s.still(w) {
		return ReasonRaced, nil
	}
	return ReasonReadIndex, reply
}

// paused reports whether user space does not run.
func (s *Slot) paused() bool { return s.Until != 0 && s.machine.Now > s.Until }

// still reports whether the slot is still armed in the generation that was checked.
func (s *Slot) still(checked StateWord) bool {
	return s.State.armed() && s.State.Generation() == checked.Generation()
}

func (s *Slot) checkAccept(d *datagram, w StateWord, c *Config) Reason {
	if reason := c.identity(d, s.key); reason != ReasonNone {
		return reason
	}
	switch {
	case d.Sender != c.Leader:
		return ReasonWrongSender
	case d.length > MaxEntry:
		return ReasonTooLarge
	case d.flags&encrypted != 0 && !c.Decrypts, !verify(c.Key, d):
		return ReasonWrongMAC
	}
	return s.checkOp(c.offset(d.Op), d.length > MaxBody, w)
}

// verify checks the MAC of the frame.
func verify(key wire.Key, d *datagram) bool {
	return key.Verify(slices.Clone(d.frame))
}

func (s *Slot) checkOp(op Offset, large bool, w StateWord) Reason {
	switch {
	case op == 0 || op > s.machine.OpMax:
		return ReasonOpRange
	case op <= w.Op():
		return ReasonNone
	case op > w.Op()+1:
		return ReasonGap
	case s.Released.Generation() != w.Generation() || op > s.Released.Op()+Offset(len(s.Log)):
		return ReasonLogFull
	case large && op > s.Released.Op()+Offset((len(s.Log)-1)>>4+1):
		return ReasonLogFull // its overflow records may be in use
	}
	return ReasonNone
}

// store claims the op and writes its record.
func (s *Slot) store(d *datagram, w StateWord, op Offset) Reason {
	next := Pack(w.Generation(), op)
	if s.State != w {
		return ReasonRaced
	}
	s.State = next
	*s.place(op) = Record{Tag: next, Frame: slices.Clone(d.frame)}
	return ReasonAcked
}

func (s *Slot) place(op Offset) *Record { return &s.Log[int(op)&(len(s.Log)-1)] }

// acceptedFrame returns an Accepted that claims every op up to op. Only user space knows what is
// chosen.
func (c *Config) acceptedFrame(key Key, view wire.View, op wire.Op) []byte {
	return c.answerFrame(key, c.Key, wire.Header{Kind: wire.KindAccepted, View: view, Op: op}, nil)
}

// answerFrame returns a frame from this replica, with a MAC under a key.
func (c *Config) answerFrame(key Key, seal wire.Key, h wire.Header, body []byte) []byte {
	h.Cluster, h.Shard, h.Sender, h.Incarnation = c.Cluster, key.Shard, c.Self, c.Members[c.Self].Incarnation
	b, err := (&wire.Frame{Header: h, Body: body}).Append(nil)
	if err != nil {
		panic(err) // the body is small
	}
	seal.Seal(b)
	return b
}
