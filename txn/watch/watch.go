// Package watch is the client's half of a watch. It merges the changes of several shards into whole
// commits, in the order of their stamps. It does no I/O, so the SDK and the simulator share it.
//
// A watch works in rounds. The owner takes all commits with [Watch.Next], sends [Watch.Requests],
// and passes the replies to [Watch.Add]. While the watch has nothing, it asks all shards, and the
// first one with a change ends the round. Then it asks the other shards to settle the time of that
// change, and waits for all of them.
//
// To settle a time costs an idle shard a log entry. Followers cannot do that, so they serve no
// watches.
//
//   - Snapshots and checkpoints contain the latest changes (package changelog), or each rolling
//     restart would end the watches that are behind.
//   - After a power loss a shard may lack commits that a watch has shown, and times cannot tell
//     that. So a saved stamp names the generations of its shards, and a part of the bootstrap
//     number.
//   - Each transaction carries the latest commit timestamp that its client knows, and the shard's
//     clock passes it. On the fast path, the client knows a bound from the early reply. Otherwise a
//     program could write x and then y, and a watch would show y first.
//   - A shard does not follow a time that is far ahead. It refuses such a watch or StampTo. Other
//     transactions commit without this order, so that wrong clocks at one shard do not stop all
//     others. A refused watch commits an empty transaction at its shards, which moves their clocks
//     only as far as one of them really is.
package watch

import (
	"bytes"
	"fmt"
	"slices"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/coordinator/times"
	"github.com/anodekv/anode/txn/slots"
)

// Shard is a shard that is watched.
type Shard struct {
	ID wire.ShardID
	// Generation is the one in which the stamp of the watch was given, if that is Known. Otherwise
	// the first reply sets it.
	Generation wire.Generation
	Known      bool
}

// Request is a request for one shard.
type Request struct {
	ID wire.ShardID
	txn.WatchRequest
}

// Reply is the reply of one shard.
type Reply struct {
	ID wire.ShardID
	txn.WatchReply
}

// GenerationError means that a shard has lost data. It may have lost commits that the watch has
// returned, so the watch cannot go on.
type GenerationError struct {
	ID       wire.ShardID
	Was, Now wire.Generation
}

func (e *GenerationError) Error() string {
	return fmt.Sprintf("the shard has lost data: the stamp is of generation %d, and the shard of generation %d", e.Was, e.Now)
}

// source is what a watch has of one shard.
type source struct {
	Shard
	version wire.Op // of its ownership
	// changes are received and not returned, in the order of stamps. Invariant: none is missing up
	// to through. Those after it are the beginning of one commit.
	changes []txn.Change
	bytes   int
	through txn.Stamp // zero before the first reply
	// These are from the last [txn.WatchReply].
	more  bool
	stall txn.Refusal
}

// Watch is the state of one watch. It is not safe for concurrent use.
type Watch struct {
	request txn.WatchRequest // After is where the watch began, or took its layout
	sources []source         // in ascending order of shard
	need    txn.Timestamp    // all shards are to settle this time
	// layout and slots are those of SetLayout. Some sources are needed only up to the time
	// narrowAt, unless that is 0.
	layout   *slots.Layout
	slots    slots.Set
	narrowAt txn.Timestamp
	wait     wire.Duration
}

// New returns a watch of the commits after a stamp. The shards must be in ascending order,
// and there must be one. id tells the watch from the other watches of its client.
func New(id uint64, selected txn.Selection, after txn.Stamp, shards []Shard) *Watch {
	w := &Watch{request: txn.WatchRequest{Watch: id, Select: selected, After: after}, need: max(after.Time, 1)}
	for _, s := range shards {
		w.sources = append(w.sources, source{Shard: s})
	}
	return w
}

// SetWait sets [txn.WatchRequest.Wait] for the rounds that wait for a change. With 0 it depends on
// the number of shards.
func (w *Watch) SetWait(d wire.Duration) { w.wait = d }

// An idle watch of more than quickShards shards waits longer, up to [times.WideWatchWait]. So it
// sends no more requests than one of quickShards.
const quickShards = 8

// idleWait returns how long the shards keep a request while nothing changes.
func (w *Watch) idleWait() wire.Duration {
	if w.wait != 0 || len(w.sources) <= quickShards {
		return w.wait
	}
	return min(txn.WatchWait*wire.Duration(len(w.sources))/quickShards, times.WideWatchWait)
}

// Shards returns the present shards. All generations are known if [Watch.Resolved] is not zero.
func (w *Watch) Shards() []Shard {
	shards := make([]Shard, len(w.sources))
	for i := range w.sources {
		shards[i] = w.sources[i].Shard
	}
	return shards
}

