// Package concurrency decides which request waits for which at the leader of a shard. It knows
// keys, ages and time. docs/design/concurrency.md explains it with an example, and testdata has
// scenarios that show the queues after each step.
//
// Nothing replicated depends on it, so a wrong verdict on a command or a turn costs only time. Its
// verdicts on reads (read.go) are rules of safety.
//
// The owner asks for a verdict, and lets the request go on or passes it to [Manager.Wait]. It
// reports what it logs and applies. After each such event it takes the woken requests from
// [Manager.Next], and asks again for each.
package concurrency

import (
	"iter"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/occ"
)

// State is the applied state of the shard. participant.Locks documents its methods.
type State interface {
	BlockerAfter(ending []txn.ID, id txn.ID, work *txn.Work) (key []byte, blocked bool)
	BlockedByOwn(id txn.ID, work *txn.Work) bool
	ReadsHold(work *txn.Work) bool
	Vote(id txn.ID) (locks *txn.Work, time txn.Timestamp)
	Holders(key []byte) []txn.ID
	Writer(key []byte) (txn.ID, bool)
	Writes(start, end []byte, reverse bool) iter.Seq2[[]byte, txn.ID]
	Sweepable(until txn.Timestamp, stays func(key []byte, locked bool) bool) (deletes []txn.Write, more bool)
	Clock() txn.Timestamp
}

// Timeouts bound the waits for clients that are slow or gone.
type Timeouts struct {
	// Lock is for a Prepare, and Read for a Submit or a read. After Silence a client is dead.
	Lock, Read, Silence wire.Duration
	// RoundTrip is that to the followers. Clients are taken to be as far away.
	RoundTrip wire.Duration
}

// handOver returns how long another transaction needs to free a key: from the leader to its client
// and back, and through the log, for each of two phases.
func (t *Timeouts) handOver() wire.Duration { return 4 * t.RoundTrip }

// brief returns how long a request waits that delays others meanwhile.
func (t *Timeouts) brief() wire.Duration { return max(t.Lock, t.handOver()) }

// Manager has the requests that wait in one term of a leader. It is not safe for concurrent use.
type Manager struct {
	Timeouts
	state   State
	began   wire.Time
	waiting waitQueue
	log     log
	// claims are the locks that the Prepares in the log will take if they are valid. Commands wait
	// for them as for locks, and so avoid a vote that they would lose.
	claims *occ.Set
	// holders has the Prepares of this term that are in the log or hold locks.
	holders   map[txn.ID]holder
	turns     turnQueue
	contended keysToReserve
	hot       keysToWriteLast
	expiry    expiry
}

// holder describes a transaction with claims or locks.
type holder struct {
	from   wire.Caller
	since  wire.Time
	number uint64 // in the log
	rank   uint64
	urgent bool
}

// New returns a manager without requests.
func New(now wire.Time, state State, timeouts Timeouts) *Manager {
	return &Manager{
		Timeouts: timeouts, began: now, state: state, waiting: newWaitQueue(), claims: occ.NewSet(),
		holders: map[txn.ID]holder{}, hot: keysToWriteLast{},
		contended: keysToReserve{keys: map[string]*contention{}},
	}
}

// Next ends the wait of one request that can go on, and returns it, or nil. Requests come in order
// of arrival, and before the next turn. The first may take the keys again, so the owner must deal
// with each before it asks for the next.
func (m *Manager) Next(now wire.Time) *Waiter {
	q := &m.waiting
	if q.byTime.Len()+len(m.turns.places) == 0 {
		return nil
	}
	q.wakeUpTo(Log, m.log.applied())
	q.wakeUpTo(Clock, uint64(m.state.Clock()))
	for {
		if w, ok := q.by[woken].Min(); ok {
			q.remove(w)
			m.runReservation(now, w)
			return w
		}
		if now < m.turns.due {
			return nil
		}
		if m.endSilentTurns(now); q.by[woken].Len() == 0 {
			m.passTurns(now)
		}
	}
}

// Overdue ends the wait of one request whose time is over, and returns it, or nil.
func (m *Manager) Overdue(now wire.Time) *Waiter {
	m.forgetCalmKeys(now)
	w, ok := m.waiting.byTime.Min()
	if !ok || w.Until > now {
		return nil
	}
	m.waiting.remove(w)
	return w
}

// NextDeadline returns when a wait or a turn ends by its time, and false if there are none.
func (m *Manager) NextDeadline() (at wire.Time, ok bool) {
	at, ok = m.turns.due, len(m.turns.places) > 0
	if w, waits := m.waiting.byTime.Min(); waits && (!ok || w.Until < at) {
		return w.Until, true
	}
	return at, ok
}

// Claimed returns the number and the size of the transactions with claims.
func (m *Manager) Claimed() (int, txn.Size) { return m.claims.Len(), m.claims.Size() }

// Contenders returns the number of turns, and of requests that wait for a key.
func (m *Manager) Contenders() int { return len(m.turns.places) + m.Count(Key) }

// Delayer returns the client for whose turn, lock or claim the contender with an index waits.
func (m *Manager) Delayer(i int) (wire.Caller, bool) {
	if i < len(m.turns.places) {
		first := m.turns.places[i]
		for steps := 0; first.queued && first.blocker != nil && steps < MaxTurns; steps++ {
			first = first.blocker
		}
		return first.From, first != m.turns.places[i] && first.Purpose != forExpiry
	}
	w, _ := m.waiting.by[Key].GetAt(i - len(m.turns.places))
	if w.command != nil {
		if p, _ := m.barrier(w.command); p != nil {
			return p.From, true
		}
	}
	if all := m.holdersOf(w.Key); len(all) > 0 {
		h, known := m.holders[all[0]]
		return h.from, known
	}
	return wire.Caller{}, false
}

// lockedAt returns since when a transaction has its locks in this term.
func (m *Manager) lockedAt(id txn.ID) wire.Time { return max(m.began, m.holders[id].since) }

// holdersOf returns the transactions that have locked or claimed a key.
func (m *Manager) holdersOf(key []byte) []txn.ID {
	return append(m.state.Holders(key), m.claims.Holders(key)...)
}
