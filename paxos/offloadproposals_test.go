package paxos

import (
	"bytes"
	"fmt"
	"maps"
	"slices"
	"testing"

	"github.com/anodekv/anode/internal/wire"
)

// offloadedProposals models the part of an offload that records proposals.
type offloadedProposals struct {
	// on: the offload records proposals, and user space does not.
	on    bool
	taken map[wire.Cell]bool
	// slots has those that the core has not got, in frames with the view in which they were
	// recorded.
	slots []wire.Frame
}

func (o *offloadedProposals) arm(a *Arm, willing bool) {
	o.on, o.taken = a.Proposals && willing, map[wire.Cell]bool{}
	for _, c := range a.Taken {
		o.taken[c] = true
	}
}

func (o *offloadedProposals) free(cells []wire.Cell) {
	for _, c := range cells {
		delete(o.taken, c)
	}
}

// take takes the cells of a proposal that the core records.
func (o *offloadedProposals) take(cells []wire.Cell) bool {
	if !o.on {
		return true
	}
	if len(o.slots) > 0 || slices.ContainsFunc(cells, func(c wire.Cell) bool { return o.taken[c] }) {
		return false
	}
	for _, c := range cells {
		o.taken[c] = true
	}
	return true
}

// recordInOffload lets the offload of a follower record a proposal and say so. It passes some on.
func (g *group) recordInOffload(h *host, command string) bool {
	k, p := &h.offload, proposalOf(command)
	if len(command)%4 == 0 || h.journal.lagged != nil || slices.ContainsFunc(p.Cells, func(c wire.Cell) bool { return k.proposals.taken[c] }) {
		return false
	}
	for _, c := range p.Cells {
		k.proposals.taken[c] = true
	}
	k.proposals.slots = append(k.proposals.slots, frame(wire.KindPropose, k.now.View, 0, 0, p.Command))
	g.auditor.noted++
	g.auditor.early.of(command).tally.Noted(h.number(), k.now.View, h.disk.Incarnation)
	g.auditor.decide(command)
	return true
}

// stepProposals passes the proposals of the offload to the core, in memory that is reused.
func (g *group) stepProposals(h *host) {
	slots := h.offload.proposals.slots
	h.offload.proposals.slots = nil
	for _, f := range slots {
		p := proposalOf(string(f.Body))
		p.Command = bytes.Clone(f.Body)
		if g.hasApplied(h, string(f.Body)) {
			h.core.Free(p.Cells)
		} else {
			h.core.RecordAcked(h.clock(g.now), p)
		}
		clear(p.Command)
	}
}

// A vote contains everything that the offload has recorded. So the core must have it before it
// learns that the offload is fenced.
func TestProposalsAreReadBeforeAVote(t *testing.T) {
	g := newGroup(3, 1, DefaultTiming(), DefaultLimits())
	g.startFormed()
	g.passAll(30 * wire.Millisecond)
	h := g.hosts[1]
	h.core.agenda.open()
	h.core.leaveView(1)
	h.core.RecordAcked(g.now, proposalOf("one/a")) // the fence has found it
	h.core.Drained(g.now, 0)
	if got := h.core.proposals.record.Commands(); len(got) != 1 || h.core.status != Changing {
		t.Errorf("%v with %q", h.core.status, got)
	}
	defer func() {
		if recover() == nil {
			t.Error("a proposal was read too late")
		}
	}()
	h.core.RecordAcked(g.now, proposalOf("two/b"))
}

// Before user space claims an op, the journal gets all that the offload has stored, because its
// memory is used again then.
func TestClaimsSaveProposals(t *testing.T) {
	if wrong := claimWithProposals(); wrong != "" {
		t.Error(wrong)
	}
}

