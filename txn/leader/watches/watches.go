// Package watches keeps the requests for changes that wait at the leader of a shard.
//
// A client asks for the changes after a stamp. The leader reports them up to the resolved timestamp
// of the selected keys. If there are none, it keeps the request for a while. It knows nothing about
// a watch between two requests. Like reads of the past, watches need a read-index round only for
// permissions.
package watches

import (
	"fmt"
	"slices"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/changelog"
	"github.com/anodekv/anode/txn/leader/duty"
	"github.com/anodekv/anode/txn/leader/times"
	"github.com/anodekv/anode/txn/participant"
	"github.com/anodekv/anode/txn/twopc"
)

const (
	// MaxWaiting bounds the requests that wait. A shard with a high memory limit takes one for each
	// memoryPerWatch of it, up to mostWaiting. A pass over those takes a third of a second.
	MaxWaiting, mostWaiting = 4096, 16384
	memoryPerWatch          = 64 << 10
	// The leader looks at PerIteration waiting requests at a time, and then does other work for
	// times.WatchPause each.
	PerIteration = 64
)

// Watch is a request for changes.
type Watch struct {
	txn.WatchRequest
	From  wire.Caller
	Since wire.Time
	empty txn.Stamp // there are no selected changes up to here
	// searched is how far the history has no selected change, with whatever time.
	searched changelog.Cursor
	// Answer is the size of the answer that did not fit, or 0.
	Answer int
}

type watchID struct {
	from  wire.Caller
	watch uint64
}

func (w *Watch) id() watchID { return watchID{w.From, w.Watch} }

// Set has the requests that wait. Invariant: list and byID have the same ones.
type Set struct {
	shard     *duty.Shard
	iteration []*Watch // the result of Due
	list      []*Watch
	byID      map[watchID]*Watch
	// The leader looks at all requests in passes. lookedAt is the applied op when the last pass
	// began, and left is how many at the front of list it has not reached. There is no look before
	// LookAfter. At due a pass begins even if nothing was applied.
	left           int
	lookedAt       wire.Op
	LookAfter, due wire.Time
	// durable is the result of [duty.NotDurable.DurableThrough] when the last pass began.
	durable  txn.Timestamp
	resolver resolver
	// need is the latest time that a request has needed. It is not 0 after the first request.
	need      txn.Timestamp
	advanceAt wire.Time
	advancing []byte // the last Advance, as a command
}

// New returns an empty set, for one term.
func New(shard *duty.Shard) Set { return Set{shard: shard, byID: map[watchID]*Watch{}} }

// Admit reports whether a request is new. It then replaces the last one of the same watch.
func (s *Set) Admit(w *Watch) bool {
	id := w.id()
	s.need = max(s.need, w.Need, 1)
	if old := s.byID[id]; old != nil {
		if int64(w.Nonce-old.Nonce) <= 0 {
			return false // a copy, or a request that was replaced
		}
		i := slices.Index(s.list, old)
		s.list = slices.Delete(s.list, i, i+1)
		delete(s.byID, id)
	}
	return true
}

// Keep lets an admitted request wait, if a shard with that memory limit has room for it.
func (s *Set) Keep(now wire.Time, w *Watch, memory int64) bool {
	if len(s.list) >= max(MaxWaiting, int(min(memory/memoryPerWatch, mostWaiting))) {
		return false
	}
	s.list, s.byID[w.id()], s.due = append(s.list, w), w, min(s.due, w.due(now))
	return true
}

// All returns the requests that wait.
func (s *Set) All() []*Watch { return s.list }

// DeleteFunc removes the requests for which ended returns true.
func (s *Set) DeleteFunc(ended func(*Watch) bool) {
	s.list = slices.DeleteFunc(s.list, func(w *Watch) bool {
		if !ended(w) {
			return false
		}
		delete(s.byID, w.id())
		return true
	})
}

// Late reports whether a request has waited for as long as it may.
func (w *Watch) Late(now wire.Time) bool { return now.Sub(w.Since) >= w.Patience() }

// due returns when to look at a request again if nothing is applied.
func (w *Watch) due(now wire.Time) wire.Time {
	if w.Answer != 0 {
		return now.Add(times.WatchRetry)
	}
	return w.Since.Add(w.Patience())
}

// Read returns the answer to a request and whether it is worth sending yet, or a refusal.
func (s *Set) Read(now wire.Time, wall txn.Timestamp, w *Watch) (reply txn.WatchReply, send bool, bad *txn.Refusal) {
	s.skipForeignPast(w)
	history, last := s.shard.State.History(), s.shard.State.Ownership().ValidThrough(w.Ownership)
	quiet := history.Quiet(&w.WatchRequest, &w.searched)
	if quiet && w.Need == 0 && last == twopc.Never && !w.Late(now) && !history.Outruns(w.After) {
		return reply, false, nil // so an idle watch looks at no locks while it waits
	}
	settled := min(s.resolvedTime(w), last)
	if quiet && w.empty.Before(txn.EndOf(settled)) {
		w.empty = txn.EndOf(settled)
	}
	reply, ok := history.Read(&w.WatchRequest, w.empty, settled)
	if !ok {
		return reply, false, &txn.Refusal{Reason: txn.ReasonTooOld, Detail: fmt.Sprintf(
			"the shard has only the changes of the last %.1f s", float64(max(wall, s.shard.State.Clock())-history.Forgotten())/1e9)}
	}
	reached := w.Need != 0 && reply.Through.Time >= w.Need && history.Watched() || reply.Through.Time == last
	if len(reply.Changes) == 0 && !reply.More && !reached && !w.Late(now) {
		if w.Skip == 0 {
			w.empty = reply.Through
		}
		return reply, false, nil
	}
	return reply, true, nil
}

