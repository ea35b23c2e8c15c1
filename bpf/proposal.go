//go:build linux

package bpf

import (
	"fmt"
	"slices"
	"sync/atomic"

	"github.com/anodekv/anode/internal/wire"
)

// proposalSlots returns how many proposals a slot holds beside a log of that size.
func proposalSlots(logSlots int) int { return (logSlots-1)>>2 + 1 }

// armProposals prepares a generation of the proposals, and returns the state word that begins it.
func (s *Slot) armProposals(c *Config, g armGeneration) stateWord {
	clear(s.cells.Bits[:])
	for _, cell := range c.Taken {
		s.cells.Bits[cell/64] |= 1 << (cell % 64)
	}
	s.control.Keys = c.clientKeys()
	s.recorded = 0
	start := pack(g, 0)
	storeWord(&s.control.ProposalsReleased, start)
	storeWord(&s.proposals[0].Tag, start) // the programs look for the record before the first one
	if !c.Proposals {
		start |= fencedFlag
	}
	return start
}

// Free lets the programs record proposals with these cells again. The caller has the cells from a
// frame that Drain has returned, or from [Config].
func (s *Slot) Free(cells []wire.Cell) {
	for _, c := range cells {
		atomic.AndUint64(&s.cells.Bits[c/64], ^(uint64(1) << (c % 64)))
	}
}

// Take takes the cells of a proposal that user space records itself, in the same steps as the
// programs. It returns false if a cell is taken, if there are proposals that were not drained, or
// if the programs record none.
func (s *Slot) Take(cells []wire.Cell) bool {
	next, ok := s.beginTake(cells)
	if ok {
		s.recordTake(next, cells)
		s.endTake()
	}
	return ok
}

// taking is added to the number of the last proposal while user space claims the next one. The
// programs never get so far ahead of the released ones, and record nothing then. So if the process
// ends in between, the next one can tell that no program has claimed the number.
func (s *Slot) taking() offset { return offset(len(s.proposals)) + 2 }

func (s *Slot) beginTake(cells []wire.Cell) (next stateWord, ok bool) {
	w := loadWord(&s.control.Proposals)
	next = pack(w.generation(), w.op()+1)
	full := next.op()-loadWord(&s.control.ProposalsReleased).op() > offset(len(s.proposals)) || w.op() > opMax-s.taking()
	if w.fenced() || s.recorded != w.op() || full || slices.ContainsFunc(cells, s.isTaken) {
		return 0, false
	}
	return next, swapWord(&s.control.Proposals, w, w+stateWord(s.taking()))
}

func (s *Slot) recordTake(next stateWord, cells []wire.Cell) {
	for _, c := range cells {
		atomic.OrUint64(&s.cells.Bits[c/64], 1<<(c%64))
	}
	r := s.proposal(next.op())
	r.Words.W[0] = 0 // no frame
	storeWord(&r.Tag, next)
	s.recorded = next.op()
}

// endTake leaves the claimed number in the word, and keeps a fence of another process.
func (s *Slot) endTake() { atomic.AddUint64(&s.control.Proposals, 1-uint64(s.taking())) }

func (s *Slot) isTaken(c wire.Cell) bool {
	return atomic.LoadUint64(&s.cells.Bits[c/64])>>(c%64)&1 != 0
}

// drainProposals is the part of Drain for proposals.
func (s *Slot) drainProposals(take func(wire.Frame)) (n int) {
	w := loadWord(&s.control.Proposals)
	for s.recorded < w.op() {
		r := s.proposal(s.recorded + 1)
		if !s.published(r, pack(w.generation(), s.recorded+1), w.fenced()) {
			break
		}
		take(frameOf(r))
		s.recorded++
		n++
	}
	return n
}

func (s *Slot) proposal(number offset) *kernelRecord {
	return &s.proposals[int(number)&(len(s.proposals)-1)]
}

// restProposals passes the proposals of a pinned slot that the programs have recorded, and that
// were not released. The process may have ended while it armed the slot. Then there are none,
// because it had read those before.
func (s *Slot) restProposals(g armGeneration, take func(wire.Frame)) error {
	w, released := loadWord(&s.control.Proposals), loadWord(&s.control.ProposalsReleased)
	if w.generation() != g || released.generation() != g {
		return nil
	}
	last := w.op()
	if last > released.op()+offset(len(s.proposals)) {
		last -= s.taking()
	}
	for n := released.op() + 1; n <= last; n++ {
		r := s.proposal(n)
		if !awaitRecord(r, pack(g, n)) {
			return fmt.Errorf("%w: a proposal is missing", ErrNotPinned)
		}
		if r.Words.W[0] != 0 {
			take(frameOf(r))
		}
	}
	return nil
}
