//go:build linux

package bpf

import (
	"fmt"
	"runtime"
	"slices"
	"time"

	"github.com/anodekv/anode/internal/wire"
)

const (
	// publishWait bounds how long Drain waits for a record that was claimed before a fence. Between
	// claim and tag a program runs a few hundred instructions and cannot be interrupted, unless the
	// hypervisor stops its CPU.
	publishWait = 10 * time.Second
	// releaseEvery is the number of records after which Drain lets the programs use them again.
	releaseEvery = 32
)

// Arm lets the programs store and acknowledge entries for a follower whose log ends at last. The
// slot must be fenced and drained. It returns [ErrConfig] or [ErrExhausted], and then has changed
// nothing.
func (s *Slot) Arm(c Config, last wire.Op) error {
	w := loadWord(&s.control.State)
	if !w.fenced() || s.cursor != w.op() || s.recorded != loadWord(&s.control.Proposals).op() {
		panic(fmt.Sprintf("bpf: %v is armed, but was not fenced and drained before: drained op %d of %d", s.key, s.base.op(s.cursor), s.base.op(w.op())))
	}
	g, base := w.generation()+1, baseOf(c.View)
	end := base.end(last)
	if g > genMax || end > opMax-opMargin {
		return fmt.Errorf("%w: generation %d, op %d of %v", ErrExhausted, g, last, s.key)
	}
	r, err := s.record(&c)
	if err != nil {
		return err
	}
	s.configure(configFollow, g, &r)
	if s.control.Decrypts = 0; c.Decrypts {
		s.control.Decrypts = 1
	}
	s.base, s.cursor = base, end
	storeWord(&s.control.Released, pack(g, end))
	proposals := s.armProposals(&c, g)
	storeWord(&s.control.State, pack(g, end)) // from now on the programs act, so these must be last
	storeWord(&s.control.Proposals, proposals)
	return nil
}

// Fence stops the programs, without a system call, and returns the last op that was claimed. No op
// is claimed and no proposal is recorded afterwards. Fencing twice has no further effect.
func (s *Slot) Fence() wire.Op {
	fenceWord(&s.control.Proposals)
	return s.base.op(fenceWord(&s.control.State).op())
}

// Armed reports whether the slot is armed, and the last op that was claimed.
func (s *Slot) Armed() (last wire.Op, armed bool) {
	w := loadWord(&s.control.State)
	return s.base.op(w.op()), !w.fenced()
}

// Exhausted reports that an armed slot approaches the largest op of its state word. The caller then
// fences and drains it, and does not arm it again in this epoch, because neither the programs nor
// user space could claim an op beyond.
func (s *Slot) Exhausted() bool {
	w := loadWord(&s.control.State)
	return !w.fenced() && w.op() > opMax-opMargin
}

// Claim claims the next op for user space, so that an entry that the programs do not store needs no
// fence. It returns false if op is not the next one, because the programs have claimed it or ops
// before it are missing, or if the slot is fenced. After success the caller must append op before
// it drains again, and Drain skips it.
func (s *Slot) Claim(op wire.Op) bool {
	w := loadWord(&s.control.State)
	next := w.op() + 1
	if w.fenced() || op != s.base.op(next) || next > opMax {
		return false
	}
	if !swapWord(&s.control.State, w, pack(w.generation(), next)) {
		return false
	}
	s.claimed = append(s.claimed, next)
	return true
}

// Drain passes the frames that the programs have stored since the last call to take, and returns
// their number. First come the proposals, and then the entries in the order of their ops. The body
// of a frame is valid until take returns. If an op is claimed and its record not yet written, Drain
// stops there while the slot is armed, and waits for the record after a fence. The records of a
// pinned slot stay until [Slot.Release].
func (s *Slot) Drain(take func(wire.Frame)) (n int) {
	n = s.drainProposals(take)
	w := loadWord(&s.control.State)
	for s.cursor < w.op() {
		op := s.cursor + 1
		if len(s.claimed) > 0 && s.claimed[0] == op {
			s.claimed = slices.Delete(s.claimed, 0, 1)
			s.cursor = op
			continue
		}
		r := &s.entries[int(op)&(len(s.entries)-1)]
		if !s.published(r, pack(w.generation(), op), w.fenced()) {
			break
		}
		f, whole := s.entryOf(r, pack(w.generation(), op))
		if !whole {
			panic(fmt.Sprintf("bpf: op %d of %v was overwritten before it was read", s.base.op(op), s.key))
		}
		if f.Op != s.base.op(op) {
			panic(fmt.Sprintf("bpf: the record of %v has op %d, not %d", s.key, f.Op, s.base.op(op)))
		}
		take(f)
		s.cursor = op
		if n++; n%releaseEvery == 0 && !s.pinned {
			s.release(w)
		}
	}
	if !s.pinned {
		s.release(w)
	}
	return n
}

// Pending returns the number of ops that were claimed since the last Drain. The caller must drain
// before it reaches the size of the log.
func (s *Slot) Pending() int { return int(loadWord(&s.control.State).op() - s.cursor) }

// release lets the programs overwrite the records up to the cursor.
func (s *Slot) release(w stateWord) {
	storeWord(&s.control.Released, pack(w.generation(), s.cursor))
	storeWord(&s.control.ProposalsReleased, pack(w.generation(), s.recorded))
}

// published reports whether the record with the tag has been written. With wait it blocks until it
// has.
func (s *Slot) published(r *kernelRecord, tag stateWord, wait bool) bool {
	if !wait {
		return loadWord(&r.Tag) == tag
	}
	if !awaitRecord(r, tag) {
		panic(fmt.Sprintf("bpf: op %d of %v was claimed and never written", s.base.op(tag.op()), s.key))
	}
	return true
}

// awaitRecord waits until the record with the tag has been written, and returns false if that does
// not happen.
func awaitRecord(r *kernelRecord, tag stateWord) bool {
	var since time.Time
	for tries := 0; loadWord(&r.Tag) != tag; tries++ {
		runtime.Gosched()
		switch {
		case tries == 0:
			since = time.Now()
		case tries%1024 == 0 && time.Since(since) > publishWait:
			return false
		}
	}
	return true
}

// AckUntil lets the programs acknowledge entries and record proposals until a time, on the
// boot-time clock of this process; 0 is no limit.
func (s *Slot) AckUntil(t wire.Time) {
	storeWord(&s.control.Until, stateWord(s.kernel.clock.toHost(t)))
}

// AckedAt returns the time of the last acknowledgement, on the boot-time clock of this process,
// or 0. After a fence it does not change any more.
func (s *Slot) AckedAt() wire.Time {
	return s.kernel.clock.fromHost(wire.Time(loadWord(&s.control.AckedAt)))
}
