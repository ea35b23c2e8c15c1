package leader

import (
	"bytes"
	"maps"
	"slices"

	"github.com/anodekv/anode/internal/txn/turn"
	"github.com/anodekv/anode/paxos/wire"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/twopc/participant"
)

// Reservations. If many transactions read a key in order to write it, all but one fail. So after a
// conflict on a key, a read for update gets a short turn without asking: a reservation. That saves
// most transactions their first conflict.
//
// Commands do not name reservations, so these delay only other turns. A read gets all its keys at
// once, and a transaction has only one such read.

const (
	// reservationTime is how long a key stays reserved for a client that does not commit.
	reservationTime = 10 * wire.Millisecond
	// contendedTime is for how long after the last conflict or wait a key is reserved by reads.
	contendedTime = 100 * wire.Millisecond
	// maxUnwritten is the number of transactions in a row that only read a key, after which it is
	// not contended any more. Readers need not take turns.
	maxUnwritten = 4
	// maxAge bounds the age that a client can state.
	maxAge = 60 * wire.Second
	// Beyond these limits a read is answered without a reservation.
	maxQueueTime  = wire.Second
	maxReservable = 1024 // keys
)

// reservations has the contended keys.
type reservations struct {
	keys    map[string]*reservation
	sweepAt wire.Time     // when to remove the keys that are not contended any more
	turn    wire.Duration // what a transaction needs at this distance, see [Leader.SetRoundTrip]
}

// reservation is the state of a contended key.
type reservation struct {
	contendedAt wire.Time
	unwritten   int // see maxUnwritten
}

// wanted reports whether a key of a place is still contended.
func (s *reservations) wanted(p *place) bool {
	return slices.ContainsFunc(p.Written, func(r txn.Range) bool { return s.keys[string(r.Start)] != nil })
}

// forget ends the contention on the keys of a reservation that has expired. The next callers may be
// gone or slow as well, and each would delay all others.
func (s *reservations) forget(p *place) {
	for _, r := range p.Written {
		delete(s.keys, string(r.Start))
	}
}

// renew records that a read waits for its contended keys.
func (s *reservations) renew(now wire.Time, p *place) {
	for _, r := range p.Written {
		if k := s.keys[string(r.Start)]; k != nil {
			k.contendedAt = now
		}
	}
}

// reserve gives a read for update a place for its contended keys. If it returns false, the read
// must be answered.
func (l *Leader) reserve(r *read) bool {
	s, q := &l.reservations, &l.turns
	if len(r.keys) > txn.MaxQueuedKeys {
		return false
	}
	var keys turn.Spans
	for _, key := range r.keys {
		if s.keys[string(key)] != nil {
			keys = append(keys, turn.Key(key))
		}
	}
	if len(keys) == 0 || q.isLate(r) {
		return false
	}
	if i := slices.IndexFunc(q.places, func(p *place) bool { return p.read.nonce == r.nonce && p.read.readID == r.readID }); i >= 0 {
		if q.places[i].waits {
			l.refuseRead(r, &queued)
		}
		return q.places[i].waits
	}
	keys = turn.Join(keys)
	p := &place{Keys: turn.Keys{Stable: keys, Written: keys}, rank: uint64(max(0, txn.Timestamp(r.began)+l.wallAhead)), read: *r}
	p.read.keys = cloneKeys(r.keys)
	if !q.add(l.now, p) {
		return false
	}
	l.passTurns()
	if p.waits {
		s.renew(l.now, p)
		l.countWait(keys[0].Start)
	}
	return true
}

// reservationsApplied ends the reservations of a transaction that was applied. If it has lost a key
// that it wanted to write, this key is contended from now on.
func (l *Leader) reservationsApplied(r *request, result *participant.Result) {
	work, valid := r.work(), result.Status == txn.StatusCommitted || result.Status == txn.StatusYes
	// The log does not check the rights of a transaction that its session does not admit.
	if work == nil || result.Failure == txn.FailureDenied || !valid && l.willBeDenied(r) {
		return
	}
	l.endReservations(work, valid)
	lost := r.barredAt
	if result.Status == txn.StatusNo && result.Failure == 0 {
		lost = result.Key
	}
	if lost == nil || !slices.ContainsFunc(work.Writes, func(w txn.Write) bool { return bytes.Equal(w.Key, lost) }) {
		return
	}
	s := &l.reservations
	if k := s.keys[string(lost)]; k != nil {
		k.contendedAt = l.now
	} else if len(s.keys) < maxReservable {
		s.keys[string(lost)] = &reservation{contendedAt: l.now}
	}
}

// endReservations ends the reservations that belong to a transaction, or that it has made useless.
func (l *Leader) endReservations(work *txn.Work, valid bool) {
	s := &l.reservations
	for _, p := range slices.Backward(l.turns.granted) {
		if !p.reserves() {
			continue
		}
		key, writes := p.Spoils(work)
		if !writes || !valid { // otherwise whoever has read the key will fail
			if key = l.reservedRead(p, work, valid); key == nil {
				continue
			}
		}
		l.turns.finish(p)
		switch k := s.keys[string(key)]; {
		case k == nil:
		case writes:
			k.unwritten = 0
		case k.unwritten+1 == maxUnwritten:
			delete(s.keys, string(key))
		default:
			k.unwritten++
		}
	}
}

// reservedRead returns a key of a reservation that a transaction has read, or nil. One that has
// failed with an outdated version has read it before the last write, so the reservation belongs to
// another one.
func (l *Leader) reservedRead(p *place, work *txn.Work, valid bool) []byte {
	for i := range work.Reads {
		key := work.Reads[i].Key
		if p.Stable.Has(key) && (valid || l.state.ReadsHold(&txn.Work{Reads: work.Reads[i : i+1]})) {
			return key
		}
	}
	return nil
}

// reservationsTick forgets keys that are not contended.
func (l *Leader) reservationsTick(now wire.Time) {
	s := &l.reservations
	if now < s.sweepAt {
		return
	}
	s.sweepAt = now.Add(contendedTime)
	for _, p := range l.turns.places {
		if p.waits && p.reserves() {
			s.renew(now, p)
		}
	}
	maps.DeleteFunc(s.keys, func(_ string, k *reservation) bool { return now.Sub(k.contendedAt) >= s.memory() })
}
