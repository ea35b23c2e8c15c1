package concurrency

import (
	"slices"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/turn"
)

// Command is a writer on its way through the log. Its kind is Submit, Prepare or Sweep.
type Command struct {
	Waiter
	ID   txn.ID
	Work *txn.Work
	// Rank is that of its turn, or 0. User owns the turn.
	Rank  uint64
	User  wire.CredentialID
	Since wire.Time // when it arrived
	// Patient means that it delays nobody else while it waits. That is never true of a Prepare.
	Patient bool
	// Follows means that its caller may have the answer for a transaction that still holds locks.
	Follows bool
	// Urgent means that somebody will wait for its locks. Its client or [Manager.Logged] says so.
	Urgent bool
	// Last means that it is a Prepare which commits at once. It has locks at other shards, and
	// takes none here.
	Last bool
	// Awaited means that a request waits for its locks at another shard.
	Awaited bool

	// BarredAt is the key at which it has given way. Blocked means that it fails only because
	// others are in its way, so that it can be sent again.
	BarredAt []byte
	Blocked  bool

	// own is its turn when it arrived. Its client may ask for the next one before it is applied.
	own    *Turn
	passes *Turn // lets it go first
	doomed bool  // it will fail, so it claims nothing
	// lateFrom is the first number in the log since it waits for readers, or 0.
	lateFrom uint64
	logEntry
}

func (c *Command) locks() bool { return c.Kind == wire.KindPrepare && !c.Last }

// readSet returns the reads that a writer makes outdated, so that the transaction must run again.
// Its requirements are not among them, because it would send the same ones.
func (c *Command) readSet() *txn.Work {
	reads := slices.DeleteFunc(slices.Clone(c.Work.Reads), func(r txn.Read) bool { return r.IsRequirement() })
	return &txn.Work{Reads: reads, Ranges: c.Work.Ranges}
}

// Verdict says what becomes of a command.
type Verdict uint8

const (
	// Go: it is logged.
	Go Verdict = iota
	// Wait: it waits for a key.
	Wait
	// GiveWay: it is logged behind a refusal.
	GiveWay
)

// Sequence returns the verdict on a transaction, and the key that is in its way. It must be called
// again after each wait. If c.Until is 0, the time for its waits begins.
func (m *Manager) Sequence(now wire.Time, c *Command) (Verdict, []byte) {
	if c.command, c.doomed, c.Blocked = c, false, false; c.Until == 0 {
		c.Until, c.own = now.Add(m.patience(c)), m.turnOf(c)
	}
	if verdict, key := m.awaitAnnouncers(now, c); verdict != Go {
		return verdict, key
	}
	p, barredAt := m.barrier(c)
	key, locked := m.blocker(c, c.Work)
	switch {
	case p == nil && !locked:
		if key, due := m.expiry.lockedIn(c.Work); due && c.locks() {
			if m.mayWait(now, c, key) {
				return Wait, key
			}
			return GiveWay, key
		}
		c.doomed = c.locks() && len(m.log.commits) > 0 && m.readsLocked(c)
	case !m.canSucceed(c):
		c.doomed = true
	case p != nil:
		return m.yield(now, c, p), barredAt
	case m.mayWait(now, c, key) && !m.overtaken(c, key):
		return Wait, key
	default: // the log votes it down
		_, outdated := m.blocker(c, c.readSet())
		c.doomed, c.Blocked = true, !outdated
	}
	return Go, nil
}

// patience returns how long a command may wait for a lock. A patient one waits until transaction
// recovery has settled the holder.
func (m *Manager) patience(c *Command) wire.Duration {
	switch {
	case c.Patient:
		return m.Read
	case m.turnOf(c) != nil:
		return max(m.brief(), m.Silence/2) // those locks are older than its turn
	}
	return m.brief()
}

func (m *Manager) turnOf(c *Command) *Turn {
	if c.Rank == 0 {
		return nil
	}
	return m.Turn(c.Rank, c.User)
}

// barrier returns an older turn that keeps a command out of the log, and the key, or nil. A
// command without a turn is younger than all.
func (m *Manager) barrier(c *Command) (*Turn, []byte) {
	if own := m.turnOf(c); own != nil && own.Purpose == turn.ForTimestamp {
		return nil, nil
	}
	for _, p := range m.turns.granted {
		if p.local() || p == c.passes || c.ignores(p) {
			continue
		}
		if key, barred := p.Bars(c.Work, c.locks()); barred {
			return p, key
		}
	}
	return nil, nil
}

