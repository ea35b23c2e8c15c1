package leader

import (
	"github.com/anodekv/anode/internal/auth/perm"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/leader/concurrency"
	"github.com/anodekv/anode/txn/participant"
)

// validation asks whether the reads of a transaction are still valid.
type validation struct{ txn.ValidateRequest }

func (l *Leader) validate(from wire.Caller, body []byte) {
	if l.refuseUnreadValidation(from, body) {
		return
	}
	q := new(validation)
	err := txn.ValidateRequestBody.Decode(body, &q.ValidateRequest)
	r := l.newRead(readID{wire.KindValidate, from, q.Nonce}, q)
	if err != nil {
		l.refuseRead(r, participant.Malformed("%v", err))
		return
	}
	r.Envelope = txn.Envelope{Ownership: q.Ownership, Restore: q.Restore, Asks: q.Asks}
	bad := l.decoder.CheckWorkAt(&q.Work, q.Ownership)
	if bad == nil && q.Work.NeedsLog() {
		bad = participant.Malformed("a validation cannot write, or require a version: submit the transaction")
	}
	l.admitRead(r, bad, true)
}

func (q *validation) denial(_ *read, user *perm.Record) (key []byte, why string) {
	for i := range q.Work.Reads {
		if key := q.Work.Reads[i].Key; !user.MayRead(key) {
			return key, user.Denial("read %.64q", key)
		}
	}
	for _, x := range q.Work.Ranges {
		if !user.MayReadRange(x.Start, x.End) {
			return x.Start, user.RangeDenial(x.Start, x.End)
		}
	}
	return nil, ""
}

func (*validation) showsKeys(*read) bool { return true }

func (q *validation) checkSlots(l *Leader, r *read) *txn.Refusal {
	return l.mover.CheckRead(r.Ownership, 0, nil, &q.Work)
}

func (q *validation) awaits(order *concurrency.Manager, _ *read) uint64 {
	return order.Promised(nil, &q.Work)
}

func (q *validation) size(*read) (size txn.Size) {
	size.Add(&q.Work)
	return size
}

func (q *validation) answer(l *Leader, r *read, w *waiter) {
	ok, key := l.state.Valid(&q.Work)
	if ok && q.After > l.state.Clock() && q.After < l.state.Reach(l.wall()) {
		l.advance.hurry(l.now, q.After)
		l.waitRead(r, w, concurrency.Event{Cause: concurrency.Clock, Value: uint64(q.After)})
		return
	}
	var clock txn.Timestamp
	switch {
	case q.Until:
		ok, key, clock = true, nil, participant.TrueUntil(l.state, &q.Work)
	case q.Interim:
		clock = l.state.Clock()
	}
	if !q.Interim || !ok {
		l.order.Validated(&q.Work, ok)
	}
	l.traffic.countAnswer(r.kind, l.now.Sub(r.since))
	if !ok {
		if _, locked := l.state.Writer(key); locked {
			l.recovery.Contended(l.now)
		}
		l.countConflict(key)
	}
	body := txn.ValidateReplyBody.Append(nil, &txn.ValidateReply{Nonce: r.nonce, Valid: ok, Key: key, Terms: l.fast.terms(r), Clock: clock})
	if !ok || !l.shard.TouchesNotDurable(&q.Work) {
		l.reply(r.from, wire.KindValidateReply, body)
		return
	}
	l.replyFromDisk(r.from, wire.KindValidateReply, func(to []byte) []byte { return append(to, body...) })
	l.held.hurry(l.state.Applied())
	if l.held.areLate(l.now) {
		l.refuseRead(r, &waitsForDisks)
	}
}
