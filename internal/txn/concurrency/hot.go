package concurrency

import (
	"bytes"
	"maps"

	"github.com/anodekv/anode/internal/txn/turn"
	"github.com/anodekv/anode/paxos/wire"
	"github.com/anodekv/anode/txn"
)

// hotKeys has the keys that clients should write last, with the time at which each was found hot.
//
// That costs a caller two round trips, and so does a lock for each writer in line. So a key becomes
// hot when two writers wait behind a third. Then nobody waits any more, and it stays hot for as
// long as its writers overlap.
type hotKeys map[string]wire.Time

func (h hotKeys) add(now wire.Time, key []byte) {
	if len(h) < maxContended || h.has(key) {
		h[string(key)] = now
	}
}

func (h hotKeys) has(key []byte) bool {
	_, found := h[string(key)]
	return found
}

// addCommon adds the keys at which the turn of a commit waits for another one.
func (h hotKeys) addCommon(now wire.Time, waiting, running *Turn) {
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

// maxSearched is among how many writes [Manager.KeepHot] searches for a key that has cooled.
const maxSearched = 32

// KeepHot takes the work of a last Prepare that has arrived. Its key stays hot if a lock would have
// delayed a writer: one that is in the log or in another part of the work, or has overtaken the
// Prepare since the other votes.
//
// The same makes a key hot again that has cooled in a pause. Otherwise clients would forget it, and
// each burst of writers would begin with a queue for its lock.
func (m *Manager) KeepHot(now wire.Time, work *txn.Work, overtaken func(key []byte) bool) {
	keep := func(key []byte) {
		writesKey := func(c *Command) bool { return countWrites(c.Work, key) > 0 }
		if countWrites(work, key) > 1 || overtaken(key) || m.log.lastOf(writesKey) != 0 {
			m.hot.add(now, key)
		}
	}
	if key := m.HotKey(work); key != nil {
		keep(key)
		return
	}
	for i := range min(len(work.Writes), maxSearched) {
		keep(work.Writes[i].Key)
	}
}

func countWrites(work *txn.Work, key []byte) (n int) {
	for i := range work.Writes {
		if bytes.Equal(work.Writes[i].Key, key) {
			n++
		}
	}
	return n
}

func (m *Manager) forgetCoolKeys(now wire.Time) {
	maps.DeleteFunc(m.hot, func(_ string, found wire.Time) bool { return now.Sub(found) >= max(ContendedTime, 2*m.handOver()) })
}