// ignores reports whether a command need not respect a turn, because it is older. In a pipeline the
// announcements decide the order, and the age does not count.
func (c *Command) ignores(p *Turn) bool {
	if p.holdsBack(c.Rank) {
		return p.logged || c.own.inPipeline() && c.own.Excludes(&p.Keys)
	}
	return c.Rank != 0 && c.Rank <= p.Rank
}

// yield returns the verdict on a command that would spoil a turn. It cannot wait for long, so its
// client must ask for a turn itself. A Prepare may hold locks at other shards that the turn needs.
// The same goes for a reservation here, behind which the turn's own blocker may wait. And each open
// transaction holds back the low-water mark of its client.
func (m *Manager) yield(now wire.Time, c *Command, p *Turn) Verdict {
	_, outdated := p.Outdates(c.readSet())
	if p.Pipelined { // the next turn begins before this one ends
		c.Until = now
	}
	if c.Until = min(c.Until, c.Since.Add(m.brief())); c.Kind == wire.KindSubmit && !m.hasReservation(c) && !outdated && now < c.Until {
		return Wait
	}
	c.Blocked = !outdated
	return GiveWay
}

// blocker returns a key of work that will be locked when the log reaches a command.
func (m *Manager) blocker(c *Command, work *txn.Work) (key []byte, blocked bool) {
	ending := m.log.commits
	if c.locks() && len(ending) > m.log.sealed && slices.ContainsFunc(c.Work.Writes, m.waiting.readsWait) {
		ending = ending[:m.log.sealed] // reads are answered only between two entries
	}
	if key, blocked = m.state.BlockerAfter(ending, c.ID, work); blocked {
		return key, true
	}
	return m.claims.Blocker(c.ID, work)
}

func isRead(w *Waiter) bool { return w.command == nil }

// readsLocked reports whether a prepared transaction writes a key that a command has read.
func (m *Manager) readsLocked(c *Command) bool {
	_, locked := m.state.BlockerAfter(nil, c.ID, &txn.Work{Reads: c.Work.Reads})
	return locked
}

// canSucceed reports whether a command can be valid when its keys are free. Ranges are validated
// only before the first wait, because that takes long and one lock can wake thousands of commands.
func (m *Manager) canSucceed(c *Command) bool {
	return c.arrival > 0 && len(c.Work.Ranges) > 0 || m.state.ReadsHold(c.Work)
}

// mayWait reports whether a command may wait for the holders of a key. It waits longer for an
// earlier transaction of its own client.
func (m *Manager) mayWait(now wire.Time, c *Command, key []byte) bool {
	older := func(id txn.ID) bool { return m.holders[id].rank != 0 && m.holders[id].rank < c.Rank }
	if c.Awaited && (c.Rank == 0 || slices.ContainsFunc(m.holdersOf(key), older)) {
		return false
	}
	if now >= c.Until && c.Follows && now.Sub(c.Since) < m.Silence && m.state.BlockedByOwn(c.ID, c.Work) {
		c.Until = now.Add(m.brief())
	}
	return now < c.Until
}

// overtaken reports whether a further reader has locked a key while a writer was waiting for the
// earlier ones. Readers share their locks, so that could go on for ever. The writer needs a turn.
func (m *Manager) overtaken(c *Command, key []byte) bool {
	_, written := m.state.Writer(key)
	_, claimed := m.claims.Writer(key)
	if written || claimed || c.own != nil && c.own.Granted() && c.own.Written.Has(key) {
		c.lateFrom = 0
		return false
	}
	if c.lateFrom == 0 {
		c.lateFrom = m.log.count + 1
		return false
	}
	readers := m.holdersOf(key) // large ones can be missing
	return len(readers) == 0 || slices.ContainsFunc(readers, func(id txn.ID) bool { return m.holders[id].number >= c.lateFrom })
}

// AwaitedElsewhere says that a request waits for the locks of a Prepare at another shard. If the
// Prepare waits here, that may be a deadlock. So it goes on waiting only if it has a turn, and the
// holders have no older one. No cycle consists of such waits alone.
func (m *Manager) AwaitedElsewhere(from wire.Caller, seq uint64) {
	if w := m.waiting.byName[Name{wire.KindPrepare, from, seq}]; w != nil {
		w.command.Awaited = true
		m.waiting.wake(w)
	}
}
