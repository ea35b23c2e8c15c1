package wire

import (
	"encoding/binary"

	"github.com/cespare/xxhash/v2"
	"github.com/dchest/siphash"
)

// The bodies of [KindPropose] and [KindNoted] have a fixed layout, because kernel programs read the
// one and write the other. All numbers are little-endian.

const (
	// ProposalCells is the number of cells in a proposal.
	ProposalCells = 8
	// MaxProposal is the size of the largest command that followers record before the log has it:
	// its frame fits into one Ethernet frame.
	MaxProposal = 1400 - HeaderSize - proposalHead

	proposalHead = proposalIDSize + 2*ProposalCells
	// proposalIDSize is the size of the part that a KindNoted repeats.
	proposalIDSize = 24
	notedSize      = proposalIDSize + 16
)

// Cell is a hash of a key, or of the ID of a transaction. Proposals with a common cell are taken to
// conflict.
type Cell uint16

// CellMask is the largest cell.
const CellMask Cell = 1<<14 - 1

// Hash returns a hash for the head of a proposal, which is never encrypted. Without the key nobody
// can test a guess of the data against it. The zero Key, for proposals in plaintext, gives XXH64.
func (k Key) Hash(data []byte) uint64 {
	if k == (Key{}) {
		return xxhash.Sum64(data)
	}
	return siphash.Hash(k.k0, k.k1, data)
}

// CellOf returns the cell of a key in a proposal in plaintext.
func CellOf(key []byte) Cell { return Cell(xxhash.Sum64(key)) & CellMask }

// CellOfID returns the cell of a transaction. It needs no key, because the head shows the ID.
func CellOfID(client, seq uint64) Cell {
	var b [16]byte
	binary.LittleEndian.PutUint64(b[:], client)
	binary.LittleEndian.PutUint64(b[8:], seq)
	return CellOf(b[:])
}

// ProposalID identifies a proposal: the client and number of the transaction, and a hash of the
// command.
type ProposalID struct{ Client, Seq, Hash uint64 }

// Proposal is the body of a [KindPropose].
type Proposal struct {
	ProposalID
	// Cells are the hashes of the transaction and of its keys. If there are fewer, some are
	// repeated.
	Cells [ProposalCells]Cell
	// Command is the transaction as it would stand in the log.
	Command []byte
}

// Noted is the body of a [KindNoted]: a follower has recorded a proposal, in a view and an
// incarnation. The header cannot say it, because the view may change before the reply leaves.
type Noted struct {
	ProposalID
	View        View
	Incarnation Incarnation
}

func (id *ProposalID) append(dst []byte) []byte {
	le := binary.LittleEndian
	return le.AppendUint64(le.AppendUint64(le.AppendUint64(dst, id.Client), id.Seq), id.Hash)
}

func parseProposalID(b []byte) ProposalID {
	le := binary.LittleEndian
	return ProposalID{le.Uint64(b), le.Uint64(b[8:]), le.Uint64(b[16:])}
}

// Append appends the encoding of the proposal to dst.
func (p *Proposal) Append(dst []byte) []byte {
	dst = p.append(dst)
	for _, c := range p.Cells {
		dst = binary.LittleEndian.AppendUint16(dst, uint16(c))
	}
	return append(dst, p.Command...)
}

// ParseProposal decodes the result of [Proposal.Append]. The command points into b.
func ParseProposal(b []byte) (p Proposal, ok bool) {
	if len(b) <= proposalHead {
		return p, false
	}
	p.ProposalID, p.Command = parseProposalID(b), b[proposalHead:]
	for i := range p.Cells {
		p.Cells[i] = Cell(binary.LittleEndian.Uint16(b[proposalIDSize+2*i:])) & CellMask
	}
	return p, true
}

// Append appends the encoding of n to dst.
func (n *Noted) Append(dst []byte) []byte {
	le := binary.LittleEndian
	return le.AppendUint64(le.AppendUint64(n.append(dst), uint64(n.View)), uint64(n.Incarnation))
}

// ParseNoted decodes the result of [Noted.Append].
func ParseNoted(b []byte) (n Noted, ok bool) {
	if len(b) != notedSize {
		return n, false
	}
	le := binary.LittleEndian
	return Noted{parseProposalID(b), View(le.Uint64(b[proposalIDSize:])), Incarnation(le.Uint64(b[proposalIDSize+8:]))}, true
}
