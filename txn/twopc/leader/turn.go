package leader

import (
	"math"
	"slices"

	"github.com/anodekv/anode/internal/txn/turn"
	"github.com/anodekv/anode/paxos/wire"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/twopc/participant"
)

// Turns, see package turn. A request for one waits in the turnQueue. When its turn has come, new
// commands stay away from its keys. It is answered when the earlier ones have written them.

var queued = txn.Refusal{Reason: txn.ReasonQueued}

// readWithPurpose takes a read that is about a turn or about old versions.
func (l *Leader) readWithPurpose(r *read, m *txn.ReadRequest) {
	p := l.turns.find(m.Turn, r.from.Ticket.Credential)
	switch {
	case m.Purpose <= turn.ForMoment:
		l.askForTurn(r, m, p)
	case l.users.forbids(r):
	case m.Purpose == turn.KeepVersions:
		l.keepVersions(m)
	case m.Purpose == turn.Alive && p != nil:
		l.hearOf(p)
	case m.Purpose == turn.End && p != nil:
		l.turns.finish(p)
		l.passTurns()
	}
}

// askForTurn admits a request for a turn. old is the place with the same rank, or nil.
func (l *Leader) askForTurn(r *read, m *txn.ReadRequest, old *place) {
	if old != nil && old.read.nonce == r.nonce { // a copy
		if r.place = old; old.waits {
			old.read.from = r.from // the client may have logged in again
		}
		l.hearOf(old)
		l.admitRead(r, nil, false)
		return
	}
	if m.Turn == 0 || max(len(m.Stable), len(m.Written)) > turn.MaxSpans {
		l.refuseRead(r, participant.Malformed("a turn needs a rank, and has at most %d ranges in each list", turn.MaxSpans))
		return
	}
	r.place = &place{rank: m.Turn, purpose: m.Purpose, Keys: turn.Keys{Stable: turn.Clone(m.Stable), Written: turn.Clone(m.Written)}}
	l.admitRead(r, nil, false)
}

// hearOf records that the client of a place is alive.
func (l *Leader) hearOf(p *place) {
	if p.heard = l.now; p.until != 0 {
		l.turns.grant(p, l.now.Add(l.silence()))
	}
}

// enqueue gives a request its place, in which it replaces an earlier request of its turn. It
// reports whether the request is dealt with. If not, it must be answered.
func (l *Leader) enqueue(r *read) bool {
	q, p := &l.turns, r.place
	old := q.find(p.rank, r.from.Ticket.Credential)
	if old == p {
		if p.waits {
			l.refuseRead(r, &queued)
		}
		return p.waits
	}
	if p.ended || q.isLate(r) || old != nil && int64(r.nonce-old.read.nonce) < 0 {
		return false
	}
	if readable, limited := l.readable(r.from); limited {
		p.Stable, p.Written = p.Stable.Intersect(readable), p.Written.Intersect(readable)
	}
	if old != nil {
		q.remove(old)
	}
	p.read = *r
	added := q.add(l.now, p)
	if added && old != nil && old.until != 0 { // what the run has read so far stays stable
		q.grant(p, l.now.Add(l.silence()))
	}
	l.passTurns()
	if p.waits || !added {
		l.traffic.Waited++
		l.refuseRead(r, &queued)
	}
	return true
}

// readable returns the keys that a user may read, and false if it may read all.
func (l *Leader) readable(from wire.Caller) (keys turn.Spans, limited bool) {
	if from.Ticket.Credential == 0 {
		return nil, false
	}
	user := l.users.user(from.Ticket.Credential)
	for _, prefix := range slices.Concat(user.Read, user.Write) {
		keys = append(keys, turn.Prefix([]byte(prefix)))
	}
	return turn.Join(keys), !user.Admin
}

// passTurns ends the turns whose clients are silent, and begins those that have come. Commands that
// have waited for a turn go before the next one.
func (l *Leader) passTurns() {
	q := &l.turns
	for l.now >= q.due {
		l.endSilentTurns()
		if len(q.freed) > 0 {
			l.released, q.freed = append(l.released, &txn.Work{Ranges: q.freed}), nil
			l.wake()
		}
		q.due = math.MaxInt64
		var next []*place
		for i, p := range q.places {
			if p.waits && l.endsWait(i) {
				p.waits, next = false, append(next, p)
			}
			if p.until != 0 {
				q.due = min(q.due, p.until)
			}
		}
		for _, p := range next {
			if p.until == 0 {
				q.remove(p)
			}
			l.answerOrWait(&p.read, &waiter{read: &p.read, until: l.now.Add(l.cfg.ReadTimeout)})
		}
	}
}

