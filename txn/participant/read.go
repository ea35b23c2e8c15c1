package participant

import (
	"iter"
	"slices"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/mvcc"
	"github.com/anodekv/anode/txn/occ"
	"github.com/anodekv/anode/txn/twopc"
)

// NewDecoder returns a decoder for the commands of this shard.
func (r *Reader) NewDecoder() Decoder { return NewDecoder(r.shard, r.decoder.keys) }

// Shard returns the shard whose state it is.
func (r *Reader) Shard() wire.ShardID { return r.shard }

// Shards returns the number of shards with which the cluster was bootstrapped.
func (r *Reader) Shards() uint32 { return r.decoder.keys.Shards }

// Generation returns the shard's generation.
func (r *Reader) Generation() wire.Generation { return r.generation }

// Applied returns the last op that was applied.
func (r *Reader) Applied() wire.Op { return r.applied }

// Clock returns the timestamp of the last command that was applied.
func (r *Reader) Clock() txn.Timestamp { return r.clock }

// Undated returns the end of the time in which commits got timestamps later than the time of day.
func (r *Reader) Undated() txn.Timestamp { return r.undated }

// Store returns the keys.
func (r *Reader) Store() *mvcc.Reader { return &r.store.Reader }

// Value returns the newest committed value of a key.
func (r *Reader) Value(key []byte) txn.Value { return r.valueOf(r.store.Latest(key)) }

// Prefetch prepares reads of these keys. It only saves time.
func (r *Reader) Prefetch(keys [][]byte) { r.store.Prefetch(keys) }

// ValueAt returns the value that a key had at a time.
func (r *Reader) ValueAt(key []byte, time txn.Timestamp) txn.Value {
	return r.valueOf(r.store.AtTime(key, time))
}

func (r *Reader) valueOf(v mvcc.Version, ok bool) txn.Value {
	if !ok || v.Deleted {
		return txn.Value{At: txn.After(r.applied)}
	}
	return txn.Value{Found: true, At: v.At, Value: v.Value, Expires: v.Expires}
}

// Known returns the result of a command without the log, if the applied state determines it
// already. What is applied is chosen, so that the result is final even if this replica no longer
// leads.
func (r *Reader) Known(c Command) (Result, bool) { return c.known(r) }

// Record is what the log says about one transaction.
type Record struct {
	Status txn.Status
	Time   txn.Timestamp
	Frozen bool // see [twopc.Resolve]
	// Members are all participants while one of them may ask for the commit.
	Members []twopc.Member
	Sums    []int64 // see [txn.TxnReply]
	// Credential comes from the session. An inquiry names it.
	Credential wire.CredentialID
	// Standing qualifies StatusYes. Here a withdrawn vote still has that status.
	Standing twopc.Standing
}

// Find returns the record of a transaction.
func (r *Reader) Find(id txn.ID) (Record, bool) {
	rec := r.find(id)
	if rec == nil {
		return Record{}, false
	}
	return Record{rec.status, rec.time, rec.frozen, rec.members, rec.sums, r.sessions[id.Client].credential, rec.standing}, true
}

// Proven reports whether a Commit is for a prepared transaction and shows its secret.
func (r *Reader) Proven(c *Commit) bool {
	rec := r.find(c.Message.ID)
	return rec != nil && rec.reportedStatus() == txn.StatusYes && c.provenFor(rec)
}

// RecordsAbove returns how many records of a client would remain after its low-water mark has risen
// to mark.
func (r *Reader) RecordsAbove(client txn.ClientID, mark uint64) int {
	s := r.sessions[client]
	if s == nil {
		return 0
	}
	i, _ := s.search(mark)
	return len(s.records) - i
}

// Orphans walks the commits that other participants may ask for and whose client is silent: those
// after an ID first, and then all.
func (r *Reader) Orphans(after txn.ID) iter.Seq[txn.ID] {
	return func(yield func(txn.ID) bool) {
		more := true
		visit := func(id txn.ID) bool {
			more = yield(id)
			return more
		}
		if r.orphans.Ascend(after, visit); more {
			r.orphans.Scan(visit)
		}
	}
}

// HasOrphans reports whether there are such commits.
func (r *Reader) HasOrphans() bool { return r.orphans.Len() > 0 }

