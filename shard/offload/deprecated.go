package offload

import (
	"bytes"

	"github.com/anodekv/anode/internal/paxos/seal"
	"github.com/anodekv/anode/paxos"
	"github.com/anodekv/anode/paxos/ir"
	"github.com/anodekv/anode/paxos/wire"
)

// ReadPinned is [ReadStored] for frames in plaintext. Proposals count only if check returns true.
//
// Deprecated: Use [ReadStored].
func ReadPinned(dir string, number uint64, view wire.View, last wire.Op, check func(*wire.Proposal) (ir.Proposal, bool)) (*paxos.JournalRecords, error) {
	return ReadStored(dir, number, view, last, func(r *paxos.JournalRecords, f wire.Frame) error {
		p, _ := wire.ParseProposal(bytes.Clone(f.Body))
		if f.Flags&wire.FlagEncrypted != 0 {
			return seal.ErrKey
		} else if f.Kind != wire.KindPropose {
			r.Entries, r.Chosen = append(r.Entries, paxos.Entry{Op: f.Op, Body: bytes.Clone(f.Body)}), f.Chosen
		} else if proposal, ok := check(&p); ok {
			r.Proposals = append(r.Proposals, proposal)
		}
		return nil
	})
}
