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

// If many transactions read a key in order to write it, all but one fail. So after a conflict on a
// key, a read for update gets a short turn without asking: a reservation. Commands do not name
// reservations, so these delay only other turns. A transaction has only one such read.

const (
	// MaxUnwritten is the number of transactions in a row that only read a key, after which it is
	// not contended any more. Readers need not take turns.
	MaxUnwritten = 4
	maxContended = 1024 // keys
)

// keysToReserve has the contended keys, which a read for update reserves.
type keysToReserve struct {
	keys     map[string]*contention
	forgetAt wire.Time
}

type contention struct {
	last      wire.Time
	unwritten int // see MaxUnwritten
}

func (s *keysToReserve) has(key []byte) bool { return len(s.keys) > 0 && s.keys[string(key)] != nil }

func (s *keysToReserve) writtenBy(work *txn.Work) bool {
	return slices.ContainsFunc(work.Writes, func(w txn.Write) bool { return s.has(w.Key) })
}

// lost records a conflict on a key, if the loser wanted to write it.
func (s *keysToReserve) lost(now wire.Time, work *txn.Work, key []byte) {
	if key == nil || !slices.ContainsFunc(work.Writes, func(w txn.Write) bool { return bytes.Equal(w.Key, key) }) {
		return
	}
	if k := s.keys[string(key)]; k != nil {
		k.last = now
	} else if len(s.keys) < maxContended {
		s.keys[string(key)] = &contention{last: now}
	}
}

// forget ends the contention on the keys of a reservation that has expired. The next callers may be
// gone or slow as well, and each would delay all others.
func (s *keysToReserve) forget(p *Turn) {
	for _, r := range p.Written {
		delete(s.keys, string(r.Start))
	}
}

// Contended reports whether reads for update reserve a key.
func (m *Manager) Contended(key []byte) bool { return m.contended.has(key) }

// Reservation returns the turn for a read for update whose transaction began at some rank. That is
// nil if the read needs none. For a new read, it must be filled in and passed to [Manager.Reserve].
func (m *Manager) Reservation(name Name, rank uint64, keys [][]byte) (p *Turn, isNew bool) {
	var spans turn.Spans
	for _, key := range keys {
		if len(keys) <= txn.MaxQueuedKeys && m.contended.has(key) {
			spans = append(spans, turn.Key(key))
		}
	}
	if len(spans) == 0 || m.turns.isLate(name.Nonce) {
		return nil, false
	}
	if i := slices.IndexFunc(m.turns.places, func(p *Turn) bool { return p.Nonce == name.Nonce && p.Name == name }); i >= 0 {
		return m.turns.places[i], false
	}
	spans = turn.Join(spans)
	return &Turn{Waiter: Waiter{Name: name}, Keys: turn.Keys{Stable: spans, Written: spans}, Rank: rank}, true
}

// Reserve lets a reservation wait. It returns false if there is no room.
func (m *Manager) Reserve(now wire.Time, p *Turn) bool { return m.turns.add(now, p) }

// keepsWaiting reports whether a read still wants its reservation. Keys stay contended while reads
// wait for them.
func (m *Manager) keepsWaiting(now wire.Time, p *Turn) (wanted bool) {
	until := p.heard.Add(times.MaxQueueTime)
	for _, r := range p.Written {
		if k := m.contended.keys[string(r.Start)]; k != nil {
			if wanted = now < until; p.blocker != nil {
				k.last = now
			}
		}
	}
	if wanted {
		m.turns.due = min(m.turns.due, until)
	}
	return wanted
}

// reservation returns the granted reservation of a read, or nil.
func (w *Waiter) reservation() *Turn {
	if p := w.turn; p != nil && p.Purpose == forReservation && p.Granted() {
		return p
	}
	return nil
}

// hasReservation reports whether a command seems to belong to a running reservation.
func (m *Manager) hasReservation(c *Command) bool {
	return slices.ContainsFunc(m.turns.granted, func(p *Turn) bool {
		return p.Purpose == forReservation && p.From == c.From && m.reservedRead(p, c.Work, true) != nil
	})
}

// runReservation lets the time of a reservation begin, because its read is about to be answered.
func (m *Manager) runReservation(now wire.Time, w *Waiter) {
	if p := w.reservation(); p != nil {
		m.turns.grant(p, now.Add(m.brief()))
	}
}

// pauseReservation keeps a reservation while its read waits for a lock that is not old.
func (m *Manager) pauseReservation(w *Waiter) {
	if p := w.reservation(); p != nil && w.Cause == Key {
		writer, _ := m.state.Writer(w.Key)
		m.turns.grant(p, max(p.endsAt, m.lockedAt(writer).Add(m.Silence/2)))
	}
}

// Validated ends the reservations that belong to a transaction, or that it has made useless.
func (m *Manager) Validated(work *txn.Work, valid bool) {
	for _, p := range slices.Backward(m.turns.granted) {
		if p.Purpose != forReservation || p.waits {
			continue
		}
		key, writes := p.Spoils(work)
		if !writes || !valid { // otherwise whoever has read the key will fail
			if key = m.reservedRead(p, work, valid); key == nil {
				continue
			}
		}
		m.End(p)
		switch k := m.contended.keys[string(key)]; {
		case k == nil:
		case writes:
			k.unwritten = 0
		case k.unwritten+1 == MaxUnwritten:
			delete(m.contended.keys, string(key))
		default:
			k.unwritten++
		}
	}
}

// reservedRead returns a key of a reservation that a transaction has read, or nil. One that has
// failed with an outdated version has read it before the last write, so the reservation belongs to
// another one.
func (m *Manager) reservedRead(p *Turn, work *txn.Work, valid bool) []byte {
	for i := range work.Reads {
		key := work.Reads[i].Key
		if p.Stable.Has(key) && (valid || m.state.ReadsHold(&txn.Work{Reads: work.Reads[i : i+1]})) {
			return key
		}
	}
	return nil
}

// forgetCalmKeys forgets the keys that are not contended any more.
func (m *Manager) forgetCalmKeys(now wire.Time) {
	s := &m.contended
	if now < s.forgetAt {
		return
	}
	s.forgetAt = now.Add(times.ContendedTime)
	for _, p := range m.turns.places {
		if p.queued && p.Purpose == forReservation {
			m.keepsWaiting(now, p)
		}
	}
	maps.DeleteFunc(s.keys, func(_ string, k *contention) bool { return now.Sub(k.last) >= max(times.ContendedTime, 2*m.handOver()) })
	m.forgetCoolKeys(now)
}
