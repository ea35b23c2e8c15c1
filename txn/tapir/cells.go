package tapir

import (
	"slices"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/internal/wire/seal"
	"github.com/anodekv/anode/txn"
)

// Keys hide a transaction in the head of its proposal, which kernel programs and listeners can
// read. Cell is the same for all logins under one master, and Hash belongs to one login. The zero
// Keys are for proposals in plaintext, against which a listener can test guesses of keys and
// values.
type Keys struct{ Cell, Hash wire.Key }

// KeysOf returns the keys of proposals under a ticket. secrets may be nil.
func KeysOf(secrets *seal.Keys, t wire.Ticket) (k Keys) {
	k.Cell, k.Hash = secrets.ProposalKeys(t)
	return k
}

// Head returns what identifies the proposal of a command, and the replies about it.
func (k Keys) Head(id txn.ID, command []byte) wire.ProposalID {
	return wire.ProposalID{Client: uint64(id.Client), Seq: id.Seq, Hash: k.Hash.Hash(command)}
}

// Cells is [Keys.Cells] for a proposal in plaintext.
func Cells(id txn.ID, w *txn.Work) (cells [wire.ProposalCells]wire.Cell, ok bool) {
	return Keys{}.Cells(id, w)
}

// Cells returns the cells of a transaction: one for its ID, and one for each key of its work at one
// shard. It returns false for work that followers do not record: without keys, with ranges, or with
// too many keys or bytes. The client sends the cells along, so that a kernel program need not
// understand the command. Replicas compare them with their own result.
func (k Keys) Cells(id txn.ID, w *txn.Work) (cells [wire.ProposalCells]wire.Cell, ok bool) {
	keys, bytes := len(w.Reads)+len(w.Writes), 0
	if k != (Keys{}) {
		bytes = seal.ClientOverhead
	}
	if len(w.Ranges) > 0 || keys == 0 || keys > 2*len(cells) {
		return cells, false
	}
	distinct := append(make([]wire.Cell, 0, 2*len(cells)+1), wire.CellOfID(uint64(id.Client), id.Seq))
	add := func(key []byte) {
		bytes += len(key)
		if c := wire.Cell(k.Cell.Hash(key)) & wire.CellMask; !slices.Contains(distinct, c) {
			distinct = append(distinct, c)
		}
	}
	for i := range w.Reads {
		add(w.Reads[i].Key)
	}
	for i := range w.Writes {
		add(w.Writes[i].Key)
		bytes += len(w.Writes[i].Value) + len(w.Writes[i].Old)
	}
	for i := range cells {
		cells[i] = distinct[i%len(distinct)]
	}
	return cells, len(distinct) <= len(cells) && bytes <= wire.MaxProposal
}
