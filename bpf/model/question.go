package model

import (
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/internal/wire/seal"
)

// asked tells a client which view the replica follows, as bpf/src/question.h does.
func (s *Slot) asked(d *datagram) (Reason, []byte) {
	w, length := s.State, uint32(proposalHead)
	c := &s.follow[w.Generation()&1]
	if d.flags == encrypted {
		length += seal.SignedOverhead
	}
	switch {
	case !w.armed():
		return ReasonFenced, nil
	case d.Cluster != c.Cluster:
		return ReasonWrongCluster, nil
	case !c.isOurs(d, s.key):
		return ReasonWrongDestination, nil
	case d.Sender != wire.ClientSender:
		return ReasonWrongSender, nil
	case d.length != length:
		return ReasonLength, nil
	case (d.flags == encrypted) != (c.NoteMaster != wire.Key{}), !verify(c.proposalKey(d), d):
		return ReasonWrongMAC, nil
	case d.Op != 0:
		return ReasonOpRange, nil
	}
	q, _ := wire.ParseNoted(d.frame[wire.HeaderSize:][:proposalHead])
	answer := c.notedFrame(wire.KindConfirmed, s.key, d, q.ProposalID)
	s.machine.between()
	if !s.still(w) {
		return ReasonRaced, nil
	}
	return ReasonReadIndex, answer
}
