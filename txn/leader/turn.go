package leader

import (
	"slices"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/leader/concurrency"
	"github.com/anodekv/anode/txn/leader/times"
	"github.com/anodekv/anode/txn/participant"
	"github.com/anodekv/anode/txn/turn"
)

// The messages about turns. Package concurrency has their rules.

var queued = txn.Refusal{Reason: txn.ReasonQueued}

// turnSilence returns after how long the turn of a silent client ends, given that time for its
// transactions. It includes the same allowance for busy machines.
func (cfg *Config) turnSilence(ofTransactions wire.Duration) wire.Duration {
	return ofTransactions + max(0, times.LeastTurnSilence-cfg.RecoverAfter)
}

// readWithPurpose takes a read that is about a turn, a wait or old versions.
func (l *Leader) readWithPurpose(r *read, m *txn.ReadRequest) {
	p := l.order.Turn(m.Turn, r.from.Ticket.Credential)
	switch {
	case m.Purpose <= turn.ForTimestamp:
		l.askForTurn(r, m, p)
	case m.Purpose == turn.Probe:
		r.probe = true
		l.admitRead(r, l.decoder.CheckKeysAt(nil, r.ownership), true)
	case l.users.forbids(r):
	case m.Purpose == turn.KeepVersions:
		l.keepVersions(m)
	case m.Purpose == turn.Awaited:
		l.order.AwaitedElsewhere(r.from, m.Turn)
	case m.Purpose == turn.Alive && p != nil:
		l.order.Heard(l.now, p)
	case m.Purpose == turn.Announce && l.users.mayWrite(r.from, m.Announced):
		l.order.Announce(l.now, p, m.Announced)
	case m.Purpose == turn.End && p != nil:
		l.order.End(p)
	}
	l.wake()
}

// askForTurn admits a request for a turn. old is the one with the same rank, or nil.
func (l *Leader) askForTurn(r *read, m *txn.ReadRequest, old *concurrency.Turn) {
	r.keys = m.Keys
	switch {
	case old != nil && old.Nonce == r.nonce: // a copy
		r.keys = old.Request.(*read).keys
		if r.place = old; old.Queued() {
			r.copyTo(&old.Waiter) // the client may have logged in again
		}
		l.order.Heard(l.now, old)
	case m.Turn == 0 || max(len(m.Stable), len(m.Written)) > turn.MaxSpans:
		l.refuseRead(r, participant.Malformed("a turn needs a rank, and has at most %d ranges in each list", turn.MaxSpans))
		return
	default:
		r.place = &concurrency.Turn{Rank: m.Turn, Purpose: m.Purpose, Eager: m.ForUpdate, Pipelined: len(r.keys) > 0}
		r.place.Name, r.place.Keys = r.name(), turn.Keys{Stable: turn.Clone(m.Stable), Written: turn.Clone(m.Written)}
	}
	l.admitRead(r, l.decoder.CheckKeysAt(r.keys, r.ownership), false)
}

// enqueue lets a request for a turn wait for it. If it returns false, the request must be answered.
func (l *Leader) enqueue(r *read) bool {
	p := r.place
	if p.Queued() {
		l.refuseRead(r, &queued)
		return true
	}
	if p.Granted() || l.order.Outdated(p) {
		return false
	}
	if readable, limited := l.readable(r.from); limited {
		p.Stable, p.Written = p.Stable.Intersect(readable), p.Written.Intersect(readable)
	}
	r.copyTo(&p.Waiter)
	added := l.order.Ask(l.now, p)
	if added && p.Pipelined {
		l.traffic.PipelinedTurns++
	}
	if l.wake(); p.Queued() || !added {
		l.traffic.Waited++
		l.refuseRead(r, &queued)
	}
	return true
}

// reserve is enqueue for a read for update.
func (l *Leader) reserve(r *read) bool {
	p, isNew := l.order.Reservation(r.name(), uint64(max(0, txn.Timestamp(r.began)+l.wallAhead)), r.keys)
	switch r.reservation = p; {
	case p == nil:
		return false
	case p.Queued():
		l.refuseRead(r, &queued)
		return true
	case !isNew:
		return false
	}
	if r.copyTo(&p.Waiter); !l.order.Reserve(l.now, p) {
		return false
	}
	if l.wake(); p.Queued() {
		l.countWait(p.Written[0].Start)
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

// answerTurn answers a request for a turn, or lets it wait for earlier writers.
func (l *Leader) answerTurn(r *read, w *waiter) {
	if e, waits := l.order.Begin(l.now, r.place); waits {
		l.waitRead(r, w, e)
		return
	}
	if len(r.keys) > 0 {
		r.pipelined = r.place
		l.answerKeys(r, w)
		return
	}
	m := txn.ReadReply{Nonce: r.nonce, Applied: l.state.Applied(), Skips: true, Granted: r.place.Granted()}
	if _, limited := l.readable(r.from); limited {
		m.Stable = r.place.Stable
	}
	l.reply(r.from, wire.KindReadReply, txn.ReadReplyBody.Append(nil, &m))
}
