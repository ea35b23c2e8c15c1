package leader

import (
	"slices"
	"sort"

	"github.com/anodekv/anode/internal/txn/turn"
	"github.com/anodekv/anode/paxos/wire"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/twopc/participant"
)

// maxQueued and maxQueuedBytes bound the places of a turnQueue.
const (
	maxQueued      = 4096
	maxQueuedBytes = 32 << 20
)

// place is a turn at this shard, or the wait for one.
type place struct {
	turn.Keys
	rank uint64
	// purpose is 0 for a reservation, see reservation.go.
	purpose turn.Purpose
	// read is the request. waits means that it is not answered before the turn comes.
	read  read
	waits bool
	// until is when the turn ends unless its client is heard. It is 0 before the turn has come.
	until wire.Time
	heard wire.Time
	// blocker is the place for which it has waited last.
	blocker *place
	ended   bool
}

func (p *place) reserves() bool { return p.purpose == 0 }

// turnQueue orders the turns of a shard.
//
// Invariants: before due, no turn comes or ends by itself. granted has the places whose until is
// set.
type turnQueue struct {
	places  []*place // by rank, and then in order of arrival
	granted []*place
	bytes   int
	due     wire.Time
	// freed has the keys of turns that have ended, for which commands may wait.
	freed []txn.Range
	// recent has the nonces of the last turns that were used. used counts all.
	recent [256]uint64
	used   uint64
}

// first returns the index of the first place with at least a rank.
func (q *turnQueue) first(rank uint64) int {
	return sort.Search(len(q.places), func(i int) bool { return q.places[i].rank >= rank })
}

// find returns the place that a user has asked for with a rank, or nil.
func (q *turnQueue) find(rank uint64, user wire.CredentialID) *place {
	for _, p := range q.places[q.first(rank):] {
		if p.rank != rank {
			break
		}
		if !p.reserves() && p.read.from.Ticket.Credential == user {
			return p
		}
	}
	return nil
}

// add lets a place wait. It returns false if the queue is full.
func (q *turnQueue) add(now wire.Time, p *place) bool {
	if len(q.places) == maxQueued || q.bytes >= maxQueuedBytes {
		return false
	}
	i := sort.Search(len(q.places), func(i int) bool { return q.places[i].rank > p.rank })
	q.places, q.bytes, q.due = slices.Insert(q.places, i, p), q.bytes+p.read.size(), 0
	p.waits, p.heard = true, now
	return true
}

// blocked reports whether the place with an index has to wait.
//
// It waits for all older places that it excludes, also for those that wait themselves. Otherwise
// their keys might never be free at once. It never waits for a younger turn, whose client may wait
// for it at another shard. Reservations wait nowhere else, so nobody overtakes a granted one.
func (q *turnQueue) blocked(i int) bool {
	p := q.places[i]
	if p.blocker != nil && !p.blocker.ended {
		return true
	}
	for _, older := range slices.Backward(q.places[:i]) {
		// A moment makes no run fail. It would keep all writers of its keys waiting for a slow one.
		if (p.purpose != turn.ForMoment || older.purpose == turn.ForCommit && !older.waits) && older.Excludes(&p.Keys) {
			p.blocker = older
			return true
		}
	}
	for _, other := range q.granted {
		if (other.reserves() || p.reserves()) && p.purpose != turn.ForMoment && other.Excludes(&p.Keys) {
			p.blocker = other
			return true
		}
	}
	p.blocker = nil
	return false
}

// grant lets the turn of a place begin, or go on.
func (q *turnQueue) grant(p *place, until wire.Time) {
	if p.until == 0 {
		q.granted = append(q.granted, p)
	}
	p.until, q.due = until, min(q.due, until)
}

// remove removes a place.
func (q *turnQueue) remove(p *place) {
	i := q.first(p.rank)
	i += slices.Index(q.places[i:], p)
	q.places, q.bytes, q.due = slices.Delete(q.places, i, i+1), q.bytes-p.read.size(), 0
	p.ended, p.blocker = true, nil
	if p.until == 0 {
		return
	}
	q.granted = slices.DeleteFunc(q.granted, func(other *place) bool { return other == p })
	if !p.reserves() {
		q.freed = append(append(q.freed, p.Stable...), p.Written...)
	}
}

// finish removes a place that its client needs no longer.
func (q *turnQueue) finish(p *place) {
	q.recent[q.used%uint64(len(q.recent))] = p.read.nonce
	q.used++
	q.remove(p)
}

// isLate reports whether a request is a late copy. Nobody would end its turn.
func (q *turnQueue) isLate(r *read) bool { return slices.Contains(q.recent[:], r.nonce) }

// waiting counts the requests that wait.
func (q *turnQueue) waiting() (n int) {
	for _, p := range q.places {
		if p.waits {
			n++
		}
	}
	return n
}

// barrier returns an older turn that keeps a transaction out of the log, and the key, or nil. A
// transaction without a turn is younger than all.
func (q *turnQueue) barrier(r *request) (*place, []byte) {
	if len(q.granted) == 0 {
		return nil, nil
	}
	rank := r.rank()
	if own := q.find(rank, participant.CredentialOf(r.command)); own != nil && own.purpose == turn.ForMoment {
		return nil, nil
	}
	for _, p := range q.granted {
		if p.reserves() || rank != 0 && rank <= p.rank {
			continue
		}
		if key, barred := p.Bars(r.work(), r.kind == wire.KindPrepare); barred {
			return p, key
		}
	}
	return nil, nil
}

// runningAt returns a turn whose run needs a key to stay as it is, or nil.
func (q *turnQueue) runningAt(key []byte) *place {
	for _, p := range q.granted {
		if p.purpose == turn.ForRun && p.Stable.Has(key) {
			return p
		}
	}
	return nil
}
