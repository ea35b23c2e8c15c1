package model

import (
	"encoding/binary"
	"slices"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/internal/wire/seal"
)

// proposalHead is the size of a proposal without a command. In an encrypted one the ticket follows.
const proposalHead = 40

// proposed handles a proposal as a follower, in the order that bpf/src/proposal.h describes.
func (s *Slot) proposed(d *datagram) (Reason, []byte) {
	w := s.Proposals
	c := &s.follow[w.Generation()&1]
	if !w.armed() {
		return ReasonFenced, nil
	}
	if reason := s.checkProposal(d, w, c); reason != ReasonNone {
		return reason, nil
	}
	p, _ := wire.ParseProposal(d.frame[wire.HeaderSize:])
	answer := c.notedFrame(wire.KindNoted, s.key, d, p.ProposalID)
	s.machine.between()
	if s.Proposals != w {
		return ReasonRaced, nil
	}
	s.Proposals++
	for _, cell := range p.Cells {
		s.Taken[cell/64] |= 1 << (cell % 64)
	}
	*s.recorded(s.Proposals.Op()) = Record{Tag: s.Proposals, Frame: slices.Clone(d.frame)}
	s.machine.behind()
	return ReasonRecorded, answer
}

func (s *Slot) checkProposal(d *datagram, w StateWord, c *Config) Reason {
	p, ok := wire.ParseProposal(d.frame[wire.HeaderSize:])
	switch {
	case d.Cluster != c.Cluster:
		return ReasonWrongCluster
	case !c.isOurs(d, s.key):
		return ReasonWrongDestination
	case d.Sender != wire.ClientSender:
		return ReasonWrongSender
	case !ok, d.flags == encrypted && len(p.Command) <= seal.ClientOverhead:
		return ReasonLength
	case d.length > MaxBody:
		return ReasonTooLarge
	case (d.flags == encrypted) != (c.NoteMaster != wire.Key{}), !verify(c.proposalKey(d), d):
		return ReasonWrongMAC
	case d.Op != 0:
		return ReasonOpRange
	case w.Op() == s.machine.OpMax || w.Op() >= s.ProposalsReleased.Op()+Offset(len(s.Recorded)):
		return ReasonLogFull
	case slices.ContainsFunc(p.Cells[:], s.taken):
		return ReasonConflict
	case s.paused():
		return ReasonFenced
	}
	return ReasonNone
}

// ticket returns that of an encrypted proposal.
func (d *datagram) ticket() wire.Ticket {
	b, le := d.frame[wire.HeaderSize+proposalHead:], binary.LittleEndian
	return wire.Ticket{Credential: wire.CredentialID(le.Uint64(b)), Random: le.Uint64(b[8:])}
}

// proposalKey returns the key of a proposal and of its reply.
func (c *Config) proposalKey(d *datagram) wire.Key {
	if d.flags != encrypted {
		return c.ClientKey
	}
	return seal.NoteKey(seal.TicketKey(c.NoteMaster, d.ticket()), c.Bootstrap)
}

// notedFrame returns the reply to a proposal or to a question.
func (c *Config) notedFrame(kind wire.Kind, key Key, d *datagram, id wire.ProposalID) []byte {
	noted := wire.Noted{ProposalID: id, View: c.View, Incarnation: c.Members[c.Self].Incarnation}
	h, body := wire.Header{Kind: kind, View: c.View}, noted.Append(nil)
	if d.flags == encrypted {
		h.Flags = wire.FlagEncrypted
		body = append(body, d.frame[wire.HeaderSize+proposalHead:][:seal.SignedOverhead]...)
	}
	return c.answerFrame(key, c.proposalKey(d), h, body)
}

func (s *Slot) taken(cell wire.Cell) bool { return s.Taken[cell/64]>>(cell%64)&1 != 0 }

func (s *Slot) recorded(number Offset) *Record {
	return &s.Recorded[int(number)&(len(s.Recorded)-1)]
}

// proposal returns the frame of a proposal.
func (s *Slot) proposal(number Offset) wire.Frame {
	r := s.recorded(number)
	f, _, _, err := wire.Parse(r.Frame)
	if err != nil || r.Tag != Pack(s.Proposals.Generation(), number) {
		panic("model: a proposal was answered, and is nowhere")
	}
	return f
}

// armProposals begins a generation of the proposals.
func (s *Slot) armProposals(c *Config, g uint64) {
	s.Taken = [len(s.Taken)]uint64{}
	for _, cell := range c.Taken {
		s.Taken[cell/64] |= 1 << (cell % 64)
	}
	s.drained = 0
	s.Proposals, s.ProposalsReleased, s.Recorded[0].Tag = Pack(g, 0), Pack(g, 0), Pack(g, 0)
	if !c.Proposals {
		s.Proposals |= Fenced
	}
}

// Take takes the cells of a proposal that user space records itself.
func (s *Slot) Take(cells []wire.Cell) bool {
	w := s.Proposals
	full := w.Op() == s.machine.OpMax || w.Op() >= s.ProposalsReleased.Op()+Offset(len(s.Recorded))
	if w.Fenced() || s.drained != w.Op() || full || slices.ContainsFunc(cells, s.taken) {
		return false
	}
	for _, c := range cells {
		s.Taken[c/64] |= 1 << (c % 64)
	}
	s.Proposals++
	s.drained++
	*s.recorded(s.drained) = Record{Tag: s.Proposals}
	return true
}

// Free lets proposals with these cells be recorded again.
func (s *Slot) Free(cells []wire.Cell) {
	for _, cell := range cells {
		s.Taken[cell/64] &^= 1 << (cell % 64)
	}
}
