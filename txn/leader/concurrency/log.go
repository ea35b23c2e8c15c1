package concurrency

import (
	"slices"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/leader/times"
)

// maxFollowedReads bounds the reads of a transaction behind whose Commit others are logged, because
// they are searched for each of those.
const maxFollowedReads = 256

// log has what is logged and not applied.
type log struct {
	first, last *Command
	count       uint64 // of the commands that were ever logged
	// promised is the number of the last command for which an early reply has said yes.
	promised uint64
	// commits are transactions whose Commits are in the log, in order. The entries of the first
	// sealed ones are complete.
	commits []txn.ID
	sealed  int
}

// logEntry is the state of a command in the log.
type logEntry struct {
	number            uint64 // 0 outside of the log
	prev, next        *Command
	claimed, promised bool
}

// applied returns the number up to which all commands have left the log.
func (l *log) applied() uint64 {
	if l.first == nil {
		return l.count
	}
	return l.first.number - 1
}

func (l *log) add(c *Command) {
	l.count++
	if c.number, c.prev = l.count, l.last; l.last == nil {
		l.first = c
	} else {
		l.last.next = c
	}
	l.last = c
}

func (l *log) remove(c *Command) {
	if c.prev == nil {
		l.first = c.next
	} else {
		c.prev.next = c.next
	}
	if c.next == nil {
		l.last = c.prev
	} else {
		c.next.prev = c.prev
	}
	c.logEntry = logEntry{}
}

// lastOf returns the number of the last command that matches, or 0.
func (l *log) lastOf(matches func(*Command) bool) uint64 {
	for c := l.last; c != nil; c = c.prev {
		if matches(c) {
			return c.number
		}
	}
	return 0
}

// LastLogged returns the number of the last command in the log that is not applied, or 0.
func (m *Manager) LastLogged() uint64 { return m.log.lastOf(func(*Command) bool { return true }) }

// Logged says that a command is appended to the log. It must stay as it is until [Manager.Applied]
// or [Manager.Drop]. If mayClaim is false, nobody waits for it.
func (m *Manager) Logged(now wire.Time, c *Command, mayClaim bool) {
	m.log.add(c)
	m.announcerLogged(now, c)
	if c.Last { // its other locks last until the disks have it
		c.Urgent = true
		return
	}
	if !c.locks() || !mayClaim || m.claims.Work(c.ID) != nil {
		c.Urgent = false
		return
	}
	c.Urgent = c.Urgent || c.Rank != 0 || m.wantedNext(c)
	m.holders[c.ID] = holder{c.From, now, c.number, c.Rank, c.Urgent}
	if c.claimed = !c.doomed && c.BarredAt == nil; c.claimed {
		m.claims.Lock(c.ID, c.Work)
	}
}

// wantedNext reports whether other requests already wait for keys of a Prepare that may succeed.
func (m *Manager) wantedNext(c *Command) bool {
	return !c.doomed && (c.arrival != 0 && m.Count(woken) > 0 || len(m.turns.places) > 1 && m.contended.writtenBy(c.Work))
}

// Applied says that a command is applied. If it is not valid, lostAt is the key of its conflict, or
// nil.
func (m *Manager) Applied(now wire.Time, c *Command, valid bool, lostAt []byte) {
	m.leave(c)
	m.Validated(c.Work, valid)
	if c.BarredAt != nil {
		lostAt = c.BarredAt
	}
	m.contended.lost(now, c.Work, lostAt)
	if p := c.own; p != nil && !p.ended && !p.queued && (valid || p.Pipelined) {
		p.fulfilled = valid
		m.End(p)
	}
}

// Drop forgets a command that waits or is logged. It ends no turn. If the log has no room for a
// Sweep, time must pass before the next one.
func (m *Manager) Drop(c *Command) {
	if m.leave(c); c.Kind == wire.KindSweep {
		m.expiry.rested = m.expiry.rested.Add(2 * times.SweepInterval)
	}
}

func (m *Manager) leave(c *Command) {
	if m.Cancel(&c.Waiter); c.number == 0 {
		return
	}
	claimed := c.claimed
	if m.log.remove(c); c.Kind == wire.KindSweep {
		m.expiry.sweeping = false
	}
	if !c.locks() {
		return
	}
	if claimed {
		m.claims.Unlock(c.ID)
	}
	if locks, _ := m.state.Vote(c.ID); locks == nil {
		m.Released(c.ID, c.Work)
	}
}

// Released says that a transaction has no locks any more.
func (m *Manager) Released(id txn.ID, work *txn.Work) {
	delete(m.holders, id)
	m.waiting.wakeAt(work)
	if _, due := m.expiry.lockedIn(work); due {
		m.expiry.freed = true
	}
}

// Wanted reports whether a request may want the keys of a prepared transaction. Otherwise its
// Commit need not be reported.
func (m *Manager) Wanted(id txn.ID) bool { return m.Count(Key) > 0 || m.holders[id].urgent }

// CommitLogged says that a valid Commit is appended to the log. Commands that need its keys follow
// it at once. Reads do not.
func (m *Manager) CommitLogged(id txn.ID) {
	if locks, _ := m.state.Vote(id); locks != nil && len(locks.Reads) <= maxFollowedReads && !slices.Contains(m.log.commits, id) {
		m.log.commits = append(m.log.commits, id)
		m.wakeCommands(id)
	}
}

// CommitSealed says that the entry with a Commit takes no further commands.
func (m *Manager) CommitSealed(id txn.ID) {
	if i := slices.Index(m.log.commits, id); i >= m.log.sealed {
		m.log.sealed = i + 1
		m.wakeCommands(id)
	}
}

// CommitEnded says that a Commit is applied, or has not been logged after all.
func (m *Manager) CommitEnded(id txn.ID) {
	if i := slices.Index(m.log.commits, id); i >= 0 {
		if m.log.commits = slices.Delete(m.log.commits, i, i+1); i < m.log.sealed {
			m.log.sealed--
		}
	}
}

func (m *Manager) wakeCommands(behind txn.ID) {
	if locks, _ := m.state.Vote(behind); locks != nil {
		m.waiting.wakeCommands(locks)
	}
}