// resolvedTime returns the resolved timestamp of a watch. It is before all that is not durable.
func (s *Set) resolvedTime(w *Watch) txn.Timestamp {
	return min(s.Resolve(w).Time, s.shard.NotDurable.DurableThrough())
}

// Resolve returns how far the locks of its keys let a watch go.
func (s *Set) Resolve(w *Watch) participant.Resolution {
	return s.resolver.resolve(participant.Locks{Reader: s.shard.State}, &w.Select)
}

// Waits reports whether a request is the copy of one that waits.
func (s *Set) Waits(w *Watch) bool {
	old := s.byID[w.id()]
	return old != nil && old.Nonce == w.Nonce
}

// Advance moves the clock for the requests that need it.
func (s *Set) Advance(now wire.Time, wall txn.Timestamp) (duties duty.List) {
	if s.needsAdvance() && now >= s.advanceAt {
		body := twopc.AdvanceBody.Append(nil, &twopc.Advance{To: s.need, Watched: true})
		s.advanceAt, s.advancing = now.Add(times.WatchAdvanceInterval), participant.Encode(wire.KindAdvance, body)
		duties.Propose(wire.KindAdvance, body)
		if CheckStamp(s.shard.State, wall, s.need) != nil { // the wall clocks were set back
			s.need = 1
		}
	}
	return duties
}

// Due returns the requests that the leader must try to answer now. [Set.Tried] must follow for
// each.
func (s *Set) Due(now wire.Time) []*Watch {
	if len(s.list) == 0 || now < s.nextLook() {
		return nil
	}
	if s.left == 0 {
		s.lookedAt, s.due, s.left = s.shard.State.Applied(), now.Add(txn.WatchWait), len(s.list)
		s.durable = s.shard.NotDurable.DurableThrough()
	}
	s.left = min(s.left, len(s.list))
	n := min(s.left, PerIteration)
	s.left, s.LookAfter = s.left-n, now.Add(wire.Duration(n-1)*times.WatchPause)
	s.iteration = append(s.iteration[:0], s.list[:n]...)
	s.list = slices.Delete(s.list, 0, n)
	return s.iteration
}

// Tried takes back a request from [Set.Due]. It waits again unless it was answered.
func (s *Set) Tried(now wire.Time, w *Watch, answered bool) {
	if answered {
		delete(s.byID, w.id())
	} else {
		s.list, s.due = append(s.list, w), min(s.due, w.due(now))
	}
}

// needsAdvance reports whether an Advance is needed and none is under way. The first one
// tells all replicas that the shard is watched.
func (s *Set) needsAdvance() bool {
	return s.need != 0 && (s.need > s.shard.State.Clock() || !s.shard.State.History().Watched()) && !s.shard.InFlight(s.advancing)
}

// nextLook returns when to look at the waiting requests.
func (s *Set) nextLook() wire.Time {
	if s.left > 0 || s.lookedAt != s.shard.State.Applied() || s.durable != s.shard.NotDurable.DurableThrough() {
		return s.LookAfter
	}
	return max(s.LookAfter, s.due)
}

// Deadline returns when Advance and Due must be called next, and false if there is no need.
func (s *Set) Deadline(now wire.Time) (at wire.Time, ok bool) {
	if len(s.list) > 0 {
		at, ok = s.nextLook(), true
	}
	if s.needsAdvance() && (!ok || s.advanceAt < at) {
		at, ok = s.advanceAt, true
	}
	return max(at, now), ok
}

// FirstTime returns the earliest time of a change that the request asks for.
func (w *Watch) FirstTime() txn.Timestamp {
	if w.After == txn.EndOf(w.After.Time) {
		return w.After.Time + 1
	}
	return w.After.Time
}

// skipForeignPast lets a watch pass over forgotten changes if none of them can be in its slots. So
// it needs the history of a new owner only from the move on.
func (s *Set) skipForeignPast(w *Watch) {
	o, end := s.shard.State.Ownership(), txn.EndOf(s.shard.State.History().Forgotten())
	if o.Version != 0 && w.After.Before(end) && w.empty.Before(end) && o.Lacked(w.Select.Slots(), w.FirstTime(), end.Time) {
		w.empty = end
	}
}

// CheckStamp refuses a time from a client to which the shard's clock must not move.
func CheckStamp(state *participant.Reader, wall, time txn.Timestamp) *txn.Refusal {
	if time <= state.Clock() || time < state.Reach(wall) {
		return nil
	}
	return &txn.Refusal{Reason: txn.ReasonClock, Detail: fmt.Sprintf(
		"the client has a stamp that is %.1f s ahead of this shard's clocks: check the clocks of all nodes", float64(time-wall)/1e9)}
}
