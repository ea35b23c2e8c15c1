package leader

import (
	"bytes"
	"maps"
	"slices"

	"github.com/anodekv/anode/paxos/wire"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/twopc/participant"
)

// Reservations. If many transactions read a key in order to write it, all but one fail. So after a
// conflict the leader answers such reads one after the other, the oldest transaction first. An
// answer reserves the key until the transaction is applied.
//
// Reservations delay only reads for update. Commands, validation and transaction recovery ignore
// them, so a wrong one costs only time. A read gets all its keys at once, and a transaction has
// only one such read. So nobody waits for a reservation while holding one.

const (
	// reservationTime is how long a key stays reserved for a client that does not commit.
	reservationTime = 10 * wire.Millisecond
	// contendedTime is for how long after the last conflict or wait a key is reserved by reads.
	contendedTime = 100 * wire.Millisecond
	// maxUnwritten is the number of transactions in a row that only read a key, after which it is
	// not contended any more. Readers need not take turns.
	maxUnwritten = 4
	// maxWanting is the number of reads at the front of the queue for which free keys are kept. The
	// others would keep them unused for too long.
	maxWanting = 64
	// maxAge bounds the age that a client can state.
	maxAge = 60 * wire.Second

	// Beyond these limits a read is answered without a reservation.
	maxQueueTime   = wire.Second
	maxQueued      = 1024
	maxQueuedBytes = 8 << 10 // of one read
	maxReservable  = 1024    // keys
)

// reservations has the contended keys, and the queue of the reads that wait for them.
//
// Invariant: before due, no read in the queue can be answered.
type reservations struct {
	keys    map[string]*reservation
	queue   []*queuedRead // the oldest transaction first
	due     wire.Time
	pass    uint64    // counts the passes through the queue, from 1
	sweepAt wire.Time // when to remove the keys that are not contended any more
	// recent has the nonces of the last reads that have reserved keys. granted counts all.
	recent  [256]uint64
	granted uint64
	turn    wire.Duration // what a transaction needs at this distance, see [Leader.SetRoundTrip]
}

// reservation is the state of a contended key.
type reservation struct {
	until       wire.Time // 0 if the key is free
	contendedAt wire.Time
	unwritten   int // see maxUnwritten
	// wantedIn is the last pass that has left a read of the key in the queue. oldest is when the
	// transaction of the first such read began.
	wantedIn uint64
	oldest   wire.Time
}

type queuedRead struct {
	read
	blocker *reservation // for which it has waited last
}

// find returns the state of a key, or nil if it is not contended. It is not after a reservation has
// expired: the next callers may be gone or slow as well, and each would delay all others.
func (s *reservations) find(now wire.Time, key []byte) *reservation {
	k := s.keys[string(key)]
	if k != nil && k.until != 0 && k.until <= now {
		delete(s.keys, string(key))
		return nil
	}
	return k
}

// blocker returns a key for which a read must wait, or nil. It also waits for a free key that an
// older read in the queue needs, whose keys might otherwise never be free at the same time.
func (s *reservations) blocker(now wire.Time, r *read) ([]byte, *reservation) {
	for _, key := range r.keys {
		if k := s.find(now, key); k != nil && (k.until != 0 || k.wantedIn == s.pass && k.oldest <= r.began) {
			return key, k
		}
	}
	return nil, nil
}

// want marks the contended keys of a read that stays in the queue.
func (s *reservations) want(r *read) {
	for _, key := range r.keys {
		if k := s.keys[string(key)]; k != nil && k.wantedIn != s.pass {
			k.wantedIn, k.oldest = s.pass, r.began
		}
	}
}

// grant reserves the contended keys of a read.
func (s *reservations) grant(now wire.Time, r *read) {
	for _, key := range r.keys {
		if k := s.keys[string(key)]; k != nil {
			k.until = now.Add(s.length())
		}
	}
	s.recent[s.granted%uint64(len(s.recent))] = r.nonce
	s.granted++
}

