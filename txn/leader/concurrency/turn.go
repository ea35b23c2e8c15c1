package concurrency

import (
	"math"
	"slices"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/turn"
)

// The purposes of local turns, for which no client asks. They bar no command, and exist at one
// shard alone.
const (
	forReservation turn.Purpose = 0
	forExpiry      turn.Purpose = math.MaxUint8
)

// Turn is a turn at this shard, or the wait for one. See package turn. When it has come, younger
// commands stay away from its keys, and [Manager.Next] returns its Waiter.
type Turn struct {
	Waiter
	turn.Keys
	Rank    uint64
	Purpose turn.Purpose
	// Eager means that its attempt may begin while a key is locked, because its reads can wait.
	Eager bool
	// Pipelined means that its attempt takes uncommitted values, and may announce its own.
	Pipelined bool
	announcement

	// queued means that its request is not answered before the turn comes. blocker is the turn for
	// which it has waited last.
	queued  bool
	blocker *Turn
	// endsAt is when it ends unless its client is heard. It is 0 before the turn has come.
	endsAt, heard wire.Time
	ended         bool
	// yielded means that it has let the commands go first that were waiting for a lock.
	yielded bool
	// sparesUntil is until when none of its keys expires. It is 0 before the first one is due.
	sparesUntil wire.Time
	behind      *Turn // of a Sweep: the attempt for whose keys it has queued
}

func (p *Turn) local() bool { return p.Purpose == forReservation || p.Purpose == forExpiry }

func (p *Turn) spoiledBy(work *txn.Work) bool {
	_, spoiled := p.Spoils(work)
	return spoiled
}

// Queued reports whether the turn waits for other turns.
func (p *Turn) Queued() bool { return p.queued }

// Granted reports whether the turn has come, and has not ended.
func (p *Turn) Granted() bool { return p.endsAt != 0 && !p.ended }

// Turn returns the turn that a user has asked for with a rank, or nil.
func (m *Manager) Turn(rank uint64, user wire.CredentialID) *Turn {
	for _, p := range m.turns.places[m.turns.first(rank):] {
		if p.Rank != rank {
			break
		}
		if !p.local() && p.From.Ticket.Credential == user {
			return p
		}
	}
	return nil
}

// Turns returns the turns of clients.
func (m *Manager) Turns() []*Turn {
	return slices.DeleteFunc(slices.Clone(m.turns.places), func(p *Turn) bool { return p.Purpose == forExpiry })
}

// Outdated reports whether the request for a turn comes after its end, or after a later request.
func (m *Manager) Outdated(p *Turn) bool {
	old := m.Turn(p.Rank, p.From.Ticket.Credential)
	return p.ended || m.turns.isLate(p.Nonce) || old != nil && int64(p.Nonce-old.Nonce) < 0
}

// Ask lets a turn wait, in place of an earlier one with its rank. It returns false if there is no
// room.
func (m *Manager) Ask(now wire.Time, p *Turn) bool {
	old := m.Turn(p.Rank, p.From.Ticket.Credential)
	if old != nil {
		m.Remove(old)
	}
	added := m.turns.add(now, p)
	if added && old != nil && old.endsAt != 0 && !old.Pipelined { // what the attempt has read so far stays stable
		p.sparesUntil, p.yielded = old.sparesUntil, true
		m.turns.grant(p, now.Add(m.Silence))
	}
	return added
}

// Heard says that the client of a turn is alive.
func (m *Manager) Heard(now wire.Time, p *Turn) {
	if p.heard = now; p.Granted() && !p.announced() {
		m.turns.grant(p, now.Add(m.Silence))
	}
}

// End ends a turn that its client needs no longer.
func (m *Manager) End(p *Turn) {
	q := &m.turns
	q.recent[q.used%uint64(len(q.recent))] = p.Nonce
	q.used++
	m.Remove(p)
}

// Remove ends a turn. A copy of its request can get it again.
func (m *Manager) Remove(p *Turn) {
	if p.ended {
		return
	}
	m.turns.remove(p)
	if p.endsAt == 0 || p.local() {
		return
	}
	m.voidFollowers(p)
	for _, spans := range [...]turn.Spans{p.Stable, p.Written} {
		m.waiting.wakeCommands(&txn.Work{Ranges: spans})
	}
}

