package concurrency

import (
	"slices"
	"sort"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn/turn"
)

// MaxTurns and maxTurnBytes bound the places of a turnQueue.
const (
	MaxTurns     = 4096
	maxTurnBytes = 32 << 20
)

// turnQueue orders the turns of a shard.
//
// Invariants: before due, no turn comes or ends by itself. granted has the places whose endsAt is
// set.
type turnQueue struct {
	places  []*Turn // by rank, and then in order of arrival
	granted []*Turn
	bytes   int
	due     wire.Time
	// recent has the nonces of the last turns that were used. used counts all.
	recent [256]uint64
	used   uint64
}

// first returns the index of the first place with at least a rank.
func (q *turnQueue) first(rank uint64) int {
	return sort.Search(len(q.places), func(i int) bool { return q.places[i].Rank >= rank })
}

// add lets a turn wait. It returns false if the queue is full. A local turn cannot make a running
// one give way, so it goes behind those that it excludes.
func (q *turnQueue) add(now wire.Time, p *Turn) bool {
	if len(q.places) == MaxTurns || q.bytes >= maxTurnBytes {
		return false
	}
	for _, other := range q.granted {
		if p.local() && !other.local() && other.Excludes(&p.Keys) {
			p.Rank = max(p.Rank, other.Rank, other.Rank+1) // the sum can overflow
		}
	}
	i := sort.Search(len(q.places), func(i int) bool { return q.places[i].Rank > p.Rank })
	q.places, q.bytes, q.due = slices.Insert(q.places, i, p), q.bytes+p.Bytes, 0
	p.turn, p.queued, p.heard = p, true, now
	return true
}

// blocked reports whether the place with an index has to wait.
//
// It waits for all older places that it excludes, also for those that wait themselves. Otherwise
// their keys might never be free at once. It waits for a younger one only if that is granted, and
// local or pipelined, and so waits in no queue any more. Therefore turns never wait in a cycle.
func (q *turnQueue) blocked(i int) bool {
	p := q.places[i]
	if p.blocker != nil && !p.blocker.ended && !p.follows(p.blocker) {
		return true
	}
	for _, older := range slices.Backward(q.places[:i]) {
		if p.follows(older) {
			continue
		}
		// A locked snapshot read makes no attempt fail. It would keep all writers of its keys
		// waiting for a slow one.
		if (p.Purpose != turn.ForTimestamp || older.Purpose == turn.ForCommit && !older.queued) && older.Excludes(&p.Keys) {
			p.blocker = older
			return true
		}
	}
	for _, other := range q.granted {
		if (other.local() || other.holdsBack(p.Rank) && !p.follows(other)) && p.Purpose != turn.ForTimestamp && other.Excludes(&p.Keys) {
			p.blocker = other
			return true
		}
	}
	p.blocker = nil
	return p.Pipelined && q.openAnnouncements(p) >= maxOpenAnnouncements
}

// grant lets a turn begin, or go on.
func (q *turnQueue) grant(p *Turn, until wire.Time) {
	if p.endsAt == 0 {
		q.granted = append(q.granted, p)
	}
	p.endsAt, q.due = until, min(q.due, until)
}

func (q *turnQueue) remove(p *Turn) {
	i := q.first(p.Rank)
	i += slices.Index(q.places[i:], p)
	q.places, q.bytes, q.due = slices.Delete(q.places, i, i+1), q.bytes-p.Bytes, 0
	p.ended, p.queued, p.blocker = true, false, nil
	q.granted = slices.DeleteFunc(q.granted, func(other *Turn) bool { return other == p })
}

// isLate reports whether a request is a late copy. Nobody would end its turn.
func (q *turnQueue) isLate(nonce uint64) bool { return slices.Contains(q.recent[:], nonce) }