// Resolved returns the stamp up to which the watch has received all commits.
func (w *Watch) Resolved() txn.Stamp {
	resolved := w.sources[0].through
	for i := range w.sources {
		if through := w.sources[i].through; through.Before(resolved) {
			resolved = through
		}
	}
	return resolved
}

// Need returns the time that all shards are to settle.
func (w *Watch) Need() txn.Timestamp { return w.need }

// CatchUp asks all shards to settle the latest time that one of them has. Otherwise
// [Watch.Resolved] stands still while a shard is idle and there is no change.
func (w *Watch) CatchUp() {
	for i := range w.sources {
		w.need = max(w.need, w.sources[i].through.Time)
	}
}

// Behind reports whether a shard has more changes than its last reply could take.
func (w *Watch) Behind() bool {
	return slices.ContainsFunc(w.sources, func(s source) bool { return s.more })
}

// Stall returns a shard at which a lock stalls the watch, and what it says about that, or nil.
func (w *Watch) Stall() (at wire.ShardID, why *txn.Refusal) {
	for i := range w.sources {
		if s := &w.sources[i]; s.stall.Reason != 0 {
			return s.ID, &s.stall
		}
	}
	return 0, nil
}

// Requests returns the requests of the next round, at least one. Next must have returned false.
func (w *Watch) Requests() (requests []Request) {
	w.narrow()
	idle := !w.Behind() && !w.Resolved().Before(txn.EndOf(w.need))
	for i := range w.sources {
		s, q := &w.sources[i], w.request
		q.Ownership = s.version
		if q.After.Before(s.through) {
			q.After = s.through
		}
		partial := s.partial()
		switch {
		case idle && w.pending():
			q.Need = w.need // the round ends at once
		case idle:
			q.Wait = w.idleWait()
		case !s.more && !s.through.Before(txn.EndOf(w.need)):
			continue
		case s.bytes >= txn.MaxWatchBytes && partial < len(s.changes):
			continue // the watch waits for another shard, and has enough of this one
		default:
			q.Need, q.Skip = w.need, uint32(partial)
		}
		requests = append(requests, Request{s.ID, q})
	}
	return requests
}

// partial returns the number of changes of a commit that is not complete.
func (s *source) partial() (n int) {
	for n < len(s.changes) && s.through.Before(s.changes[len(s.changes)-1-n].Stamp) {
		n++
	}
	return n
}

// Add takes replies to the last requests, at most one for each, and keeps their memory. The only
// error is a [GenerationError].
func (w *Watch) Add(replies []Reply) error {
	for i := range replies {
		r := &replies[i]
		at, _ := slices.BinarySearchFunc(w.sources, r.ID, func(s source, g wire.ShardID) int { return int(s.ID) - int(g) })
		s := &w.sources[at]
		if s.Known && r.Generation != s.Generation {
			return &GenerationError{s.ID, s.Generation, r.Generation}
		}
		s.Generation, s.Known, s.more = r.Generation, true, r.More
		s.stall = r.Stall
		if s.through.Before(r.Through) { // a former leader may be behind
			s.through = r.Through
		}
		if r.More {
			w.need = max(w.need, r.Through.Time)
		}
		for j := range r.Changes {
			s.bytes += r.Changes[j].Size()
			w.need = max(w.need, r.Changes[j].Stamp.Time)
		}
		if len(s.changes) == 0 {
			s.changes = r.Changes
		} else {
			s.changes = append(s.changes, r.Changes...)
		}
	}
	return nil
}

// Next returns the changes of the next commit, in the order of their keys. It returns false if
// there is none whose stamp all shards have resolved.
func (w *Watch) Next() (commit []txn.Change, ok bool) {
	first := w.Resolved()
	for i := range w.sources {
		if c := w.sources[i].changes; len(c) > 0 && !first.Before(c[0].Stamp) {
			first, ok = c[0].Stamp, true
		}
	}
	if !ok {
		return nil, false
	}
	for i := range w.sources {
		s := &w.sources[i]
		for len(s.changes) > 0 && s.changes[0].Stamp == first {
			commit = append(commit, s.changes[0])
			s.bytes -= s.changes[0].Size()
			s.changes[0] = txn.Change{}
			s.changes = s.changes[1:]
		}
	}
	slices.Reverse(commit) // of several writes of a key the last one counts
	slices.SortStableFunc(commit, func(a, b txn.Change) int { return bytes.Compare(a.Key, b.Key) })
	return slices.CompactFunc(commit, func(a, b txn.Change) bool { return bytes.Equal(a.Key, b.Key) }), true
}
