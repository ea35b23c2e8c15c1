package concurrency

import (
	"bytes"
	"slices"

	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/occ"
)

// A read waits for each write that its client may have reported, although it is not applied: that
// of a prepared transaction, and that of an early reply. Neither the old value nor the new one is a
// safe answer then. A read never waits for a claim or for the turn of another transaction.

// LockedKey returns a key for which a read at a time must wait. Zero is the present.
func (m *Manager) LockedKey(time txn.Timestamp, keys ...[]byte) (key []byte, found bool) {
	for _, key := range keys {
		if writer, locked := m.state.Writer(key); locked && m.mayCommitBy(writer, time) {
			return key, true
		}
	}
	return nil, false
}

// LockedIn is [Manager.LockedKey] for a scan. It returns the first such key in its direction.
func (m *Manager) LockedIn(time txn.Timestamp, start, end []byte, reverse bool) (key []byte, found bool) {
	for key, writer := range m.state.Writes(start, end, reverse) {
		if m.mayCommitBy(writer, time) {
			return key, true
		}
	}
	return nil, false
}

// mayCommitBy reports whether a prepared transaction may commit at or before a time. It cannot
// commit before its vote.
func (m *Manager) mayCommitBy(writer txn.ID, time txn.Timestamp) bool {
	_, voted := m.state.Vote(writer)
	return time == 0 || voted <= time
}

// Promise says that an early reply has said yes to a command in the log.
func (m *Manager) Promise(c *Command) {
	c.promised, m.log.promised = true, max(m.log.promised, c.number)
}

// Promised returns the number of the last command that must be applied before a read of the present
// is answered, or 0. The read has keys, or work that is not nil. Nobody waits for later promises.
func (m *Manager) Promised(keys [][]byte, work *txn.Work) uint64 {
	if m.IsApplied(m.log.promised) {
		return 0
	}
	read := func(w txn.Write) bool {
		return slices.ContainsFunc(keys, func(key []byte) bool { return bytes.Equal(key, w.Key) })
	}
	return m.log.lastOf(func(c *Command) bool {
		return c.promised && (work != nil && occ.Conflict(c.Work, work) || slices.ContainsFunc(c.Work.Writes, read))
	})
}

// IsApplied reports whether the command with a number has left the log.
func (m *Manager) IsApplied(number uint64) bool { return number <= m.log.applied() }
