package coordinator

import (
	"slices"

	"github.com/anodekv/anode/internal/wire"
)

// A transaction that cannot be withdrawn is given up by a refusal: a participant that has not voted
// logs that it never will. That needs this participant to serve. It is the only way for a Submit,
// and after a last Prepare.

// seekRefusal gives up a transaction whose caller has left.
func (t *transaction) seekRefusal(now wire.Time, c *Coordinator) {
	t.cancelled = true
	for i := range t.participants {
		c.dropRequest(&t.participants[i])
	}
	t.resolveNext(now, c)
	if t.aside {
		t.resolveAll(now, c)
	}
}

// resolveNext asks the participants that have not voted to refuse, one after the other. The first
// refusal aborts the transaction. If all turn out to have voted yes, it is committed.
func (t *transaction) resolveNext(now wire.Time, c *Coordinator) {
	if slices.ContainsFunc(t.participants, func(p participant) bool { return p.request != nil }) {
		return
	}
	for i := range t.participants {
		if p := &t.participants[i]; p.vote == voteNone {
			c.askOutcome(now, p, wire.KindResolve)
			return
		}
	}
}

// resolveAll asks all participants at once that wait for their turn in resolveNext, because the one
// before them may be down.
func (t *transaction) resolveAll(now wire.Time, c *Coordinator) {
	for i := range t.participants {
		if p := &t.participants[i]; p.unasked(now) {
			c.askOutcome(now, p, wire.KindResolve)
		}
	}
}

// unasked reports whether the participant waits for its turn in resolveNext, or is the last one
// and has waited too long for the others.
func (p *participant) unasked(now wire.Time) bool {
	if p == p.transaction.last && p.deferred != nil {
		return p.transaction.isLate(now)
	}
	return p.transaction.cancelled && p.transaction.stage == stageVoting && p.vote == voteNone && p.request == nil
}
