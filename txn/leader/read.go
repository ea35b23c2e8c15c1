package leader

import (
	"fmt"
	"slices"

	"github.com/anodekv/anode/internal/auth/perm"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/leader/concurrency"
	"github.com/anodekv/anode/txn/leader/times"
	"github.com/anodekv/anode/txn/leader/watches"
	"github.com/anodekv/anode/txn/participant"
)

// read is a request that is answered from the applied state and not logged: a read of keys or of
// user records, a scan, a validation, or a watch.
type read struct {
	readID
	keys  [][]byte          // of a read of keys
	scan  *txn.ScanRequest  // of a scan
	work  *txn.Work         // of a validation
	place *concurrency.Turn // of a request for a turn
	watch *watches.Watch
	users *perm.UsersRequest
	since wire.Time     // when it arrived
	time  txn.Timestamp // of a read of the past, or 0
	after uint64        // the number of a command that must be applied first, or 0
	ofDay bool          // time comes from a clock, see [txn.ReadRequest]
	// forUpdate means that the read takes turns with others. began is when its transaction did.
	forUpdate   bool
	began       wire.Time
	reservation *concurrency.Turn // or nil
	pipelined   *concurrency.Turn // in which it takes uncommitted values, or nil
	// shared means that the keys belong to several callers, and mayWrite that they are in
	// transactions.
	shared, mayWrite bool
	ownership        wire.Op // see [txn.ReadRequest]
	// asks means that the client asks the followers, and fast that the leader relies on it.
	asks, fast bool
	small      bool // see [txn.ReadRequest]
	versions   bool // see [txn.ReadRequest]
	probe      bool // see turn.Probe
	// cache is [txn.ReadRequest].Cache for a plain read of one key, and otherwise 0.
	cache   uint8
	restore uint64 // see [txn.ReadRequest]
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
	own.keys = cloneKeys(r.keys)
	w.Name, w.Request, w.Bytes = r.name(), &own, r.size()
}

// size returns about how much memory the read takes while it waits.
func (r *read) size() int {
	var size txn.Size
	if r.work != nil {
		size.Add(r.work)
	}
	if p := r.place; p != nil {
		size.Add(&txn.Work{Ranges: p.Stable})
		size.Add(&txn.Work{Ranges: p.Written})
	}
	if r.scan != nil {
		size.Entries++
		size.KeyBytes += len(r.scan.Start) + len(r.scan.End) + len(r.scan.Equal)
	}
	if r.watch != nil {
		size.Entries++
		size.KeyBytes += len(r.watch.Select.Prefix)
	}
	for _, key := range r.keys {
		size.Entries++
		size.KeyBytes += len(key)
	}
	return size.Memory()
}

// newRead returns a read that has just arrived. It is good until the next one arrives, as are the
// bytes of the request. If the read has to wait, it is copied.
func (l *Leader) newRead(now wire.Time, kind wire.Kind, from wire.Caller, nonce uint64) *read {
	l.pool.read = read{readID: readID{kind, from, nonce}, since: now}
	return &l.pool.read
}

func (l *Leader) read(now wire.Time, from wire.Caller, body []byte) {
	m := l.pool.getReadRequest()
	err := txn.ReadRequestBody.DecodeShared(body, m)
	r := l.newRead(now, wire.KindRead, from, m.Nonce)
	if err != nil {
		l.refuseRead(r, participant.Malformed("%v", err))
		return
	}
	r.restore = m.Restore
	if r.ownership = m.Ownership; m.Purpose != 0 {
		l.readWithPurpose(r, m)
		return
	}
	r.small, r.versions = m.Small, m.Versions
	r.keys, r.time, r.ofDay, r.asks = m.Keys, m.Time, m.TimeOfDay, m.Asks
	r.forUpdate, r.began = m.ForUpdate && !m.Linearizable && m.Time == 0, now.Add(-min(max(m.Age, 0), times.MaxAge))
	r.shared, r.mayWrite = m.Shared && m.Time == 0 && len(m.Keys) <= txn.MaxSharedKeys, !m.Linearizable
	r.forUpdate = r.forUpdate && !r.shared // it may name keys that its user must not reserve
	if m.Turn != 0 {
		r.pipelined = l.order.Turn(m.Turn, from.Ticket.Credential)
	}
	if m.Cache != 0 && len(m.Keys) == 1 && m.Time == 0 && m.Turn == 0 && !m.ForUpdate && !m.Shared {
		r.cache = m.Cache
	}
	l.admitRead(r, l.decoder.CheckKeysAt(r.keys, r.ownership), m.Linearizable && m.Time == 0)
}

func (l *Leader) validate(now wire.Time, from wire.Caller, body []byte) {
	if l.refuseUnreadValidation(from, body) {
		return
	}
	var m txn.ValidateRequest
	err := txn.ValidateRequestBody.Decode(body, &m)
	r := l.newRead(now, wire.KindValidate, from, m.Nonce)
	r.work, r.ownership, r.asks = &m.Work, m.Ownership, m.Asks
	r.restore = m.Restore
	if err != nil {
		l.refuseRead(r, participant.Malformed("%v", err))
		return
	}
	bad := l.decoder.CheckWorkAt(&m.Work, m.Ownership)
	if bad == nil && m.Work.NeedsLog() {
		bad = participant.Malformed("a validation cannot write, or require a version: submit the transaction")
	}
	l.admitRead(r, bad, true)
}