// endsWait grants the place with an index its turn if that has come. It reports whether its request
// is to be answered, which a read is without a reservation after too long a wait.
func (l *Leader) endsWait(i int) bool {
	q := &l.turns
	p := q.places[i]
	switch {
	case p.reserves() && l.now >= p.read.since.Add(maxQueueTime), p.reserves() && !l.reservations.wanted(p):
	case q.blocked(i):
		if p.reserves() {
			q.due = min(q.due, p.read.since.Add(maxQueueTime))
		}
		return false
	case p.reserves():
		q.grant(p, l.now.Add(l.reservations.length()))
	default:
		q.grant(p, l.now.Add(l.silence()))
	}
	return true
}

// endSilentTurns ends the turns whose time is over. Other clients may have died together with a
// silent one, and each would delay the rest. So all silent ones lose their places. A live client
// gets its place back with its next copy.
func (l *Leader) endSilentTurns() {
	q, silent := &l.turns, false
	for _, p := range slices.Backward(q.granted) {
		switch {
		case p.until > l.now:
		case p.reserves():
			l.reservations.forget(p)
			q.finish(p)
		default:
			silent = true
			q.remove(p)
		}
	}
	for i := len(q.places) - 1; silent && i >= 0; i-- {
		if p := q.places[i]; p.until == 0 && !p.reserves() && l.now.Sub(p.heard) >= l.silence() {
			q.remove(p)
		}
	}
}

// answerTurn answers a request for a turn when no earlier transaction can write its keys any more.
// One that is in doubt may keep its locks for long. The turn is then not granted, because it would
// keep the writers of all its other keys waiting, too.
func (l *Leader) answerTurn(r *read, w *waiter) {
	p := r.place
	if p.until != 0 && !p.ended {
		if r.after = l.unapplied.lastWriter(p); r.after != 0 {
			l.waitForLog(r, w)
			return
		}
		switch key, since, locked := l.oldestWriter(p); {
		case !locked, p.purpose == turn.ForCommit && l.now.Sub(since) < l.silence()/2: // it can wait itself
			l.hearOf(p)
		case l.now.Sub(since) < l.silence():
			l.waitForOutcome(l.waiterFor(r, w), key)
			return
		default:
			l.turns.remove(p)
		}
	}
	m := txn.ReadReply{Nonce: r.nonce, Applied: l.state.Applied(), Skips: true, Granted: p.until != 0 && !p.ended}
	if _, limited := l.readable(r.from); limited {
		m.Stable = p.Stable
	}
	l.reply(r.from, wire.KindReadReply, txn.ReadReplyBody.Append(nil, &m))
}

// lastWriter returns the number of commands that must be applied before the keys of a turn are
// stable, or 0.
func (u *unapplied) lastWriter(p *place) uint64 {
	for i := u.proposed(); i > u.applied; i-- {
		if work := u.at(i - 1).work(); work != nil {
			if _, writes := p.Spoils(work); writes {
				return i
			}
		}
	}
	return 0
}

// oldestWriter returns the key of a turn that a prepared transaction has been writing for longest.
func (l *Leader) oldestWriter(p *place) (key []byte, since wire.Time, found bool) {
	for _, spans := range [...]turn.Spans{p.Stable, p.Written} {
		for _, r := range spans {
			for locked, id := range l.state.Writes(r.Start, r.End, false) {
				if at := l.recovery.Holder(id).Since; !found || at < since {
					key, since, found = locked, at, true
				}
			}
		}
	}
	return key, since, found
}

// turnApplied ends the turn of a transaction that has succeeded here.
func (l *Leader) turnApplied(r *request, result *participant.Result) {
	if r.rank() == 0 || result.Status != txn.StatusCommitted && result.Status != txn.StatusYes {
		return
	}
	l.hurry(l.state.Applied()) // the next one probably waits, here or at another shard
	if p := l.turns.find(r.rank(), participant.CredentialOf(r.command)); p != nil {
		l.turns.finish(p)
	}
}

// endForbiddenTurns ends the turns, and refuses the requests, that the present rights forbid.
func (l *Leader) endForbiddenTurns() {
	for _, p := range slices.Backward(l.turns.places) {
		if p.waits && l.refuseForbidden(&p.read) || l.users.forbids(&p.read) {
			l.turns.remove(p)
		}
	}
}
