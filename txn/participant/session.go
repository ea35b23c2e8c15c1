package participant

import (
	"cmp"
	"encoding/binary"
	"math"
	"slices"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/leader/times"
	"github.com/cespare/xxhash/v2"
)

// session is what a shard knows about one client.
type session struct {
	client txn.ClientID
	// credential has opened the session. It never changes.
	credential wire.CredentialID
	// first is the number with which the client opened the session. op is the entry that did so, or
	// zero if the session is closed. A closed session is kept while it has records.
	first uint64
	op    wire.Op
	// lowWater never falls. No transaction below it gets a record any more.
	lowWater uint64
	// stated is the low-water mark that the client has stated: all participants have applied what
	// is below it. A client that opens a new session raises lowWater without such a statement.
	// Invariant: stated <= lowWater.
	stated uint64
	// unfinished is the [txn.Submit.Unfinished] that came with stated.
	unfinished uint64
	// lastUsed is when the client's last transaction was admitted.
	lastUsed txn.Timestamp
	// quotaKey says whose session it is, and whether it admits only deletes.
	quotaKey
	// records are in ascending order of number. Clients count upwards, so that new ones come last.
	records []*record
	// copied is State.snapshots when the session was last copied. Snapshots taken since then use
	// it.
	copied uint64
}

// open reports whether the session admits transactions.
func (s *session) open() bool { return s.op != 0 }

// unused reports whether no transaction has been admitted since the session was opened. The first
// one has a record until the client raises its low-water mark.
func (s *session) unused() bool { return s.open() && len(s.records) == 0 && s.lowWater == s.first }

// tooLate returns the number below which no transaction gets a record any more.
func (s *session) tooLate() uint64 {
	if !s.open() {
		return math.MaxUint64
	}
	return s.lowWater
}

// owes reports whether the client may still ask for an abort below its mark. If another participant
// has lost its state, nobody else can tell it.
func (s *session) owes(r *record) bool {
	return r.status == txn.StatusAborted && s.open() && s.unfinished != 0 && r.id.Seq <= s.unfinished
}

func (s *session) search(seq uint64) (int, bool) {
	if n := len(s.records); n == 0 || s.records[n-1].id.Seq < seq {
		return n, false
	}
	return slices.BinarySearchFunc(s.records, seq, func(r *record, seq uint64) int { return cmp.Compare(r.id.Seq, seq) })
}

// isTooLate reports whether a transaction without a record will never have one.
func (r *Reader) isTooLate(id txn.ID) bool {
	s := r.sessions[id.Client]
	return s == nil || id.Seq < s.tooLate()
}

// admit decides whether a transaction may get a record. It must name the session that is open, and
// its number must not be below the low-water mark. If it may not, admit returns the status that
// says why.
func (s *State) admit(t Transaction, op wire.Op) (*session, txn.Status) {
	id := t.ID()
	open := s.sessions[id.Client]
	if open == nil || !open.open() || open.op != op {
		return nil, txn.StatusExpired
	}
	if open.deletesOnly && !t.DeletesOnly() {
		return nil, txn.StatusFull
	}
	s.updateLastUsed(open)
	s.raiseLowWater(open, t.LowWater(), unfinishedOf(t, s.level))
	if id.Seq < open.lowWater {
		return nil, txn.StatusNone
	}
	return open, 0
}

// noteRefused takes the low-water mark of a transaction that follows its refusal. During a long
// iteration a leader may refuse all transactions of a client, and their records would close its
// session.
func (s *State) noteRefused(t Transaction, op wire.Op) {
	if !meaning(s.level).lacksSums() {
		s.admit(t, op)
	}
}

func (s *State) updateLastUsed(open *session) {
	if s.unusedFor(open) < times.UsedPrecision {
		return
	}
	s.digest -= open.digest()
	open.lastUsed = s.sessionTime()
	s.digest += open.digest()
}

// unfinishedOf returns [txn.Submit.Unfinished], if the level allows it.
func unfinishedOf(t Transaction, level wire.Level) uint64 {
	if meaning(level).ignoresUnfinished() {
		return 0
	}
	if p, ok := t.(*Prepare); ok {
		return p.Message.Unfinished
	}
	return t.(*Submit).Message.Unfinished
}

// raiseLowWater processes the client's statement that all participants have applied what is below a
// low-water mark, and above unfinished if that is not 0.
func (s *State) raiseLowWater(of *session, mark, unfinished uint64) {
	if mark <= of.stated {
		return
	}
	from, _ := of.search(of.stated)
	to, _ := of.search(mark)
	for _, r := range of.records[from:to] {
		if r.status == txn.StatusCommitted && (unfinished == 0 || r.id.Seq > unfinished) {
			s.dropMembers(r)
		}
	}
	if unfinished < of.unfinished {
		from = 0 // fewer aborts are owed
	}
	s.digest -= of.digest()
	of.stated, of.lowWater, of.unfinished = mark, max(of.lowWater, mark), unfinished
	s.digest += of.digest()
	s.pruneFrom(of, from)
}

// close closes an open session.
func (s *State) close(open *session) {
	s.digest -= open.digest()
	open.op = 0
	s.digest += open.digest()
	s.prune(open)
}

// prune removes the records that are below the mark and not needed, and the session itself if it is
// closed and has no records left.
func (s *State) prune(of *session) { s.pruneFrom(of, 0) }

// pruneFrom is prune if the records before an index have not changed. Thousands of them may be
// needed while another shard is down.
func (s *State) pruneFrom(of *session, index int) {
	n, _ := of.search(of.tooLate())
	kept := min(index, n)
	for _, r := range of.records[kept:n] {
		if r.needed() || of.owes(r) {
			of.records[kept] = r
			kept++
			if r.status == txn.StatusCommitted {
				s.orphans.Set(r.id)
			}
			continue
		}
		s.orphans.Delete(r.id)
		s.digest -= r.digest()
		s.records--
		if of.copied == s.snapshots { // otherwise a snapshot may use the record
			s.pool.putRecord(r)
		}
	}
	of.records = slices.Delete(of.records, kept, n)
	if !of.open() && len(of.records) == 0 {
		s.digest -= of.digest()
		s.uncount(of)
		s.deleteSession(of)
	}
}

// digest is a hash of the session without its records.
func (s *session) digest() uint64 {
	var b [57]byte
	b[0] = 's'
	if s.deletesOnly {
		b[0] = 'd'
	}
	binary.LittleEndian.PutUint64(b[1:], uint64(s.client))
	binary.LittleEndian.PutUint64(b[9:], s.first)
	binary.LittleEndian.PutUint64(b[17:], s.lowWater)
	binary.LittleEndian.PutUint64(b[25:], uint64(s.op))
	binary.LittleEndian.PutUint64(b[33:], s.stated)
	binary.LittleEndian.PutUint64(b[41:], uint64(s.lastUsed))
	copy(b[49:], s.host)
	return xxhash.Sum64(b[:]) + (uint64(s.credential)+s.unfinished<<32)*(2*uint64(s.client)+1) // as ever if both are 0
}