// admitRead answers a read, or lets it wait for a read-index round if confirm is set. bad is what
// is wrong with the request. Only a leader can tell, for example whether a key belongs to the
// shard.
func (l *Leader) admitRead(r *read, bad *txn.Refusal, confirm bool) {
	l.meter.countRead(l.now, r)
	switch {
	case r.time != 0: // it waits for the clock
	case r.probe:
		r.after = l.order.LastLogged()
	case r.scan != nil:
		r.after = l.order.Promised(nil, &txn.Work{Ranges: []txn.Range{{Start: r.scan.Start, End: r.scan.End}}})
	default:
		r.after = l.order.Promised(r.keys, r.work)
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
		l.state.Prefetch(r.keys)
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
	if r.place != nil && !l.users.forbids(r) && l.enqueue(r) {
		return
	}
	if !r.forUpdate || l.users.forbids(r) || !l.reserve(r) {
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
	case r.watch != nil:
		l.admitWatch(r.watch)
	case r.users != nil:
		l.answerUsers(r, w)
	case !l.order.IsApplied(r.after):
		l.waitRead(r, w, concurrency.Event{Cause: concurrency.Log, Value: r.after})
	case r.place != nil:
		l.answerTurn(r, w)
	case r.probe && l.held.areLate(l.now):
		l.refuseRead(r, &waitsForDisks)
	case r.probe:
		l.held.hurry(l.state.Applied())
		l.replyFromDisk(r.from, wire.KindReadReply, func(to []byte) []byte { return txn.ReadReplyBody.Append(to, &txn.ReadReply{Nonce: r.nonce}) })
	case r.work != nil:
		l.answerValidation(r)
	case r.time != 0 && !l.canReadAt(r, w): // it waits or was refused
	case r.scan != nil:
		l.answerScan(r, w)
	case r.shared:
		l.answerShared(r, w)
	default:
		l.answerKeys(r, w)
	}
}

// bytesPerValue is what the position and the encoding add to a value.
const bytesPerValue = 32

// answerKeys answers a read of keys, or lets it wait for the outcome of a prepared transaction.
func (l *Leader) answerKeys(r *read, w *waiter) {
	if key, locked := l.order.LockedKey(r.time, r.keys...); locked {
		l.waitRead(r, w, concurrency.Event{Cause: concurrency.Key, Key: key})
		return
	}
	reply, size := l.pool.getReadReply(), 0
	defer l.pool.putReadReply()
	reply.Nonce, reply.Granted = r.nonce, r.reservation != nil && r.reservation.Granted()
	if r.place != nil {
		reply.Granted = r.place.Granted()
	}
	for _, key := range r.keys {
		var v txn.Value
		if r.time == 0 {
			v = l.state.Value(key)
			reply.Applied, reply.Changed = l.state.Applied(), max(reply.Changed, l.shard.LastChange(key, &v))
			r.takeUncommitted(l.order, reply, key, &v)
		} else {
			v = l.state.ValueAt(key, r.time)
		}
		reply.Values = append(reply.Values, v)
		size += bytesPerValue + len(v.Value)
	}
	if r.versions {
		size += r.addVersions(l.state, reply)
	}
	if size > txn.MaxReplyBytes {
		l.refuseRead(r, &txn.Refusal{Reason: txn.ReasonTooLarge, Detail: fmt.Sprintf("%d keys hold %d bytes, one answer takes %d: ask for fewer", len(r.keys), size, txn.MaxReplyBytes)})
		return
	}
	l.sendValues(r, w, reply, size)
}

// addVersions adds the versions of the values to an answer, and returns their size.
func (r *read) addVersions(state *participant.Reader, reply *txn.ReadReply) (size int) {
	const bytesPerVersion = 9
	reply.Versions = make([]int64, len(r.keys))
	for i, key := range r.keys {
		if reply.Uncommitted&(1<<i) == 0 {
			reply.Versions[i] = int64(participant.VersionOf(state.Store(), key, r.time))
		}
	}
	return bytesPerVersion * len(r.keys)
}

// sendValues sends the answer to a read of keys, or lets the read wait until the answer fits.
func (l *Leader) sendValues(r *read, w *waiter, reply *txn.ReadReply, size int) {
	if !l.admitAnswer(r, w, size) {
		return
	}
	if r.time == 0 && slices.ContainsFunc(reply.Values, func(v txn.Value) bool { return !v.Found && v.At.Op != 0 }) {
		l.keepLast(0)
	}
	if reply.Uncommitted != 0 || l.shard.NotDurable.Has(reply.Changed) {
		reply.Applied = 0 // so the answer saves no validation
	}
	reply.Skips = true
	reply.Terms = l.fast.terms(r)
	if r.cache != 0 {
		reply.Cache = l.Cache.offer(r, reply)
	}
	l.traffic.Of(r.kind).addCalls(l.now.Sub(r.since), r.calls(reply))
	l.reply(r.from, wire.KindReadReply, l.replies.appendSized(size, func(to []byte) []byte { return txn.ReadReplyBody.Append(to, reply) }))
}

func (l *Leader) answerValidation(r *read) {
	ok, key := l.state.Valid(r.work)
	l.order.Validated(r.work, ok)
	l.traffic.countAnswer(r.kind, l.now.Sub(r.since))
	if !ok {
		if _, locked := l.state.Writer(key); locked {
			l.recovery.Contended(l.now)
		}
		l.countConflict(key)
	}
	body := txn.ValidateReplyBody.Append(nil, &txn.ValidateReply{Nonce: r.nonce, Valid: ok, Key: key, Terms: l.fast.terms(r)})
	if !ok || !l.shard.TouchesNotDurable(r.work) {
		l.reply(r.from, wire.KindValidateReply, body)
		return
	}
	l.replyFromDisk(r.from, wire.KindValidateReply, func(to []byte) []byte { return append(to, body...) })
	l.held.hurry(l.state.Applied())
	if l.held.areLate(l.now) {
		l.refuseRead(r, &waitsForDisks)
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