// waitsForTurn reports whether a read for update is in the queue now. If not, it must be answered.
func (l *Leader) waitsForTurn(r *read) bool {
	s := &l.reservations
	contended := func(key []byte) bool { return s.keys[string(key)] != nil }
	if len(r.keys) > txn.MaxQueuedKeys || !slices.ContainsFunc(r.keys, contended) || r.size() > maxQueuedBytes {
		return false
	}
	l.answerQueued()
	if slices.Contains(s.recent[:], r.nonce) {
		return false // a late copy: no commit would end its reservation
	}
	place := 0
	for _, q := range s.queue {
		if q.nonce == r.nonce && q.readID == r.readID {
			return true
		}
		if q.began <= r.began {
			place++
		}
	}
	key, k := s.blocker(l.now, r)
	if k == nil {
		s.grant(l.now, r)
		return false
	}
	if len(s.queue) == maxQueued {
		return false
	}
	l.countWait(key)
	q := &queuedRead{read: *r, blocker: k}
	q.keys = cloneKeys(r.keys)
	s.queue, s.due = slices.Insert(s.queue, place, q), l.now
	return true
}

// answerQueued answers the reads whose turn has come, and those that have waited for too long.
func (l *Leader) answerQueued() {
	s, now := &l.reservations, l.now
	if len(s.queue) == 0 || now < s.due {
		return
	}
	s.due = now.Add(s.length())
	s.pass++
	rest := s.queue[:0]
	for _, q := range s.queue {
		q.blocker.contendedAt = now
		if q.blocker.until <= now {
			_, q.blocker = s.blocker(now, &q.read)
		}
		if q.blocker == nil {
			s.grant(now, &q.read)
		} else if now.Sub(q.since) < maxQueueTime {
			if q.blocker.until != 0 {
				s.due = min(s.due, q.blocker.until)
			}
			if len(rest) < maxWanting {
				s.want(&q.read)
			}
			rest = append(rest, q)
			continue
		}
		l.answerOrWait(&q.read, &waiter{read: &q.read, until: now.Add(l.cfg.ReadTimeout)})
	}
	clear(s.queue[len(rest):])
	s.queue = rest
}

// endForbiddenTurns refuses the reads in the queue that the present rights forbid.
func (l *Leader) endForbiddenTurns() {
	s := &l.reservations
	s.queue = slices.DeleteFunc(s.queue, func(q *queuedRead) bool { return l.refuseForbidden(&q.read) })
	s.due = l.now // they may have kept keys from others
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
	if result.Status != txn.StatusNo || result.Failure != 0 ||
		!slices.ContainsFunc(work.Writes, func(w txn.Write) bool { return bytes.Equal(w.Key, result.Key) }) {
		return
	}
	s := &l.reservations
	if k := s.find(l.now, result.Key); k != nil {
		k.contendedAt = l.now
	} else if len(s.keys) < maxReservable {
		s.keys[string(result.Key)] = &reservation{contendedAt: l.now}
	}
}

// endReservations frees the keys that a transaction has read. Commands do not name reservations.
// But a transaction that has failed with an outdated version has read it before the last write, so
// the present reservation belongs to another one.
func (l *Leader) endReservations(work *txn.Work, valid bool) {
	s := &l.reservations
	if len(s.keys) == 0 {
		return
	}
	for i := range work.Writes {
		if k := s.keys[string(work.Writes[i].Key)]; k != nil {
			k.unwritten = 0
			if valid { // whoever has read the key will fail
				k.until, s.due = 0, l.now
			}
		}
	}
	for i := range work.Reads {
		key := work.Reads[i].Key
		k := s.keys[string(key)]
		if k == nil || k.until == 0 || !valid && !l.state.ReadsHold(&txn.Work{Reads: work.Reads[i : i+1]}) {
			continue
		}
		k.until, s.due = 0, l.now
		if k.unwritten++; k.unwritten == maxUnwritten {
			delete(s.keys, string(key))
		}
	}
}

// reservationsTick answers the reads that are due, and forgets keys that are not contended.
func (l *Leader) reservationsTick(now wire.Time) {
	l.answerQueued()
	if s := &l.reservations; now >= s.sweepAt {
		s.sweepAt = now.Add(contendedTime)
		maps.DeleteFunc(s.keys, func(_ string, k *reservation) bool { return now.Sub(k.contendedAt) >= s.memory() })
	}
}
