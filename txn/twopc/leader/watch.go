package leader

import (
	"fmt"
	"slices"

	"github.com/anodekv/anode/paxos/wire"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/twopc"
	"github.com/anodekv/anode/txn/twopc/participant"
)

// Watches. A client asks for the changes after a stamp. The leader reports them up to the shard's
// settled time. If there are none, it keeps the request for a while. It knows nothing about a watch
// between two requests. Like reads of the past, watches need a read-index round only for rights.

const (
	// maxWatches bounds the requests that wait. A shard with a high memory limit takes one for each
	// memoryPerWatch of it, up to mostWatches. A pass over those takes a third of a second.
	maxWatches, mostWatches = 4096, 16384
	memoryPerWatch          = 64 << 10
	// The leader looks at watchesPerTurn waiting requests at a time, and then does other work for
	// watchPause each. So many watches delay each other, and not the writers or the heartbeats.
	watchesPerTurn = 64
	watchPause     = 20 * wire.Microsecond
	// watchReplyBytes is more than a reply without changes takes.
	watchReplyBytes = 64
	// watchAdvanceInterval is how often a leader may move the clock for watches.
	watchAdvanceInterval = wire.Millisecond
)

// watch is a request for changes.
type watch struct {
	txn.WatchRequest
	from  wire.Caller
	since wire.Time
	empty txn.Stamp // there are no selected changes up to here
	// answer is the size of the answer that did not fit, or 0.
	answer int
}

type watchID struct {
	from  wire.Caller
	watch uint64
}

// watches are the requests that wait. Invariant: list and byID have the same ones.
type watches struct {
	list []*watch
	byID map[watchID]*watch
	// The leader looks at all requests in passes. lookedAt is the applied op when the last pass
	// began, and left is how many at the front of list it has not reached. There is no look before
	// lookAfter. At due a pass begins even if nothing was applied.
	left           int
	lookedAt       wire.Op
	lookAfter, due wire.Time
	// settled is the settled time after the op settledAt.
	settled   txn.Timestamp
	settledAt wire.Op
	// need is the latest time that a request has needed. It is not 0 after the first request.
	need      txn.Timestamp
	advanceAt wire.Time
	advancing []byte // the last Advance, as a command
}

func (l *Leader) watch(now wire.Time, from wire.Caller, body []byte) {
	w := &watch{from: from, since: now}
	if bad := l.checkWatch(w, txn.WatchRequestBody.Decode(body, &w.WatchRequest)); bad != nil {
		l.refuseWatch(w, bad)
		return
	}
	l.pool.read = w.read()
	l.admitRead(&l.pool.read, nil, false)
}

// read returns the request as a read.
func (w *watch) read() read {
	return read{readID: readID{wire.KindWatch, w.from, w.Nonce}, watch: w, since: w.since, ownership: w.Ownership}
}

// admitWatch answers a request that its user may make, or keeps it.
func (l *Leader) admitWatch(w *watch) {
	s, id := &l.watches, watchID{w.from, w.Watch}
	s.need = max(s.need, w.Need, 1)
	if old := s.byID[id]; old != nil {
		if int64(w.Nonce-old.Nonce) <= 0 {
			return // a copy, or a request that was replaced
		}
		i := slices.Index(s.list, old)
		s.list = slices.Delete(s.list, i, i+1)
		delete(s.byID, id)
	}
	switch {
	case l.answerWatch(w):
	case len(s.list) >= max(maxWatches, int(min(l.memory.bytes/memoryPerWatch, mostWatches))):
		l.refuseWatch(w, &txn.Refusal{Reason: txn.ReasonOverloaded, Detail: "too many watches wait"})
	default:
		s.list, s.byID[id], s.due = append(s.list, w), w, min(s.due, w.due(l.now))
	}
}

// checkWatch returns why a request is refused, or nil. err is the error of decoding it.
func (l *Leader) checkWatch(w *watch, err error) *txn.Refusal {
	if err != nil {
		return participant.Malformed("%v", err)
	}
	if l.role != leading {
		return l.notLeading()
	}
	if err := txn.CheckBounds(w.Select.Prefix, nil); err != nil {
		return participant.RefusalOf(err)
	}
	return l.checkStamp(w.Need)
}

// checkStamp refuses a time from a client to which the shard's clock must not move.
func (l *Leader) checkStamp(time txn.Timestamp) *txn.Refusal {
	if time <= l.state.Clock() || time < l.state.Reach(l.wall()) {
		return nil
	}
	return &txn.Refusal{Reason: txn.ReasonClock, Detail: fmt.Sprintf(
		"the client has a stamp that is %.1f s ahead of this shard's clocks: check the clocks of all nodes", float64(time-l.wall())/1e9)}
}

// due returns when to look at a request again if nothing is applied.
func (w *watch) due(now wire.Time) wire.Time {
	if w.answer != 0 {
		return now.Add(wire.Millisecond)
	}
	return w.since.Add(w.Patience())
}