func claimWithProposals() string {
	g := newGroup(3, 1, DefaultTiming(), DefaultLimits())
	g.durability = journaled
	g.startFormed()
	g.passAll(30 * wire.Millisecond)
	h := g.hosts[1]
	h.core.RecordAcked(g.now, proposalOf("one/a"))
	var saved []string
	h.core.SetClaim(func(Op, []byte) bool {
		err := h.core.RecordClaimed(func(r *JournalRecords) error {
			for _, p := range r.Proposals {
				saved = append(saved, string(p.Command))
			}
			return nil
		})
		return err == nil
	})
	accept(g, h)
	if len(saved) != 1 || h.core.proposals.unsaved() {
		return fmt.Sprintf("saved %q, and more is to be saved: %v", saved, h.core.proposals.unsaved())
	}
	return ""
}

// accept passes the next entry of the leader to a follower.
func accept(g *group, h *host, commands ...string) {
	var b Batch
	for _, c := range commands {
		b.Commands = append(b.Commands, []byte(c))
	}
	s := h.core.State()
	f := frame(wire.KindAccept, s.LastNormal, s.Last+1, 0, batchBody.Append(nil, &b))
	f.Sender, f.Incarnation = 0, h.core.vector[0]
	h.core.Step(g.now, Message{Frame: f})
}

// A client often uses a key again that its last transaction has used. If the entry of that one has
// arrived, the next one is recorded in the same iteration, and takes over the cell.
func TestAProposalTakesOverCells(t *testing.T) {
	g := newGroup(3, 1, DefaultTiming(), DefaultLimits())
	g.startFormed()
	g.passAll(30 * wire.Millisecond)
	h := g.hosts[1]
	k, first, next := &h.offload.proposals, proposalOf("one/ab"), proposalOf("two/bc")
	k.arm(&Arm{Proposals: true, Taken: first.Cells}, true)
	h.core.RecordAcked(g.now, first)
	if h.core.Record(g.now, next) {
		t.Error("two proposals that conflict are recorded")
	}
	accept(g, h, "one/ab")
	if !h.core.Record(g.now, next) {
		t.Error("the proposal is not recorded, although the log has the one before")
	}
	k.free(h.core.Ready().Freed)
	if got := slices.Sorted(maps.Keys(k.taken)); !slices.Equal(got, slices.Sorted(slices.Values(next.Cells))) {
		t.Errorf("the cells %d are taken, want %d", got, next.Cells)
	}
}

// When the offload is armed again, it receives the cells that are taken. If one of them were freed
// later, it would record two proposals that conflict.
func TestCellsAreFreeOnce(t *testing.T) {
	g := newGroup(3, 1, DefaultTiming(), DefaultLimits())
	g.startFormed()
	g.passAll(30 * wire.Millisecond)
	c := g.hosts[1].core
	p := proposalOf("one/a")
	for _, armed := range []bool{false, true} {
		c.RecordAcked(g.now, p)
		c.Settle(p.ID)
		if armed {
			if a, ok := c.ArmConfig(); !ok || len(a.Taken) > 0 {
				t.Errorf("armed with %+v", a)
			}
		}
		if r := c.Ready(); (len(r.Freed) == 0) != armed {
			t.Errorf("armed again: %v, then %d are free", armed, r.Freed)
		}
	}
}

// Another user has copied the ID of a proposal. Its command is in the log, or has just left the
// record. Neither may cost the proposal, about which the offload has answered.
func TestACopiedIDEndsNoProposal(t *testing.T) {
	if wrong := copiedID(); wrong != "" {
		t.Error(wrong)
	}
}

func copiedID() string {
	g := newGroup(3, 1, DefaultTiming(), DefaultLimits())
	g.durability = journaled
	g.startFormed()
	g.passAll(30 * wire.Millisecond)
	h, copied := g.hosts[1], proposalOf("one/b")
	h.core.RecordAcked(g.now, copied)
	h.core.Settle(copied.ID)
	accept(g, h, "one/b")
	h.core.RecordAcked(g.now, proposalOf("one/a"))
	r := h.core.Ready().Journal
	if last := r.Proposals[len(r.Proposals)-1]; string(last.Command) != "one/a" || len(r.Settled) > 0 {
		return fmt.Sprintf("the journal gets %q, and then removes %v", last.Command, r.Settled)
	}
	return ""
}
