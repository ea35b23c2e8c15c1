package leader

import (
	"slices"

	"github.com/anodekv/anode/internal/auth/perm"
	"github.com/anodekv/anode/internal/wire"
)

// Linearizable reads. Before the leader answers one, followers must confirm that it still leads: a
// read-index round. One round serves all reads that arrived before it began.

// maxSearched is the longest queue that is searched for retransmissions. Each new read searches all
// of it, so the cost grows with the square of its length. In a longer one, copies are answered,
// too.
const maxSearched = 128

// Ticket asks for a read-index round. It stands for the reads that have arrived since the last
// ticket.
type Ticket struct {
	// Number is 0 if there is no ticket.
	Number uint64
	// Reads is the number of reads. After [Leader.Followed], a ticket may have none.
	Reads int
}

// confirmQueue holds the reads that wait for a read-index round, in order of arrival. That is also
// the order of their deadlines.
//
// Invariant: all batches but the last have a ticket, and the tickets ascend.
type confirmQueue struct {
	batches    []*readBatch
	tickets    uint64 // issued so far
	len, bytes int    // of the reads
	pool       batchPool
}

// readBatch is a list of reads that share a ticket. It holds their keys.
type readBatch struct {
	ticket uint64    // 0 until it is issued
	since  wire.Time // when the first read arrived
	bytes  int
	reads  []read
	keys   [][]byte
	text   []byte // the bytes of the keys
}

// add adds a copy of a read. The last batch takes it unless its ticket has been issued, because its
// round may have begun.
func (q *confirmQueue) add(r *read) {
	b := q.last()
	if b == nil || b.ticket != 0 {
		b = q.pool.get()
		b.since = r.since
		q.batches = append(q.batches, b)
	}
	own, first, size := *r, len(b.keys), r.size()
	b.keys, b.text = copyKeys(b.keys, b.text, r.Keys)
	own.Keys = b.keys[first:]
	b.reads = append(b.reads, own)
	b.bytes += size
	q.bytes += size
	q.len++
}

func (q *confirmQueue) last() *readBatch {
	if len(q.batches) == 0 {
		return nil
	}
	return q.batches[len(q.batches)-1]
}

// take removes batches from the front of the queue as long as done returns true for them, and calls
// do for each read. do must not add reads to the queue or keep the read.
func (q *confirmQueue) take(done func(*readBatch) bool, do func(*read)) {
	n := 0
	for ; n < len(q.batches) && done(q.batches[n]); n++ {
		b := q.batches[n]
		q.len -= len(b.reads)
		q.bytes -= b.bytes
		for i := range b.reads {
			do(&b.reads[i])
		}
		q.pool.put(b)
	}
	q.batches = slices.Delete(q.batches, 0, n)
}

// has reports whether a read is in the queue that arrived before a time. It returns false if the
// queue is long.
func (q *confirmQueue) has(id readID, before wire.Time) bool {
	if q.len > maxSearched {
		return false
	}
	for _, b := range q.batches {
		if b.since >= before {
			break
		}
		if slices.ContainsFunc(b.reads, func(r read) bool { return r.nonce == id.nonce && r.readID == id }) {
			return true
		}
	}
	return false
}

// issueTicket returns a ticket for the last batch, which then takes no more reads.
func (q *confirmQueue) issueTicket() Ticket {
	b := q.last()
	if b == nil || b.ticket != 0 {
		return Ticket{}
	}
	q.tickets++
	b.ticket = q.tickets
	return Ticket{b.ticket, len(b.reads)}
}

// Confirmed answers the reads of a ticket, and of all earlier ones. A read-index round for the
// ticket has confirmed that this replica led when the round began, and the replica has applied
// everything that was chosen by then.
func (l *Leader) Confirmed(ticket uint64) {
	confirmed := func(b *readBatch) bool { return b.ticket != 0 && b.ticket <= ticket }
	for _, b := range l.confirm.batches {
		if confirmed(b) {
			l.fast.rounds.Add(l.now, l.now.Sub(b.since))
			l.state.Prefetch(b.keys)
			l.users.confirmedUntil = b.since.Add(perm.ConfirmedFor) // the round began later
		}
	}
	l.fast.confirmed(l.now, ticket)
	l.confirm.take(confirmed, l.answerInTurn)
}
