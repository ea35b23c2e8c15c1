package concurrency

import (
	"bytes"
	"cmp"
	"slices"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
	"github.com/tidwall/btree"
)

// Cause is the kind of event for which a request waits.
type Cause uint8

const (
	woken Cause = iota
	// Key: a lock, a claim or a turn frees a key.
	Key
	// Log: the command with a number is applied.
	Log
	// Clock: the shard's clock reaches a time.
	Clock
	// Room: an answer of some bytes fits. The owner ends that wait.
	Room
	causes
)

// Event is what a request waits for. All causes but Key have a value.
type Event struct {
	Cause Cause
	Key   []byte
	Value uint64
	// Latest, if not 0, ends the wait before the request's own time is over.
	Latest wire.Time
}

// Name is equal for the copies of one request. The nonce of a command is its sequence number.
type Name struct {
	Kind  wire.Kind
	From  wire.Caller
	Nonce uint64
}

// Waiter is a request that can wait. Its fields must not change while it does.
type Waiter struct {
	Name
	Event
	// Request is the owner's value. Bytes is its memory, unless it is a command.
	Request any
	Bytes   int
	Until   wire.Time

	arrival uint64 // the order of the first waits
	waits   bool
	// One of these may contain the Waiter.
	command *Command
	turn    *Turn
}

// Waits reports whether the request waits for an event.
func (w *Waiter) Waits() bool { return w.waits }

// class puts the reads at a key before its commands, so that a search for them ends early.
func (w *Waiter) class() int {
	if isRead(w) {
		return 0
	}
	return 1
}

// waitQueue has the requests that wait for events.
type waitQueue struct {
	arrivals uint64
	by       [causes]*btree.BTreeG[*Waiter]
	byTime   *btree.BTreeG[*Waiter] // all
	byName   map[Name]*Waiter
	bytes    int
	pivot    Waiter
}

func newWaitQueue() waitQueue {
	tree := func(compare func(a, b *Waiter) int) *btree.BTreeG[*Waiter] {
		return btree.NewBTreeGOptions(func(a, b *Waiter) bool {
			return cmp.Or(compare(a, b), cmp.Compare(a.arrival, b.arrival)) < 0
		}, btree.Options{NoLocks: true})
	}
	byArrival := func(*Waiter, *Waiter) int { return 0 }
	byValue := func(a, b *Waiter) int { return cmp.Compare(a.Value, b.Value) }
	byKey := func(a, b *Waiter) int { return cmp.Or(bytes.Compare(a.Key, b.Key), a.class()-b.class()) }
	return waitQueue{
		by:     [...]*btree.BTreeG[*Waiter]{woken: tree(byArrival), Key: tree(byKey), Log: tree(byValue), Clock: tree(byValue), Room: tree(byArrival)},
		byTime: tree(func(a, b *Waiter) int { return cmp.Compare(a.Until, b.Until) }),
		byName: map[Name]*Waiter{},
	}
}

func (q *waitQueue) add(w *Waiter, e Event) {
	if w.arrival == 0 {
		q.arrivals++
		w.arrival = q.arrivals
	}
	w.Event, w.waits = e, true
	q.by[e.Cause].Set(w)
	q.byTime.Set(w)
	q.byName[w.Name] = w
	q.bytes += w.Bytes
}

func (q *waitQueue) remove(w *Waiter) {
	w.waits = false
	q.by[w.Cause].Delete(w)
	q.byTime.Delete(w)
	delete(q.byName, w.Name)
	q.bytes -= w.Bytes
}

func (q *waitQueue) wake(w *Waiter) {
	q.by[w.Cause].Delete(w)
	w.Cause = woken
	q.by[woken].Set(w)
}

// wakeUpTo wakes those that wait for at most a value.
func (q *waitQueue) wakeUpTo(c Cause, value uint64) {
	for w, ok := q.by[c].Min(); ok && w.Value <= value; w, ok = q.by[c].Min() {
		q.wake(w)
	}
}

// wakeAt wakes those that wait for a key of some work.
func (q *waitQueue) wakeAt(work *txn.Work) {
	for _, w := range q.at(work) {
		q.wake(w)
	}
}

// wakeCommands does so only with commands.
func (q *waitQueue) wakeCommands(work *txn.Work) {
	for _, w := range slices.DeleteFunc(q.at(work), isRead) {
		q.wake(w)
	}
}

// at returns those that wait for a key of some work, some of them twice.
func (q *waitQueue) at(work *txn.Work) (found []*Waiter) {
	q.some(work, func(w *Waiter) bool {
		found = append(found, w)
		return false
	})
	return found
}

// some reports whether one of those that wait for a key of some work matches.
func (q *waitQueue) some(work *txn.Work, matches func(*Waiter) bool) bool {
	return q.by[Key].Len() > 0 && (slices.ContainsFunc(work.Writes, func(w txn.Write) bool { return q.someAt(w.Key, nil, matches) }) ||
		slices.ContainsFunc(work.Reads, func(r txn.Read) bool { return q.someAt(r.Key, nil, matches) }) ||
		slices.ContainsFunc(work.Ranges, func(r txn.Range) bool { return q.someAt(r.Start, &r, matches) }))
}

// someAt does so for one key, or for a range that starts with it.
func (q *waitQueue) someAt(key []byte, r *txn.Range, matches func(*Waiter) bool) (found bool) {
	q.pivot.Key = key
	q.by[Key].Ascend(&q.pivot, func(w *Waiter) bool {
		if r == nil && !bytes.Equal(w.Key, key) || r != nil && !r.Covers(w.Key) {
			return false
		}
		found = matches(w)
		return !found
	})
	return found
}

// readsWait reports whether a read waits for the key of a write.
func (q *waitQueue) readsWait(at txn.Write) (found bool) {
	q.someAt(at.Key, nil, func(first *Waiter) bool {
		found = isRead(first)
		return true
	})
	return found
}

// Wait lets a request wait for an event.
func (m *Manager) Wait(w *Waiter, e Event) {
	if e.Latest != 0 {
		w.Until = min(w.Until, e.Latest)
	}
	e.Key = bytes.Clone(e.Key)
	m.noteWaitingWriter(w, e)
	m.waiting.add(w, e)
	m.pauseReservation(w)
}

// Cancel ends the wait of a request, if it waits.
func (m *Manager) Cancel(w *Waiter) {
	if w.waits {
		m.waiting.remove(w)
	}
}

// Waiter returns the request of a name that waits for an event, or nil.
func (m *Manager) Waiter(n Name) *Waiter {
	if len(m.waiting.byName) == 0 {
		return nil
	}
	return m.waiting.byName[n]
}

// Awaited reports whether a request waits for a key of some work.
func (m *Manager) Awaited(work *txn.Work) bool {
	return m.waiting.some(work, func(*Waiter) bool { return true })
}

// Count returns the number of requests that wait for a cause.
func (m *Manager) Count(c Cause) int { return m.waiting.by[c].Len() }

// Size returns the number and the memory of the requests that wait for events.
func (m *Manager) Size() (requests, bytes int) { return m.waiting.byTime.Len(), m.waiting.bytes }

// For returns the requests that wait for a cause.
func (m *Manager) For(c Cause) []*Waiter { return m.waiting.by[c].Items() }

// All returns the requests that wait for an event or a turn.
func (m *Manager) All() []*Waiter {
	all := m.waiting.byTime.Items()
	for _, p := range m.Turns() {
		if p.queued {
			all = append(all, &p.Waiter)
		}
	}
	return all
}
