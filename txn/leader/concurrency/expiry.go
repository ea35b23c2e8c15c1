package concurrency

import (
	"slices"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/leader/times"
	"github.com/anodekv/anode/txn/turn"
)

// A Sweep is one more writer. It leaves out the keys that others hold, and is the next to get them:
//
//   - An attempt keeps its keys, or it could never commit if one expires during each attempt. The
//     Sweep queues behind its turn.
//   - A locked key stays, and further Prepares wait for the Sweep. Otherwise the key would never
//     expire while the transactions that read it overlap.

// maxLockedDue bounds the keys at which Prepares wait for a Sweep.
const maxLockedDue = 16

// expiry is the state of the removal of expired keys.
type expiry struct {
	sweeping bool      // a Sweep is planned and not applied
	rested   wire.Time // the end of the pause after the last search
	// locked has the oldest keys that are due and locked. freed means that locks have ended since.
	locked []txn.Range
	freed  bool
}

// lockedIn returns a key of some work that is due and locked.
func (e *expiry) lockedIn(work *txn.Work) (key []byte, found bool) {
	for i := range e.locked {
		one := turn.Keys{Written: e.locked[i : i+1]}
		if _, barred := one.Bars(work, true); barred {
			return one.Written[0].Start, true
		}
	}
	return nil, false
}

// NextSweep returns the earliest time for [Manager.PlanSweep], and false while a Sweep is in the
// log. awaited means that others wait for that call, even if no key is due.
func (m *Manager) NextSweep() (at wire.Time, awaited, ok bool) {
	e := &m.expiry
	if e.freed || slices.ContainsFunc(m.turns.granted, expires) {
		return e.rested.Add(-times.SweepInterval), true, !e.sweeping // a short pause can come later
	}
	return e.rested.Add(times.SweepInterval), false, !e.sweeping
}

func expires(p *Turn) bool { return p.Purpose == forExpiry }

// PlanSweep returns the work of a Sweep until a time, and the keys that it must spare. Unless the
// work is nil, it must be passed to [Manager.Logged].
func (m *Manager) PlanSweep(now wire.Time, until txn.Timestamp) (work *txn.Work, spared turn.Spans) {
	e := &m.expiry
	m.waiting.wakeCommands(&txn.Work{Ranges: e.locked})
	*e = expiry{rested: max(e.rested, now)}
	deletes, more := m.state.Sweepable(until, func(key []byte, locked bool) bool {
		if span, held := m.heldByRun(now, key); held {
			spared, locked = append(spared, span), true
		} else if len(e.locked) < maxLockedDue && (locked || m.claims.Locked(key)) {
			e.locked = append(e.locked, turn.Key(key))
		}
		if locked {
			e.rested = e.rested.Add(times.HeldRest)
		}
		return locked
	})
	work = &txn.Work{Writes: deletes}
	for _, p := range slices.Backward(m.turns.granted) {
		if expires(p) && more && p.behind.spoiledBy(work) {
			m.Heard(now, p)
		} else if expires(p) {
			m.Remove(p)
		}
	}
	if e.sweeping = len(deletes) > 0; !e.sweeping {
		return nil, nil
	}
	return work, turn.Join(spared).Coarsen(turn.MaxSpans)
}

// heldByRun returns the span in which an attempt has a key that is due. At its first such key, the
// Sweep takes a place behind it.
func (m *Manager) heldByRun(now wire.Time, key []byte) (span txn.Range, held bool) {
	for _, p := range m.turns.granted {
		if span, held = p.Stable.Find(key); !held || p.Purpose != turn.ForAttempt {
			continue
		}
		if p.sparesUntil == 0 {
			p.sparesUntil = now.Add(turn.MaxLength)
			m.turns.add(now, &Turn{Purpose: forExpiry, behind: p, Keys: turn.Keys{Written: turn.Spans{turn.Key(key)}}})
		}
		if now < p.sparesUntil {
			return span, true
		}
	}
	return txn.Range{}, false
}
