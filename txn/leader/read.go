package leader

import (
	"github.com/anodekv/anode/internal/auth/perm"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/leader/concurrency"
	"github.com/anodekv/anode/txn/leader/times"
	"github.com/anodekv/anode/txn/participant"
)

// read is a request that is answered from the applied state and not logged. This file has the steps
// that all reads share. Their queries have the rest.
type read struct {
	readID
	query query
	// KeyRead has the keys that the answer reads, if any. A scan sets only the options of its time.
	txn.KeyRead
	txn.Envelope

	since wire.Time // when it arrived
	after uint64    // the number of a command that must be applied first, or 0
	// fast means that the leader leaves the confirmation of its leadership to the client.
	fast bool
	// place is the turn or the reservation for which the read asks, or nil.
	place *concurrency.Turn
	// pipelined is the turn whose uncommitted values the read accepts, or nil.
	pipelined *concurrency.Turn
}

// query is what a read asks for: keys, a turn, a probe, a scan, a validation, changes, or user
// records. Each is one type, beside the function that decodes it.
type query interface {
	// denial returns why a user may not make the read, or "", and the key that it may not read.
	denial(r *read, user *perm.Record) (key []byte, why string)
	// showsKeys reports whether the answer says anything about keys.
	showsKeys(r *read) bool
	// checkSlots returns a refusal if the read needs slots that the shard does not have, or nil.
	checkSlots(l *Leader, r *read) *txn.Refusal
	// awaits returns the number of a command that must be applied before the answer, or 0.
	awaits(order *concurrency.Manager, r *read) uint64
	// size returns what the query holds while it waits, besides the keys of the read.
	size(r *read) txn.Size
	// answer answers the read, or lets it wait. w is its waiter if it has waited before.
	answer(l *Leader, r *read, w *waiter)
}

// readID is equal for the copies of one read.
type readID struct {
	kind  wire.Kind
	from  wire.Caller
	nonce uint64
}

func (id readID) name() concurrency.Name {
	return concurrency.Name{Kind: id.kind, From: id.from, Nonce: id.nonce}
}

// copyTo gives a waiter a copy of the read.
func (r *read) copyTo(w *waiter) {
	own := *r
	own.Keys = cloneKeys(r.Keys)
	w.Name, w.Request, w.Bytes = r.name(), &own, r.size()
}

// size returns about how much memory the read takes while it waits.
func (r *read) size() int {
	size := r.query.size(r)
	for _, key := range r.Keys {
		size.Entries++
		size.KeyBytes += len(key)
	}
	return size.Memory()
}

// newRead returns a read that has just arrived. It is valid until the next one arrives, as are the
// bytes of the request. If the read has to wait, it is copied.
func (l *Leader) newRead(id readID, q query) *read {
	l.pool.read = read{readID: id, query: q, since: l.now}
	return &l.pool.read
}

// read takes a message of the kind [wire.KindRead].
func (l *Leader) read(from wire.Caller, body []byte) {
	message, nonce, err := l.pool.readDecoder.Decode(body)
	r := l.newRead(readID{wire.KindRead, from, nonce}, keysQuery{})
	if err != nil {
		l.refuseRead(r, participant.Malformed("%v", err))
		return
	}
	switch m := message.(type) {
	case *txn.KeysRequest:
		l.readKeys(r, m)
		return
	case *txn.TurnRequest:
		l.askForTurn(r, m)
	case txn.Probe:
		r.query, r.Ownership = probeQuery{}, m.Ownership
		l.admitRead(r, l.decoder.CheckKeysAt(nil, r.Ownership), true)
	default:
		if !l.users.forbids(r) { // a notice needs a user who may read
			l.takeNotice(from, message)
		}
	}
	l.wake()
}

// admitRead answers a read, or lets it wait for a read-index round if confirm is set. bad is what
// is wrong with the request. Only a leader can tell, for example whether a key belongs to the
// shard.
func (l *Leader) admitRead(r *read, bad *txn.Refusal, confirm bool) {
	l.meter.countRead(l.now, r)
	if r.Time == 0 { // a read of the past waits for the clock instead
		r.after = r.query.awaits(l.order, r)
	}
	switch {
	case l.role != leading:
		l.refuseRead(r, l.notLeading())
	case bad != nil:
		l.refuseRead(r, bad)
	case l.order.Waiter(r.name()) != nil: // a copy of a read that waits
		if why := whyWaiting(l.recovery, l.now, l.order.Waiter(r.name())); why != nil {
			l.refuseRead(r, why)
		}
	case l.fast.admit(r, &l.users, &l.traffic), !confirm && !l.users.doubtsPermissions(l.now, r):
		l.state.Prefetch(r.Keys)
		l.answerInTurn(r)
	case l.confirm.has(r.readID, r.since.Add(-times.CopyAfter)):
	case l.confirm.len >= maxConfirming || l.tooManyWait(&usualLimits):
		l.refuseRead(r, &txn.Refusal{Reason: txn.ReasonOverloaded, Detail: "too many reads wait"})
	default:
		l.confirm.add(r)
	}
}

// answerInTurn answers a read that needs no further read-index round, or lets it wait.
func (l *Leader) answerInTurn(r *read) {
	if r.asksForTurn() && !l.users.forbids(r) && l.enqueue(r) {
		return
	}
	if !r.ForUpdate || l.users.forbids(r) || !l.reserve(r) {
		l.answerOrWait(r, nil)
	}
}

// answerOrWait answers a read, or lets it wait. w is its waiter if it has waited before. Every read
// comes here before it is answered and before it waits for anything but its turn or a read-index
// round.
func (l *Leader) answerOrWait(r *read, w *waiter) {
	switch {
	case l.refuseForbidden(r):
	case l.refuseMisdirected(r):
	case l.gate.refuse(r):
	case !l.order.IsApplied(r.after):
		l.waitRead(r, w, concurrency.Event{Cause: concurrency.Log, Value: r.after})
	case r.Time != 0 && !l.canReadAt(r, w): // it waits or was refused
	default:
		r.query.answer(l, r, w)
	}
}

// cloneKeys returns copies of keys in memory of their own.
func cloneKeys(keys [][]byte) [][]byte {
	size := 0
	for _, key := range keys {
		size += len(key)
	}
	clones, _ := copyKeys(make([][]byte, 0, len(keys)), make([]byte, 0, size), keys)
	return clones
}

// copyKeys appends copies of keys to list, and their bytes to text.
func copyKeys(list [][]byte, text []byte, keys [][]byte) ([][]byte, []byte) {
	for _, key := range keys {
		begin := len(text)
		text = append(text, key...)
		list = append(list, text[begin:len(text):len(text)])
	}
	return list, text
}
