package concurrency

import (
	"bytes"
	"maps"
	"slices"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/leader/times"
	"github.com/anodekv/anode/txn/turn"
)

// keysToWriteLast has the hot keys, with the time at which each was found hot. Clients let the
// shard of such a key vote last.
//
// That costs a caller two round trips, and so does a lock for each writer in line. So a key becomes
// hot when two writers wait behind a third. Then nobody waits any more, and it stays hot for as
// long as its writers overlap.
type keysToWriteLast map[string]wire.Time

func (h keysToWriteLast) add(now wire.Time, key []byte) {
	if len(h) < maxContended || h.has(key) {
		h[string(key)] = now
	}
}

func (h keysToWriteLast) has(key []byte) bool {
	_, found := h[string(key)]
	return found
}

// addCommon adds the keys at which the turn of a commit waits for another one.
func (h keysToWriteLast) addCommon(now wire.Time, waiting, running *Turn) {
	for _, r := range waiting.Written {
		if turn.IsKey(r) && running.Written.Has(r.Start) {
			h.add(now, r.Start)
		}
	}
}

// noteWaitingWriter takes a request that is about to wait.
func (m *Manager) noteWaitingWriter(w *Waiter, e Event) {
	isWriter := func(other *Waiter) bool { return !isRead(other) }
	if e.Cause == Key && isWriter(w) && m.waiting.someAt(e.Key, nil, isWriter) {
		m.hot.add(w.command.Since, e.Key)
	}
}

// HotKey returns a hot key that work writes, or nil.
func (m *Manager) HotKey(work *txn.Work) []byte {
	for i := 0; i < len(work.Writes) && len(m.hot) > 0; i++ {
		if key := work.Writes[i].Key; m.hot.has(key) {
			return key
		}
	}
	return nil
}

// The search for a key that has cooled looks at the first searchedWrites of a transaction, and
// compares them with those of the last searchedCommands in the log.
const searchedWrites, searchedCommands = 16, 8

// KeepHot takes the work of a last Prepare that has arrived. Its key stays hot if a lock would have
// delayed a writer: one that is in the log or in another part of the work, or has overtaken the
// Prepare since the other votes.
//
// The same makes a key hot again that has cooled in a pause. Otherwise clients would forget it, and
// each burst of writers would begin with a queue for its lock.
func (m *Manager) KeepHot(now wire.Time, work *txn.Work, overtaken func(key []byte) bool) {
	key := m.HotKey(work)
	if key == nil {
		m.reheat(now, work, overtaken)
		return
	}
	writesKey := func(c *Command) bool { return indexOfKey(c.Work.Writes, key) >= 0 }
	if writesTwice(work.Writes, key) || overtaken(key) || m.log.lastOf(writesKey) != 0 {
		m.hot.add(now, key)
	}
}

// reheat is [Manager.KeepHot] for work without a hot key. Its time is bounded, because it must
// try several keys.
func (m *Manager) reheat(now wire.Time, work *txn.Work, overtaken func(key []byte) bool) {
	writes := firstWrites(work)
	for i := range writes {
		key := writes[i].Key
		if writesTwice(writes, key) || overtaken(key) || m.log.endsWithWriterOf(key) {
			m.hot.add(now, key)
			return
		}
	}
}

func (l *log) endsWithWriterOf(key []byte) bool {
	c := l.last
	for n := 0; c != nil && n < searchedCommands; n++ {
		if indexOfKey(firstWrites(c.Work), key) >= 0 {
			return true
		}
		c = c.prev
	}
	return false
}

func firstWrites(work *txn.Work) []txn.Write {
	return work.Writes[:min(len(work.Writes), searchedWrites)]
}

func indexOfKey(writes []txn.Write, key []byte) int {
	return slices.IndexFunc(writes, func(w txn.Write) bool { return bytes.Equal(w.Key, key) })
}

func writesTwice(writes []txn.Write, key []byte) bool {
	later := writes[indexOfKey(writes, key)+1:]
	return indexOfKey(later, key) >= 0
}

func (m *Manager) forgetCoolKeys(now wire.Time) {
	maps.DeleteFunc(m.hot, func(_ string, found wire.Time) bool {
		return now.Sub(found) >= max(times.ContendedTime, 2*m.handOver())
	})
}
