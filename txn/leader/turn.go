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

// takeNotice takes a message that gets no answer.
func (l *Leader) takeNotice(from wire.Caller, notice txn.ReadMessage) {
	user := from.Ticket.Credential
	switch m := notice.(type) {
	case txn.KeepVersions:
		l.keepVersions(m)
	case txn.Awaited:
		l.order.AwaitedElsewhere(from, m.Seq)
	case txn.TurnAlive:
		if p := l.order.Turn(m.Rank, user); p != nil {
			l.order.Heard(l.now, p)
		}
	case txn.Announcement:
		if l.users.mayWrite(from, m.Writes) {
			l.order.Announce(l.now, l.order.Turn(m.Rank, user), m.Writes)
		}
	case txn.TurnEnd:
		if p := l.order.Turn(m.Rank, user); p != nil {
			l.order.End(p)
		}
	}
}

// turnQuery asks for the turn in the read's place. A pipelined turn then reads the read's keys.
type turnQuery struct{ keysQuery }

func (r *read) asksForTurn() bool { return r.query == turnQuery{} }

func (turnQuery) size(r *read) (size txn.Size) {
	size.Add(&txn.Work{Ranges: r.place.Stable})
	size.Add(&txn.Work{Ranges: r.place.Written})
	return size
}

// askForTurn admits a request for a turn.
func (l *Leader) askForTurn(r *read, m *txn.TurnRequest) {
	r.query, r.Keys, r.Envelope = turnQuery{}, m.Reads, txn.Envelope{Ownership: m.Ownership, Restore: m.Restore}
	switch old := l.order.Turn(m.Rank, r.from.Ticket.Credential); {
	case old != nil && old.Nonce == r.nonce: // a copy
		r.Keys, r.place = old.Request.(*read).Keys, old
		if old.Queued() {
			r.copyTo(&old.Waiter) // the client may have logged in again
		}
		l.order.Heard(l.now, old)
	case m.Rank == 0 || max(len(m.Stable), len(m.Written)) > turn.MaxSpans:
		l.refuseRead(r, participant.Malformed("a turn needs a rank, and has at most %d ranges in each list", turn.MaxSpans))
		return
	default:
		r.place = &concurrency.Turn{Rank: m.Rank, Purpose: m.Purpose, Eager: m.Eager, Pipelined: len(m.Reads) > 0}
		r.place.Name, r.place.Keys = r.name(), turn.Keys{Stable: turn.Clone(m.Stable), Written: turn.Clone(m.Written)}
	}
	l.admitRead(r, l.decoder.CheckKeysAt(r.Keys, r.Ownership), false)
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
	began := r.since.Add(-min(max(r.Age, 0), times.MaxAge))
	p, isNew := l.order.Reservation(r.name(), uint64(max(0, txn.Timestamp(began)+l.wallAhead)), r.Keys)
	r.place = p
	switch {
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

// answer answers a request for a turn, or lets it wait for earlier writers.
func (q turnQuery) answer(l *Leader, r *read, w *waiter) {
	if e, waits := l.order.Begin(l.now, r.place); waits {
		l.waitRead(r, w, e)
		return
	}
	if len(r.Keys) > 0 {
		r.pipelined = r.place
		q.keysQuery.answer(l, r, w)
		return
	}
	m := txn.ReadReply{Nonce: r.nonce, Applied: l.state.Applied(), Granted: r.place.Granted()}
	if _, limited := l.readable(r.from); limited {
		m.Stable = r.place.Stable
	}
	l.reply(r.from, wire.KindReadReply, txn.ReadReplyBody.Append(nil, &m))
}