// passTurns begins the turns that have come.
func (m *Manager) passTurns(now wire.Time) {
	q := &m.turns
	q.due = math.MaxInt64
	var gone []*Turn
	for i, p := range q.places {
		switch {
		case !p.queued:
		case p.Purpose == forReservation && !m.keepsWaiting(now, p):
			gone = append(gone, p)
			m.callUp(now, p)
		case !q.blocked(i):
			q.grant(p, now.Add(m.Silence))
			m.callUp(now, p)
		case p.Purpose == turn.ForCommit && p.blocker != nil && !p.blocker.queued:
			m.hot.addCommon(now, p, p.blocker)
		}
		if p.endsAt != 0 {
			q.due = min(q.due, p.endsAt)
		}
	}
	for _, p := range gone {
		q.remove(p)
	}
}

// callUp wakes the request for a turn. The time for its other waits begins now.
func (m *Manager) callUp(now wire.Time, p *Turn) {
	if p.queued = false; p.Purpose != forExpiry {
		p.Until = now.Add(m.Read)
		m.waiting.add(&p.Waiter, Event{})
	}
}

// endSilentTurns ends the turns whose time is over. Other clients may have died together with a
// silent one, and each would delay the rest. So all silent ones lose their places. A live client
// gets its place back with its next copy.
func (m *Manager) endSilentTurns(now wire.Time) {
	q, silent := &m.turns, false
	var over []*Turn // the end of one can end others
	for _, p := range slices.Backward(q.granted) {
		if p.endsAt <= now {
			over = append(over, p)
		}
	}
	for _, p := range over {
		switch {
		case p.ended:
		case p.local():
			m.contended.forget(p)
			m.End(p)
		default:
			silent = true
			m.Remove(p)
		}
	}
	for i := len(q.places) - 1; silent && i >= 0; i-- {
		if p := q.places[i]; p.endsAt == 0 && !p.local() && now.Sub(p.heard) >= m.Silence {
			q.remove(p)
		}
	}
}

// Begin returns what the answer to a request for a turn must wait for: earlier writers of its keys.
//
// A commit, and the reads of an eager attempt, can wait for a lock themselves. They then travel
// while the key is still locked. A transaction in doubt may keep its locks for long. The turn then
// ends, because it would keep the writers of all its other keys waiting, too, also at other shards.
func (m *Manager) Begin(now wire.Time, p *Turn) (e Event, waits bool) {
	if !p.Granted() {
		return Event{}, false
	}
	if n := m.log.lastOf(func(c *Command) bool { return p.spoiledBy(c.Work) && c.BarredAt == nil && !p.follows(c.own) }); n != 0 {
		return Event{Cause: Log, Value: n}, true
	}
	key, since, locked := m.oldestWriter(p)
	passed := locked && m.waiting.letPass(p, key)
	goesAhead := p.Purpose == turn.ForCommit || p.Purpose == turn.ForAttempt && p.Eager && !p.Pipelined && !passed
	switch age := now.Sub(since); {
	case !locked, goesAhead && age < m.Silence/2:
		p.yielded = true
		m.Heard(now, p)
	case age < m.Silence:
		return Event{Cause: Key, Key: key, Latest: since.Add(m.Silence)}, true
	default:
		m.Remove(p)
	}
	return Event{}, false
}

// letPass lets the Submits that wait for a locked key go before a turn, once. Otherwise they would
// never find the key free while one turn follows the other. It reports whether there are any.
func (q *waitQueue) letPass(p *Turn, key []byte) (some bool) {
	for _, w := range q.at(&txn.Work{Reads: []txn.Read{{Key: key}}}) {
		if w.Kind == wire.KindSubmit && !p.yielded {
			w.command.passes, some = p, true
		}
	}
	p.yielded = true
	return some
}

// oldestWriter returns the key of a turn that a prepared transaction has been writing for longest.
func (m *Manager) oldestWriter(p *Turn) (key []byte, since wire.Time, found bool) {
	consider := func(locked []byte, id txn.ID) bool {
		if at := m.lockedAt(id); !found || at < since {
			key, since, found = locked, at, true
		}
		return true
	}
	for _, spans := range [...]turn.Spans{p.Stable, p.Written} {
		for _, r := range spans {
			if !turn.IsKey(r) {
				m.state.Writes(r.Start, r.End, false)(consider)
			} else if id, locked := m.state.Writer(r.Start); locked {
				consider(r.Start, id)
			}
		}
	}
	return key, since, found
}
