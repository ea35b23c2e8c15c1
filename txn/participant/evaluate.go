package participant

import (
	"bytes"
	"slices"

	"github.com/anodekv/anode/txn"
)

// evaluated is what the operations of a transaction come to: writes that only set keys, and the
// sums of [txn.TxnReply]. If one cannot be executed, why says so, and key is its key.
type evaluated struct {
	writes []txn.Write
	sums   []int64
	key    []byte
	why    txn.Failure
}

// validate checks the work of a transaction, and evaluates its operations. If the transaction
// fails, validate writes the reason into its record.
func (s *State) validate(t Transaction, work *txn.Work, parts txn.Parts, r *record) (e evaluated, valid bool) {
	if key, why := s.denial(t); why != "" { // first, because a conflict tells something about a key
		r.key, r.failure, r.denial = bytes.Clone(key), txn.FailureDenied, why
	} else if s.Misdirected(t) {
		r.key = nil // a conflict with a move
	} else if ClosedTo(&s.Reader, t) {
		r.key = nil // a conflict with a restore
	} else if ok, key := s.locks.Check(s.store, r.id, readsAtLevel(s.level, work)); !ok {
		r.key = bytes.Clone(key) // the command's memory is reused
	} else if e = s.evaluate(work, parts); e.why != 0 {
		r.key, r.failure = bytes.Clone(e.key), e.why
	} else {
		return e, true
	}
	return e, false
}

// evaluate evaluates the requirements of a transaction in the present state, and then its
// operations. No other transaction may have locked their keys. Below the level of operations all
// writes only set keys.
func (r *Reader) evaluate(work *txn.Work, parts txn.Parts) evaluated {
	if key := unmetRequirement(r.Store(), work); key != nil {
		return evaluated{key: key, why: txn.FailureCondition}
	}
	if meaning(r.level).lacksExpiry() && work.HasExpiry() {
		work = withoutExpiry(work) // leaders refuse it, but a merge does not
	}
	if meaning(r.level).onlySets() || !work.HasOperations() {
		return evaluated{writes: work.Writes}
	}
	maxValue, maxValues := txn.MaxValueBytes, txn.MaxTransactionBytes
	if meaning(r.level).hasBasicLimits() {
		maxValue, maxValues = txn.BasicValueBytes, txn.BasicTransactionBytes
	}
	e, size := evaluated{writes: slices.Clone(work.Writes)}, 0
	var sums map[string]*txn.Write // of the earlier parts
	if !meaning(r.level).lacksSums() && r.partsOf(parts, work.Writes) != nil {
		sums = map[string]*txn.Write{}
	}
	for i := range e.writes {
		w := &e.writes[i]
		if w.Op.Level() > r.level || meaning(r.level).lacksOperation(w.Op) {
			return evaluated{key: w.Key, why: txn.FailureMalformed} // as in versions without it
		}
		if meaning(r.level).ignoresExpiryOf(w.Op) {
			w.Expiry = 0
		}
		now, found := r.store.Latest(w.Key)
		expiry := txn.Expiry(now.Expires)
		if sum, added := sums[string(w.Key)]; added && w.Adds() {
			now.Value, now.Deleted, found = sum.Value, false, true
			expiry = sum.Expiry
		}
		set, why := w.Evaluate(now.Value, found && !now.Deleted, expiry)
		if size += len(set.Value); size > maxValues || len(set.Value) > maxValue {
			why = txn.FailureTooLarge // short appends can make long values
		}
		if why != 0 {
			return evaluated{key: w.Key, why: why}
		}
		if w.HasSum() {
			e.sums = append(e.sums, w.Sum(set.Value))
		}
		if sums != nil && w.Adds() {
			sums[string(w.Key)] = w
		}
		*w = set
	}
	return e
}