// Prepared returns the transactions that have voted yes here and have no outcome yet, in a fixed
// order.
func (r *Reader) Prepared() []txn.ID { return r.locks.IDs() }

// Locked returns how many transactions hold locks, and how large their work is.
func (r *Reader) Locked() (int, txn.Size) { return r.locks.Len(), r.locks.Size() }

// Valid reports whether everything that work has read still holds, and that no prepared transaction
// has locked it. If not, it returns a key that shows it.
func (r *Reader) Valid(work *txn.Work) (ok bool, key []byte) {
	return r.locks.Check(r.store, txn.ID{}, work)
}

// ReadsHold reports whether everything that work has read still holds. If not, it never will again,
// whatever becomes of the locks.
func (r *Reader) ReadsHold(work *txn.Work) bool {
	ok, _ := occ.Holds(r.store, work)
	return ok
}

// Blocker returns a key of the work that another prepared transaction has locked.
func (r *Reader) Blocker(id txn.ID, work *txn.Work) (key []byte, blocked bool) {
	return r.locks.Blocker(id, work)
}

// BlockedByOwn reports whether work conflicts with a prepared transaction that its client has sent
// shortly before id. A large one is not searched: any lock that blocks the work counts as its own.
func (r *Reader) BlockedByOwn(id txn.ID, work *txn.Work) bool {
	const shortly = 256 // records; bounds the time of the search
	s := r.sessions[id.Client]
	if s == nil {
		return false
	}
	n, _ := s.search(id.Seq)
	return slices.ContainsFunc(s.records[max(0, n-shortly):n], func(before *record) bool {
		if before.status != txn.StatusYes {
			return false
		}
		if w := &before.prepare.Work; len(w.Reads)+len(w.Ranges)+len(w.Writes) <= txn.BasicEntries {
			return occ.Conflict(w, work)
		}
		_, blocked := r.locks.Blocker(id, work)
		return blocked
	})
}

// Writer returns the prepared transaction that writes a key.
func (r *Reader) Writer(key []byte) (txn.ID, bool) { return r.locks.Writer(key) }

// Holder returns a prepared transaction that has locked a key, see [occ.Set.Holder].
func (r *Reader) Holder(key []byte) (txn.ID, bool) { return r.locks.Holder(key) }

// Writes walks the keys in a range that prepared transactions write, with their writers.
func (r *Reader) Writes(start, end []byte, reverse bool) iter.Seq2[[]byte, txn.ID] {
	return r.locks.Writes(start, end, reverse)
}

// Stats describes the state.
type Stats struct {
	Store    mvcc.Stats `json:"-"`
	Sessions int        `json:"sessions" metric:"sessions" help:"Open sessions of clients."`
	Records  int        `json:"records" metric:"transaction_records" help:"Outcomes that are remembered to answer retransmitted requests."`
	Prepared int        `json:"prepared" metric:"transactions_prepared" help:"Transactions that hold locks and await their outcome."`
	Counts
	// Unreadable counts commands that no leader should have proposed. Alarms counts outcomes that
	// contradict the log.
	Unreadable uint64 `json:"unreadable" metric:"commands_unreadable_total" help:"Commands in the log that this shard cannot read."`
	Alarms     uint64 `json:"contradictions" metric:"transaction_contradictions_total" help:"Outcomes that contradict what is chosen here, and chosen entries that cannot be decoded. Each one is a bug or a forgery."`
}

// Stats returns what the state contains.
func (r *Reader) Stats() Stats {
	return Stats{
		Store: r.store.Stats(), Sessions: len(r.sessions), Records: r.records, Prepared: r.locks.Len(),
		Counts: r.counts, Unreadable: r.unreadable, Alarms: r.alarms,
	}
}

// What the state counts as, in addition to the bytes of keys and values.
const (
	memoryPerVersion = 128
	memoryPerExpiry  = 48
	memoryPerRecord  = 256
	roundingDivisor  = 8
)

// Memory returns about how much memory the state takes, by a formula that all releases share. It is
// the unit of the limits that replicas tell each other. See also [Reader.Footprint].
func (r *Reader) Memory() int64 {
	s := r.store.Stats()
	return s.Bytes + s.Bytes/roundingDivisor + int64(s.Versions)*memoryPerVersion + int64(r.records)*memoryPerRecord +
		int64(s.Expiring)*memoryPerExpiry + int64(r.locks.Size().Memory())
}