// answerWatch answers or refuses a request. It returns false if the request waits.
func (l *Leader) answerWatch(w *watch) bool {
	if r := w.read(); l.refuseForbidden(&r) {
		return true
	}
	if r := w.read(); l.refuseMisdirected(&r) {
		return true
	}
	late := l.now.Sub(w.since) >= w.Patience()
	if w.answer != 0 && !l.answers.fits(w.from.Addr, w.answer) {
		if late {
			l.refuseWatch(w, &txn.Refusal{Reason: txn.ReasonWaited, Detail: "earlier answers to this client are not delivered yet"})
		}
		return late
	}
	l.skipForeignPast(w)
	history, last := l.state.History(), l.state.Ownership().ValidThrough(w.Ownership)
	reply, ok := history.Read(&w.WatchRequest, w.empty, min(l.settled(), last))
	if !ok {
		l.refuseWatch(w, &txn.Refusal{Reason: txn.ReasonTooOld, Detail: fmt.Sprintf(
			"the shard has only the changes of the last %.1f s", float64(max(l.wall(), l.state.Clock())-history.Forgotten())/1e9)})
		return true
	}
	reached := w.Need != 0 && reply.Through.Time >= w.Need && history.Watched() || reply.Through.Time == last
	if len(reply.Changes) == 0 && !reply.More && !reached && !late {
		if w.Skip == 0 {
			w.empty = reply.Through
		}
		return false
	}
	return l.sendChanges(w, reply)
}

// sendChanges sends a reply, or returns false if there is no room for it.
func (l *Leader) sendChanges(w *watch, reply txn.WatchReply) bool {
	size := watchReplyBytes
	for i := range reply.Changes {
		size += reply.Changes[i].Size()
	}
	if !l.answers.fits(w.from.Addr, size) {
		w.answer = size
		return false
	}
	l.answers.bytes += size
	reply.Nonce, reply.Generation = w.Nonce, l.state.Generation()
	l.traffic.countAnswer(wire.KindWatch, 0) // the time without changes is no latency
	l.reply(w.from, wire.KindWatchReply, l.replies.appendSized(size, func(to []byte) []byte { return txn.WatchReplyBody.Append(to, &reply) }))
	return true
}

func (l *Leader) refuseWatch(w *watch, why *txn.Refusal) {
	r := w.read()
	l.refuseRead(&r, why)
}

// endForbiddenWatches refuses the waiting requests that the present rights forbid.
func (l *Leader) endForbiddenWatches() {
	s := &l.watches
	s.list = slices.DeleteFunc(s.list, func(w *watch) bool {
		r := w.read()
		forbidden := l.refuseForbidden(&r)
		if forbidden {
			delete(s.byID, watchID{w.from, w.Watch})
		}
		return forbidden
	})
}

// settled returns the shard's settled time.
func (l *Leader) settled() txn.Timestamp {
	s := &l.watches
	if op := l.state.Applied(); s.settledAt != op {
		s.settled, s.settledAt = l.state.Settled(), op
	}
	return s.settled
}

// watchesTick moves the clock for the requests that need it, and answers those that it can.
func (l *Leader) watchesTick() {
	s := &l.watches
	if l.watchesNeedAdvance() && l.now >= s.advanceAt {
		body := twopc.AdvanceBody.Append(nil, &twopc.Advance{To: s.need, Watched: true})
		s.advanceAt, s.advancing = l.now.Add(watchAdvanceInterval), participant.Encode(wire.KindAdvance, body)
		l.proposeOwn(wire.KindAdvance, body)
		if l.checkStamp(s.need) != nil { // the wall clocks were set back
			s.need = 1
		}
	}
	if len(s.list) == 0 || l.now < l.nextLook() {
		return
	}
	if s.left == 0 {
		s.lookedAt, s.due, s.left = l.state.Applied(), l.now.Add(txn.WatchWait), len(s.list)
	}
	s.left = min(s.left, len(s.list))
	n := min(s.left, watchesPerTurn)
	s.left, s.lookAfter = s.left-n, l.now.Add(wire.Duration(n-1)*watchPause)
	for _, w := range s.list[:n] {
		if l.answerWatch(w) {
			delete(s.byID, watchID{w.from, w.Watch})
		} else {
			s.list, s.due = append(s.list, w), min(s.due, w.due(l.now))
		}
	}
	s.list = slices.Delete(s.list, 0, n)
}

// watchesNeedAdvance reports whether an Advance is needed and none is under way. The first one
// tells all replicas that the shard is watched.
func (l *Leader) watchesNeedAdvance() bool {
	s := &l.watches
	return s.need != 0 && (s.need > l.state.Clock() || !l.state.History().Watched()) && l.inFlight.find(s.advancing) == nil
}

// nextLook returns when to look at the waiting requests.
func (l *Leader) nextLook() wire.Time {
	s := &l.watches
	if s.left > 0 || s.lookedAt != l.state.Applied() {
		return s.lookAfter
	}
	return max(s.lookAfter, s.due)
}

// watchesDeadline returns when watchesTick must be called next, and false if there is no need.
func (l *Leader) watchesDeadline() (at wire.Time, ok bool) {
	s := &l.watches
	if len(s.list) > 0 {
		at, ok = l.nextLook(), true
	}
	if l.watchesNeedAdvance() && (!ok || s.advanceAt < at) {
		at, ok = s.advanceAt, true
	}
	return max(at, l.now), ok
}
