package multipaxos

import (
	"github.com/anodekv/anode/paxos/ir"
	"github.com/anodekv/anode/paxos/wire"
	"github.com/anodekv/anode/txn/tapir"
)

// SetAdopt has no effect.
//
// Deprecated: Frames are copied.
func (*Engine) SetAdopt(func(body []byte) []byte) {}

// CheckProposal converts a proposal in plaintext that the offload has recorded. It returns false if
// nobody may rely on it.
//
// Deprecated: Use [Saved.AddStored].
func (s *Saved) CheckProposal(p *wire.Proposal) (ir.Proposal, bool) {
	d := s.state.NewDecoder()
	return checkProposal(&d, s.State(), p, 0, tapir.Keys{})
}
