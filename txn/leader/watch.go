package leader

import (
	"github.com/anodekv/anode/internal/auth/perm"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/leader/concurrency"
	"github.com/anodekv/anode/txn/leader/recovery"
	"github.com/anodekv/anode/txn/leader/watches"
	"github.com/anodekv/anode/txn/participant"
	"github.com/anodekv/anode/txn/topology"
)

// watchReplyBytes is more than a reply without changes and details takes.
const watchReplyBytes = 96

// watchQuery asks for changes.
type watchQuery struct{ *watches.Watch }

func (l *Leader) watch(from wire.Caller, body []byte) {
	w := &watches.Watch{From: from, Since: l.now}
	if err := txn.WatchRequestBody.Decode(body, &w.WatchRequest); err != nil {
		l.refuseWatch(w, participant.Malformed("%v", err))
	} else if l.role != leading {
		l.refuseWatch(w, l.notLeading())
	} else if err := txn.CheckBounds(w.Select.Prefix, nil); err != nil {
		l.refuseWatch(w, participant.RefusalOf(err))
	} else if bad := watches.CheckStamp(l.state, l.wall(), w.Need); bad != nil {
		l.refuseWatch(w, bad)
	} else {
		l.pool.read = asRead(w)
		l.admitRead(&l.pool.read, nil, false)
	}
}

// asRead returns a request for changes as a read.
func asRead(w *watches.Watch) read {
	return read{readID: readID{wire.KindWatch, w.From, w.Nonce}, query: watchQuery{w}, since: w.Since, Envelope: txn.Envelope{Ownership: w.Ownership}}
}

func (q watchQuery) denial(_ *read, user *perm.Record) (key []byte, why string) {
	s := &q.Select
	awaitsStamp := len(s.Prefix) > 0 && s.Prefix[0] == topology.ReservedByte && !s.Reserved // it selects no key
	if !awaitsStamp && !user.MayRead(s.Prefix) {
		return s.Prefix, user.Denial("watch all keys that begin with %.64q", s.Prefix)
	}
	return nil, ""
}

func (q watchQuery) checkSlots(l *Leader, r *read) *txn.Refusal {
	return l.mover.CheckRead(r.Ownership, q.FirstTime(), nil, nil)
}

func (watchQuery) showsKeys(*read) bool                      { return true }
func (watchQuery) awaits(*concurrency.Manager, *read) uint64 { return 0 }
func (q watchQuery) size(*read) txn.Size                     { return txn.Size{Entries: 1, KeyBytes: len(q.Select.Prefix)} }
func (q watchQuery) answer(l *Leader, _ *read, _ *waiter)    { l.admitWatch(q.Watch) }

// admitWatch answers a request that its user may make, or keeps it. If it waits for a lock, a copy
// learns that, as the copy of a read does. If it needs a time beyond a lock that an outage keeps,
// it learns that at once.
func (l *Leader) admitWatch(w *watches.Watch) {
	switch {
	case l.watches.Waits(w):
		if key := l.watches.Resolve(w).Locked; key != nil {
			l.refuseWatch(w, l.recovery.ExplainLock(l.now, key))
		}
	case !l.watches.Admit(w), l.answerWatch(w):
	case !l.watches.Keep(l.now, w, l.memory.bytes):
		l.refuseWatch(w, &txn.Refusal{Reason: txn.ReasonOverloaded, Detail: "too many watches wait"})
	case w.Need != 0:
		if key := l.watches.Resolve(w).Locked; key != nil {
			if why := whyStranded(l.recovery, l.now, key); why != nil {
				l.refuseWatch(w, why)
			}
		}
	}
}

// answerWatch answers or refuses a request. It returns false if the request waits.
func (l *Leader) answerWatch(w *watches.Watch) bool {
	if r := asRead(w); l.refuseForbidden(&r) || l.refuseMisdirected(&r) {
		return true
	}
	if r := asRead(w); l.gate.refuse(&r) {
		return true
	}
	if w.Answer != 0 && !l.answers.fits(w.From.Addr, w.Answer) {
		if w.Late(l.now) {
			l.refuseWatch(w, &txn.Refusal{Reason: txn.ReasonWaited, Detail: "earlier answers to this client are not delivered yet"})
		}
		return w.Late(l.now)
	}
	reply, send, bad := l.watches.Read(l.now, l.wall(), w)
	if bad != nil {
		l.refuseWatch(w, bad)
		return true
	}
	if !send {
		return false
	}
	if key := stallOf(l.recovery, l.now, w, l.watches.Resolve(w)); key != nil {
		reply.Stall = *l.recovery.ExplainLock(l.now, key)
		l.reportAwaited(key)
	}
	return l.sendChanges(w, reply)
}

// stallOf returns the key whose lock stalls a watch, or nil. That is a lock that an outage keeps,
// or one that has held back the whole request. The watch then counts as waiting for it, so that the
// client of its transaction withdraws that if it can.
func stallOf(r *recovery.Recovery, now wire.Time, w *watches.Watch, resolved participant.Resolution) []byte {
	heldBack := w.Late(now) && (resolved.Time < w.Need || resolved.Time <= w.After.Time)
	if resolved.Locked == nil || !heldBack && whyStranded(r, now, resolved.Locked) == nil {
		return nil
	}
	return resolved.Locked
}

// sendChanges sends a reply, or returns false if there is no room for it.
func (l *Leader) sendChanges(w *watches.Watch, reply txn.WatchReply) bool {
	size := watchReplyBytes + len(reply.Stall.Detail)
	for i := range reply.Changes {
		size += reply.Changes[i].Size()
	}
	if !l.answers.fits(w.From.Addr, size) {
		w.Answer = size
		return false
	}
	l.answers.bytes += size
	reply.Nonce, reply.Generation = w.Nonce, l.state.Generation()
	l.traffic.countAnswer(wire.KindWatch, 0) // the time without changes is no latency
	l.reply(w.From, wire.KindWatchReply, l.replies.appendSized(size, func(to []byte) []byte { return txn.WatchReplyBody.Append(to, &reply) }))
	return true
}

func (l *Leader) refuseWatch(w *watches.Watch, why *txn.Refusal) {
	r := asRead(w)
	l.refuseRead(&r, why)
}
