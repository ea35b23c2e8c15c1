package leader

import (
	"slices"

	"github.com/anodekv/anode/paxos/wire"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/twopc"
	"github.com/anodekv/anode/txn/twopc/participant"
)

// A transaction that would spoil the turn of an older one is refused, and its client asks for a
// turn itself. It cannot wait here for long. A Prepare may hold locks at other shards that the
// older one needs. And each open transaction holds back the low-water mark of its client, and with
// it in the end all writes of that client.

// rank returns the rank of the transaction's turn, or 0.
func (r *request) rank() uint64 {
	switch c := r.command.(type) {
	case *participant.Submit:
		return c.Message.Turn
	case *participant.Prepare:
		return c.Message.Turn
	}
	return 0
}

// yields reports whether a transaction waits for the turn of another one, or is refused for it.
func (l *Leader) yields(r *request, w *waiter) bool {
	p, key := l.turns.barrier(r)
	if p == nil || l.willBeDenied(r) || !l.canSucceed(w, r.work()) {
		return false
	}
	_, outdated := p.Outdates(r.work())
	if w.until = min(w.until, r.since.Add(l.prepareWait())); r.kind == wire.KindSubmit && !outdated && l.now < w.until {
		l.waitForLock(r, w, key)
		return true
	}
	r.barredAt, r.blocked = key, !outdated
	l.countConflict(key)
	l.logRefusal(r.command)
	l.propose(r)
	return true
}

// proposeLate proposes a transaction whose wait is over. It fails if its keys are still locked.
func (l *Leader) proposeLate(r *request, w *waiter) {
	if l.yields(r, w) {
		return
	}
	reads := &txn.Work{Reads: r.work().Reads, Ranges: r.work().Ranges}
	_, outdated := l.blocker(r.id(), reads)
	r.blocked = !outdated && l.canSucceed(w, reads)
	l.propose(r)
}

// logRefusal makes the log refuse a transaction that is proposed next.
func (l *Leader) logRefusal(c participant.Command) {
	m := twopc.Resolve{ID: c.ID(), Credential: participant.CredentialOf(c)}
	switch c := c.(type) {
	case *participant.Submit:
		m.Session = c.Message.Session
	case *participant.Prepare:
		own := slices.IndexFunc(c.Message.Members, func(m twopc.Member) bool { return m.Group == l.state.Group() })
		m.Session = c.Message.Members[own].Session
	}
	if m.Session != 0 { // otherwise it would be the question of another client
		l.proposeOwn(wire.KindResolve, twopc.ResolveBody.Append(nil, &m))
	}
}

// explain adds to the answer for a failed transaction what only the leader knows.
func (r *request) explain(m *txn.TxnReply) {
	if m.Status == txn.StatusRefused {
		m.Key = r.barredAt
	}
	m.Blocked = r.blocked && (m.Status == txn.StatusRefused || m.Status == txn.StatusNo && m.Failure == 0)
}
