//go:build linux

package bpf

import (
	"fmt"

	"github.com/anodekv/anode/internal/wire"
)

// WakeMode selects the acknowledgements that wake user space. The programs update the cells and the
// chosen op in every mode.
type WakeMode uint64

const (
	// WakeOnChosen passes those up that raise the chosen op.
	WakeOnChosen = WakeMode(kernelWakeWAKE_ON_CHOSEN)
	// WakeNever passes none up: user space polls [Slot.Chosen]. Before it sleeps it must set
	// WakeOnChosen and read once more.
	WakeNever = WakeMode(kernelWakeWAKE_NEVER)
	// WakeAlways passes all up.
	WakeAlways = WakeMode(kernelWakeWAKE_ALWAYS)
)

// Lead lets the programs count acknowledgements for a leader. acked has the last op that each
// member is known to have acknowledged in this view, and last is the last op of the log. The leader
// calls Lead in every view, and again when a member has a new incarnation. Earlier counts are void.
// If it returns [ErrConfig] or [ErrExhausted], the programs count nothing.
func (s *Slot) Lead(c Config, acked []wire.Op, last wire.Op) error {
	s.Retire()
	w := loadWord(&s.control.Lead)
	g, base := w.generation()+1, baseOf(c.View)
	end := base.end(last)
	if g > genMax || end > opMax-opMargin {
		return fmt.Errorf("%w: generation %d, op %d of %v", ErrExhausted, g, last, s.key)
	}
	r, err := s.record(&c)
	switch {
	case err != nil:
		return err
	case r.Quorum == 0 || len(acked) != len(c.Members):
		return fmt.Errorf("%w: a leader of %d members with %d acknowledgements", ErrConfig, len(c.Members), len(acked))
	}
	s.configure(configLead, g, &r)
	s.leadBase, s.members, s.self = base, len(c.Members), c.Self
	storeWord(&s.control.LeadLast, pack(g, end))
	storeWord(&s.control.Chosen, pack(g, base.offset(min(wire.QuorumOp(acked, c.Self, last), last))))
	for i, op := range acked {
		storeWord(&s.control.Cells[i], pack(g, base.offset(min(op, last))))
	}
	storeWord(&s.control.Lead, pack(g, 0)) // must be last: from now on the programs act
	return nil
}

// Retire stops counting. The cells keep their final values until the next Lead.
func (s *Slot) Retire() {
	fenceWord(&s.control.Lead)
	fenceWord(&s.control.Chosen)
	for i := range s.control.Cells {
		fenceWord(&s.control.Cells[i])
	}
}

// Extend sets the last op of the log, before the leader sends it. Acknowledgements of later ops are
// not counted.
func (s *Slot) Extend(last wire.Op) {
	w := loadWord(&s.control.LeadLast)
	storeWord(&s.control.LeadLast, pack(w.generation(), min(max(s.leadBase.offset(last), w.op()), opMax)))
}

// Acks appends the last op that each member has acknowledged since Lead, and 0 for the leader
// itself.
func (s *Slot) Acks(to []wire.Op) []wire.Op {
	g := loadWord(&s.control.Lead).generation()
	for i := range s.members {
		w := loadWord(&s.control.Cells[i])
		if w.generation() != g || i == int(s.self) {
			w = 0
		}
		to = append(to, s.leadBase.acked(w.op()))
	}
	return to
}

// Chosen returns the highest op that f members have acknowledged since Lead. While another CPU
// handles an acknowledgement it may be lower than the cells allow; the f-th largest cell is exact.
func (s *Slot) Chosen() wire.Op {
	w := loadWord(&s.control.Chosen)
	if w.generation() != loadWord(&s.control.Lead).generation() {
		return 0
	}
	return s.leadBase.acked(w.op())
}

// Acknowledge records an acknowledgement that user space has received in another way. The programs
// have recorded those that they passed up.
func (s *Slot) Acknowledge(member wire.ReplicaID, op wire.Op) {
	lead, at := loadWord(&s.control.Lead), s.leadBase.offset(op)
	if lead.fenced() || int(member) >= s.members || member == s.self || at > loadWord(&s.control.LeadLast).op() {
		return
	}
	for cell := &s.control.Cells[member]; ; {
		w := loadWord(cell)
		if w.op() >= at || swapWord(cell, w, pack(lead.generation(), at)) {
			return
		}
	}
}

// Wake sets the wake mode.
func (s *Slot) Wake(m WakeMode) { storeWord(&s.control.Wake, stateWord(m)) }
