package journal

import (
	"encoding/binary"
	"errors"

	"github.com/anodekv/anode/paxos"
	"github.com/anodekv/anode/paxos/ir"
)

// A record is its kind, the length of the rest in four bytes, and the rest. All numbers are little
// endian.
const (
	// entryRecord extends the log: its op, the last chosen op, the body.
	entryRecord = iota + 1
	// stagedRecord is the same, but the entry counts only when an enterRecord follows.
	stagedRecord
	// enterRecord: view, from, the last chosen op, the number of staged entries that belong
	// to it, and the beginning. Earlier staged entries count for nothing.
	enterRecord
	// incompleteRecord: this replica may have acknowledged entries that are not in the stream. So
	// its state is incomplete until it enters a view again. A byte follows if more than the end of
	// the stream is missing.
	incompleteRecord
	// proposalRecord: the ID of a recorded proposal, and its command. An enterRecord of another
	// view removes all.
	proposalRecord
	// settledRecord: the ID of a proposal that is not recorded any more.
	settledRecord
	// continuedRecord has more of the body of the last staged entry, which is larger than the ring.
	continuedRecord
	// datedRecord is a proposalRecord with the time of the proposal between its ID and its command.
	datedRecord
)

const (
	recordHead = 1 + 4
	entryHead  = recordHead + 8 + 8
	enterSize  = recordHead + 4*8 + 1
	idSize     = 2 * 8
	timeSize   = 8
)

var (
	le           = binary.LittleEndian
	errBadRecord = errors.New("a record of the journal makes no sense")
)

// size returns the length of the records in the stream.
func size(r *paxos.JournalRecords) int {
	n := 0
	if r.Enter != nil {
		n = enterSize
	}
	for i := range r.Entries {
		n += entryHead + len(r.Entries[i].Body)
	}
	return n + proposalsSize(r)
}

func proposalsSize(r *paxos.JournalRecords) int {
	n := (len(r.Proposals) + len(r.Settled)) * (recordHead + idSize)
	for i := range r.Proposals {
		n += len(r.Proposals[i].Command)
		if r.Proposals[i].Time != 0 {
			n += timeSize
		}
	}
	return n
}

// put copies the records into the ring, behind the window, and returns the position after them.
func (r *ring) put(at uint64, records *paxos.JournalRecords) uint64 {
	kind := byte(entryRecord)
	if records.Enter != nil {
		kind = stagedRecord
	}
	for i := range records.Entries {
		at = r.putEntry(at, kind, &records.Entries[i], records.Chosen)
	}
	if records.Enter != nil {
		at = r.putEnter(at, records.Enter, len(records.Entries), records.Chosen)
	}
	return r.putProposals(at, records)
}

func (r *ring) putProposals(at uint64, records *paxos.JournalRecords) uint64 {
	for i := range records.Proposals {
		at = r.putProposal(at, proposalRecord, &records.Proposals[i])
	}
	for _, id := range records.Settled {
		at = r.putProposal(at, settledRecord, &ir.Proposal{ID: id})
	}
	return at
}

// appendProposalHead appends the beginning of a record about a proposal, which the command follows.
func appendProposalHead(dst []byte, kind byte, p *ir.Proposal) []byte {
	size := idSize + len(p.Command)
	if p.Time != 0 {
		kind, size = datedRecord, size+timeSize
	}
	dst = le.AppendUint32(append(dst, kind), uint32(size))
	dst = le.AppendUint64(le.AppendUint64(dst, p.ID.Client), p.ID.Seq)
	if p.Time != 0 {
		dst = le.AppendUint64(dst, uint64(p.Time))
	}
	return dst
}

func (r *ring) putProposal(at uint64, kind byte, p *ir.Proposal) uint64 {
	var room [recordHead + idSize + timeSize]byte
	head := appendProposalHead(room[:0], kind, p)
	r.write(at, head)
	r.write(at+uint64(len(head)), p.Command)
	return at + uint64(len(head)+len(p.Command))
}

// parseProposal returns the proposal of a record. Its command is a part of b.
func parseProposal(kind byte, b []byte) (p ir.Proposal, err error) {
	if len(b) < idSize || kind == datedRecord && len(b) < idSize+timeSize {
		return p, errBadRecord
	}
	p = ir.Proposal{ID: ir.ID{Client: le.Uint64(b), Seq: le.Uint64(b[8:])}, Command: b[idSize:]}
	if kind == datedRecord {
		p.Time, p.Command = int64(le.Uint64(p.Command)), p.Command[timeSize:]
	}
	return p, nil
}

// headOf returns the beginning of an entry's record, which the body follows.
func headOf(kind byte, e *paxos.Entry, chosen paxos.Op) (b [entryHead]byte) {
	b[0] = kind
	le.PutUint32(b[1:], uint32(entryHead-recordHead+len(e.Body)))
	le.PutUint64(b[5:], uint64(e.Op))
	le.PutUint64(b[13:], uint64(chosen))
	return b
}

func (r *ring) putEntry(at uint64, kind byte, e *paxos.Entry, chosen paxos.Op) uint64 {
	b := headOf(kind, e, chosen)
	r.write(at, b[:])
	r.write(at+entryHead, e.Body)
	return at + entryHead + uint64(len(e.Body))
}

func (r *ring) putContinued(at uint64, part []byte) uint64 {
	b := [recordHead]byte{continuedRecord}
	le.PutUint32(b[1:], uint32(len(part)))
	r.write(at, b[:])
	r.write(at+recordHead, part)
	return at + recordHead + uint64(len(part))
}

func (r *ring) putEnter(at uint64, e *paxos.Enter, staged int, chosen paxos.Op) uint64 {
	var b [enterSize]byte
	b[0] = enterRecord
	le.PutUint32(b[1:], enterSize-recordHead)
	for i, n := range [...]uint64{uint64(e.View), uint64(e.From), uint64(chosen), uint64(staged)} {
		le.PutUint64(b[recordHead+8*i:], n)
	}
	b[enterSize-1] = byte(e.Begins)
	r.write(at, b[:])
	return at + enterSize
}

// parseEntry returns the entry of a record, whose body is a part of b, and the last chosen op.
func parseEntry(b []byte) (e paxos.Entry, chosen paxos.Op, err error) {
	if len(b) < entryHead-recordHead {
		return e, 0, errBadRecord
	}
	return paxos.Entry{Op: paxos.Op(le.Uint64(b)), Body: b[16:]}, paxos.Op(le.Uint64(b[8:])), nil
}

func parseEnter(b []byte) (e paxos.Enter, chosen paxos.Op, staged uint64, err error) {
	if len(b) != enterSize-recordHead || b[32] > byte(paxos.Pending) {
		return e, 0, 0, errBadRecord
	}
	e = paxos.Enter{View: paxos.View(le.Uint64(b)), From: paxos.Op(le.Uint64(b[8:])), Begins: paxos.Beginning(b[32])}
	return e, paxos.Op(le.Uint64(b[16:])), le.Uint64(b[24:]), nil
}
