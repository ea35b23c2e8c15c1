package leader

import (
	"github.com/anodekv/anode/internal/txn/move"
	"github.com/anodekv/anode/internal/txn/slots"
	"github.com/anodekv/anode/paxos/wire"
)

// A source holds back transactions for firstHold. If that is too short for its disks and its
// network, it tries again for twice as long, up to longestHold.
const (
	firstHold   = 50 * wire.Millisecond
	longestHold = 32 * firstHold
)

// holdBack keeps transactions in the slots of a move out of the log: at its end, and while they
// write faster than the copy. It only helps the move to end. The Release checks its own conditions.
type holdBack struct {
	slots    slots.Set // nil while nothing is held back
	requests []*request
	// until is when the present hold ends, and next when another one may begin.
	until, next wire.Time
	length      wire.Duration
	// proposed counts the commands of this term before the hold.
	proposed uint64
	// final: the hold is to end with the Release. answered: the target has answered since it began.
	final, answered bool
}

func (h *holdBack) active() bool { return h.slots != nil }

// ending reports whether a Release is near, which any write in the slots would delay.
func (h *holdBack) ending() bool { return h.active() && h.final }

// begin begins a hold unless there is one, or the last one has just failed.
func (h *holdBack) begin(l *Leader, set slots.Set) {
	if !h.active() && l.now >= h.next {
		h.length = max(h.length, firstHold)
		h.slots, h.until, h.proposed, h.answered = set, l.now.Add(h.length), l.unapplied.proposed(), false
	}
}

// add reports whether a request has to wait, and then keeps it.
func (h *holdBack) add(r *request) bool {
	if !h.active() || r.work() == nil || !move.Touches(r.work(), h.slots) {
		return false
	}
	r.waiter, h.requests = nil, append(h.requests, r)
	return true
}

// drained reports whether nothing can write in the slots any more.
func (h *holdBack) drained(l *Leader) bool {
	l.hurry(l.state.Applied()) // a Commit waits for the votes to be on disk
	return l.unapplied.applied >= min(h.proposed, l.unapplied.proposed()) && len(l.state.PreparedIn(h.slots)) == 0
}

// tick ends a hold whose time is over. The pause is random, because two sources can each hold back
// a transaction for which the other one waits.
func (h *holdBack) tick(l *Leader) {
	if !h.active() || l.now < h.until {
		return
	}
	if h.final {
		h.next = l.now.Add(2*h.length + wire.Duration(l.cfg.Rand.Int64N(int64(2*h.length))))
	}
	h.length = min(2*h.length, longestHold)
	h.end(l)
}

// end lets the requests go on.
func (h *holdBack) end(l *Leader) {
	requests := h.requests
	h.slots, h.requests, h.until = nil, nil, 0
	for _, r := range requests {
		if bad := l.checkOwner(r.senders[0], r.command); bad != nil {
			l.inFlight.remove(r)
			l.refuseAll(r, bad)
			continue
		}
		r.firstWaiter.until = l.now.Add(l.lockTimeout(r))
		l.proposeOrWait(r, &r.firstWaiter)
	}
}
