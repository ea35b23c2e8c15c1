package leader

import (
	"fmt"
	"slices"

	"github.com/anodekv/anode/internal/auth/perm"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/leader/concurrency"
	"github.com/anodekv/anode/txn/participant"
)

// keysQuery asks for the values of the read's keys.
type keysQuery struct{}

// readKeys admits a read of keys. It drops the options that contradict others, because any program
// can send them.
func (l *Leader) readKeys(r *read, m *txn.KeysRequest) {
	r.KeyRead, r.Envelope = m.KeyRead, m.Envelope
	r.Shared = m.Shared && m.Time == 0 && len(m.Keys) <= txn.MaxSharedKeys
	r.ForUpdate = m.ForUpdate && !m.Linearizable && m.Time == 0
	r.ForUpdate = r.ForUpdate && !r.Shared // it may name keys that its user must not reserve
	if m.Pipeline != 0 {
		r.pipelined = l.order.Turn(m.Pipeline, r.from.Ticket.Credential)
	}
	if !m.MayCache() {
		r.Cache = 0
	}
	l.admitRead(r, l.decoder.CheckKeysAt(r.Keys, r.Ownership), m.Linearizable && m.Time == 0)
}

func (keysQuery) denial(r *read, user *perm.Record) (key []byte, why string) {
	for _, key := range r.Keys {
		if !user.MayRead(key) && !(r.Shared && user.Valid()) { // a shared read leaves such a key out
			return key, user.Denial("read %.64q", key)
		}
	}
	return nil, ""
}

func (keysQuery) showsKeys(r *read) bool { return len(r.Keys) > 0 }
func (keysQuery) size(*read) txn.Size    { return txn.Size{} }

func (keysQuery) checkSlots(l *Leader, r *read) *txn.Refusal {
	return l.mover.CheckRead(r.Ownership, r.Time, r.Keys, nil)
}

func (keysQuery) awaits(order *concurrency.Manager, r *read) uint64 {
	return order.Promised(r.Keys, nil)
}

// bytesPerValue is what the position and the encoding add to a value.
const bytesPerValue = 32

// answer answers a read of keys, or lets it wait for the outcome of a prepared transaction.
func (keysQuery) answer(l *Leader, r *read, w *waiter) {
	if r.Shared {
		l.answerShared(r, w)
		return
	}
	if key, locked := l.order.LockedKey(r.Time, r.Keys...); locked {
		l.waitRead(r, w, concurrency.Event{Cause: concurrency.Key, Key: key})
		return
	}
	reply, size := l.pool.getReadReply(), 0
	defer l.pool.putReadReply()
	reply.Nonce, reply.Granted = r.nonce, r.place != nil && r.place.Granted()
	for _, key := range r.Keys {
		var v txn.Value
		if r.Time == 0 {
			present := participant.PresentOf(l.state, key)
			v, reply.Written = present.Value, max(reply.Written, present.Written)
			reply.Applied, reply.Changed = l.state.Applied(), max(reply.Changed, l.shard.LastChange(key, &v))
			r.takeUncommitted(l.order, reply, key, &v)
		} else {
			v = l.state.ValueAt(key, r.Time)
		}
		reply.Values = append(reply.Values, v)
		size += bytesPerValue + len(v.Value)
	}
	if r.Versions {
		size += r.addVersions(l.state, reply)
	}
	if size > txn.MaxReplyBytes {
		l.refuseRead(r, &txn.Refusal{Reason: txn.ReasonTooLarge, Detail: fmt.Sprintf("%d keys hold %d bytes, one answer takes %d: ask for fewer", len(r.Keys), size, txn.MaxReplyBytes)})
		return
	}
	l.sendValues(r, w, reply, size)
}

// addVersions adds the versions of the values to an answer, and returns their size.
func (r *read) addVersions(state *participant.Reader, reply *txn.ReadReply) (size int) {
	const bytesPerVersion = 9
	reply.Versions = make([]int64, len(r.Keys))
	for i, key := range r.Keys {
		if reply.Uncommitted&(1<<i) == 0 {
			reply.Versions[i] = int64(participant.VersionOf(state.Store(), key, r.Time))
		}
	}
	return bytesPerVersion * len(r.Keys)
}

// sendValues sends the answer to a read of keys, or lets the read wait until the answer fits.
func (l *Leader) sendValues(r *read, w *waiter, reply *txn.ReadReply, size int) {
	if !l.admitAnswer(r, w, size) {
		return
	}
	if r.Time == 0 && slices.ContainsFunc(reply.Values, func(v txn.Value) bool { return !v.Found && v.At.Op != 0 }) {
		l.keepLast(0)
	}
	if reply.Uncommitted != 0 || l.shard.NotDurable.Has(reply.Changed) {
		reply.Applied = 0 // so the client must validate the read
	}
	if r.Time == 0 {
		reply.Written, reply.Clock = trueFromTo(l.state, reply.Written)
	}
	reply.Terms = l.fast.terms(r)
	if r.Cache != 0 {
		reply.Cache = l.Cache.offer(r, reply)
	}
	l.traffic.Of(r.kind).addCalls(l.now.Sub(r.since), r.calls(reply))
	l.reply(r.from, wire.KindReadReply, l.replies.appendSized(size, func(to []byte) []byte { return txn.ReadReplyBody.Append(to, reply) }))
}

// trueFromTo returns the timestamps of an answer about the present, whose keys have not changed
// after a time. The horizon can be ahead of the clock, and the clock of a new shard is 0.
func trueFromTo(state *participant.Reader, written txn.Timestamp) (from, to txn.Timestamp) {
	clock := max(state.Clock(), 1)
	return min(written, clock), clock
}
