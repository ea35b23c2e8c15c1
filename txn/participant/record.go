package participant

import (
	"encoding/binary"
	"slices"

	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/twopc"
	"github.com/cespare/xxhash/v2"
)

// record is what the log says about one transaction.
type record struct {
	id txn.ID
	// hash is that of the Submit, Prepare or Abort that made the record. It tells a retransmitted
	// command from another one with the same ID.
	hash   uint64
	status txn.Status // Yes, No, Refused, Committed or Aborted
	time   txn.Timestamp
	key    []byte
	// failure and sums are those of [txn.TxnReply]. A retransmitted request gets the same ones.
	failure txn.Failure
	sums    []int64
	// denial is that of [Result]. The digest leaves it out, so that versions may differ in words.
	denial string
	// prepare is set while the status is Yes. It contains what is locked.
	prepare *prepared
	// members are all participants while one of them may ask for the commit: in StatusYes, and in
	// StatusCommitted until it is known that all have applied it.
	members []twopc.Member
	// secrets are the hashes of the secrets that prove an outcome. Only transactions over several
	// shards have them, and refusals that are conditional.
	secrets *twopc.SecretHashes
	// frozen means that a participant has lost its state, so that the others decide. They ignore
	// the coordinator, because it may know of a vote that is lost.
	frozen bool
	// standing qualifies StatusYes, and is zero with every other status.
	standing twopc.Standing
}

// conditional reports whether this is a refusal that an Abort asked for. It is valid for the
// transaction with the abort secret that was shown, and for no other one with the same ID. So a
// stranger's Abort that arrives before the transaction does not stop it.
func (r *record) conditional() bool {
	return r.status == txn.StatusRefused && r.secrets != nil
}

// needed reports whether the record must be kept below the client's mark. Without a record the
// answer to other participants is StatusNone, which aborts. That is right after a no, and wrong
// after a commit.
func (r *record) needed() bool {
	return r.status == txn.StatusYes || r.status == txn.StatusCommitted && len(r.members) > 0
}

// result is the answer to everybody who asks about the transaction.
func (r *record) result() Result {
	return Result{
		Status: r.reportedStatus(), Time: r.time, Key: r.key, Failure: r.failure, Sums: r.sums,
		Frozen: r.frozen, Standing: r.standing, Denial: r.denial,
	}
}

// find returns the record of a transaction, or nil.
func (r *Reader) find(id txn.ID) *record {
	s := r.sessions[id.Client]
	if s == nil {
		return nil
	}
	if i, ok := s.search(id.Seq); ok {
		return s.records[i]
	}
	return nil
}

// repeated returns the result of a Submit or Prepare that has been applied before. It is the same
// as the first time. secrets are those of a Prepare.
func (r *Reader) repeated(id txn.ID, hash commandHash, secrets *twopc.SecretHashes) (Result, bool) {
	rec := r.find(id)
	switch {
	case rec == nil, rec.conditional() && (secrets == nil || secrets.Abort != rec.secrets.Abort):
		return Result{}, false
	case rec.status != txn.StatusRefused && !hash.matches(rec):
		return Result{Status: txn.StatusMismatch}, true
	}
	return rec.result(), true
}

// addRecord adds a record to a session. If the session has a record of the transaction already, it
// is a conditional refusal that is not valid for this transaction. It is replaced.
func (s *State) addRecord(to *session, r *record) {
	i, found := to.search(r.id.Seq)
	if found {
		s.digest -= to.records[i].digest()
		to.records[i] = r
	} else {
		to.records = slices.Insert(to.records, i, r)
		s.records++
	}
	s.digest += r.digest()
}

// removeRecord removes the record of a transaction that holds no locks, if there is one.
func (s *State) removeRecord(id txn.ID) {
	r := s.find(id)
	if r == nil {
		return
	}
	of := s.sessions[id.Client]
	of.records = slices.DeleteFunc(of.records, func(other *record) bool { return other == r })
	s.digest -= r.digest()
	s.records--
}

// recordOutcome gives a prepared transaction its outcome. If the record was kept below the mark
// only for its locks, it is removed, unless somebody may ask for the outcome.
func (s *State) recordOutcome(r *record, outcome txn.Status, time txn.Timestamp) {
	s.digest -= r.digest()
	r.status, r.time, r.prepare = outcome, time, nil
	r.standing = 0
	if outcome != txn.StatusCommitted {
		r.members = nil
	}
	s.digest += r.digest()
	index, _ := s.sessions[r.id.Client].search(r.id.Seq)
	s.pruneFrom(s.sessions[r.id.Client], index)
}

// dropMembers records that nobody will ask for a commit any more.
func (s *State) dropMembers(r *record) {
	if r.members == nil {
		return // the transaction has one shard
	}
	s.digest -= r.digest()
	r.members = nil
	s.digest += r.digest()
}

// digest is a hash of the record. The hash of the command covers the work and the members.
func (r *record) digest() uint64 {
	var b [35]byte
	b[0], b[1] = 'r', byte(r.status)
	binary.LittleEndian.PutUint64(b[2:], uint64(r.id.Client))
	binary.LittleEndian.PutUint64(b[10:], r.id.Seq)
	binary.LittleEndian.PutUint64(b[18:], r.hash)
	binary.LittleEndian.PutUint64(b[26:], uint64(r.time))
	if r.needed() {
		b[34] = 1
	}
	if r.frozen {
		b[34] |= 2
	}
	b[34] |= byte(r.failure) << 2
	b[34] |= byte(r.standing) << 6
	if len(r.key) == 0 && len(r.sums) == 0 {
		return xxhash.Sum64(b[:]) // the same as below, and faster
	}
	var d xxhash.Digest
	d.Reset()
	d.Write(b[:])
	d.Write(r.key)
	for _, n := range r.sums {
		d.Write(binary.LittleEndian.AppendUint64(b[:0], uint64(n)))
	}
	return d.Sum64()
}
