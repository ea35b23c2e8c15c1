package ir

import (
	"bytes"
	"slices"

	"github.com/anodekv/anode/internal/wire"
)

// Limits of a record. A vote contains the whole record.
const (
	MaxProposals = 1024
	MaxBytes     = 256 << 10
)

// ID identifies a transaction: a client and its number.
type ID struct{ Client, Seq uint64 }

// Proposal is a command that a client has sent to all replicas.
type Proposal struct {
	ID      ID
	Command []byte
	// Cells are the hashes of its ID and of its keys. A proposal without cells conflicts with every
	// other one. A replica that restarts no longer knows them.
	Cells []wire.Cell
	// Time is what the follower's wall clock showed when it recorded the proposal, or 0.
	Time int64
}

// Record is the proposal record of one follower: the proposals that it has recorded and that its
// log lacks. The zero Record is empty.
//
// Invariant: no two proposals conflict, except those that [Record.Restore] has added.
type Record struct {
	list  []recorded // in order of arrival
	taken map[wire.Cell]bool
	bytes int
}

type recorded struct {
	Proposal
	due wire.Time // see Overdue
}

// Len returns the number of proposals.
func (r *Record) Len() int { return len(r.list) }

func (r *Record) find(id ID) int {
	return slices.IndexFunc(r.list, func(p recorded) bool { return p.ID == id })
}

// Holds reports whether the record has a proposal with this ID and this command.
func (r *Record) Holds(id ID, command []byte) bool {
	i := r.find(id)
	return i >= 0 && bytes.Equal(r.list[i].Command, command)
}

// Add records a copy of a proposal. It is due at the given time, see [Record.Overdue]. Add returns
// false if the proposal conflicts with a recorded one, or if there is no room. Adding it again has
// no effect. The same ID with another command conflicts, because only one of them can take effect.
func (r *Record) Add(p Proposal, due wire.Time) bool {
	if i := r.find(p.ID); i >= 0 {
		return bytes.Equal(r.list[i].Command, p.Command)
	}
	if len(p.Command) > wire.MaxProposal || len(p.Cells) > wire.ProposalCells || len(r.list) >= MaxProposals || r.bytes+len(p.Command) > MaxBytes {
		return false
	}
	return r.AddAcked(p, due)
}

// AddAcked is like Add, but there is always room. It is for a proposal of which the client already
// knows that this follower has recorded it. It returns false only if the proposal conflicts.
func (r *Record) AddAcked(p Proposal, due wire.Time) bool {
	if r.find(p.ID) >= 0 || r.conflicts(p.Cells) {
		return false
	}
	p.Command, p.Cells = bytes.Clone(p.Command), slices.Clone(p.Cells)
	r.add(recorded{p, due})
	return true
}

// Open reports whether the record has room, and whether the cells of all proposals are known.
func (r *Record) Open() bool {
	return len(r.list) < MaxProposals && r.bytes < MaxBytes && !r.restored()
}

// Cells returns the cells of all proposals.
func (r *Record) Cells() (all []wire.Cell) {
	for i := range r.list {
		all = append(all, r.list[i].Cells...)
	}
	return all
}

// restored reports whether there is a proposal without cells.
func (r *Record) restored() bool {
	return slices.ContainsFunc(r.list, func(p recorded) bool { return len(p.Cells) == 0 })
}

func (r *Record) conflicts(cells []wire.Cell) bool {
	if len(cells) == 0 {
		return len(r.list) > 0
	}
	return r.restored() || slices.ContainsFunc(cells, func(c wire.Cell) bool { return r.taken[c] })
}

func (r *Record) add(p recorded) {
	if r.taken == nil {
		r.taken = map[wire.Cell]bool{}
	}
	r.list = append(r.list, p)
	r.bytes += len(p.Command)
	for _, c := range p.Cells {
		r.taken[c] = true
	}
}

// Restore adds a proposal that this replica had recorded before it restarted. It keeps the command.
// Adding it again has no effect, because it would count twice in a vote.
func (r *Record) Restore(p Proposal, due wire.Time) {
	if r.find(p.ID) < 0 {
		r.add(recorded{p, due})
	}
}

// Settle removes the proposal with an ID, if there is one, and returns its cells. It must be called
// only if the log has its command, or if that can have no effect any more. Another command with the
// ID proves neither, because any user can copy an ID.
func (r *Record) Settle(id ID) (cells []wire.Cell, ok bool) {
	i := r.find(id)
	if i < 0 {
		return nil, false
	}
	p := &r.list[i]
	cells = p.Cells
	r.bytes -= len(p.Command)
	for _, c := range cells {
		delete(r.taken, c)
	}
	r.list = slices.Delete(r.list, i, i+1)
	return cells, true
}

// Overdue returns the proposals that are due, and makes them due again at a later time. The log
// should have had them by now. Their clients may have failed before the leader got them.
func (r *Record) Overdue(now, next wire.Time) (due []Proposal) {
	for i := range r.list {
		if p := &r.list[i]; p.due <= now {
			p.due = next
			due = append(due, p.Proposal)
		}
	}
	return due
}

// Proposals returns all proposals, in order of arrival.
func (r *Record) Proposals() (all []Proposal) {
	for i := range r.list {
		all = append(all, r.list[i].Proposal)
	}
	return all
}

// Last returns the proposal that was recorded last. There must be one.
func (r *Record) Last() Proposal { return r.list[len(r.list)-1].Proposal }

// Commands returns the commands of all proposals, in order of arrival.
func (r *Record) Commands() (all [][]byte) {
	for i := range r.list {
		all = append(all, r.list[i].Command)
	}
	return all
}

// Vote returns the record as a part of a vote.
func (r *Record) Vote() Vote {
	v := Vote{Commands: r.Commands()}
	for i := range r.list {
		v.Times = append(v.Times, r.list[i].Time)
	}
	return v
}
