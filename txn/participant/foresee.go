package participant

import (
	"slices"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/occ"
)

// Foresee returns the status that a transaction would get if it were applied to the present state.
// After StatusNo, key is the key that has changed since the transaction has read it, and later
// entries cannot change the result. Foresee returns false if there is a result already, if the
// transaction would get no record, if it has read a later state than this one, if another
// transaction has locked its keys, or if an operation fails or returns a result. It also returns
// false for a denial, because a later leader may execute the transaction after a grant.
func (r *Reader) Foresee(t Transaction) (status txn.Status, key []byte, ok bool) {
	if _, known := t.known(r); known {
		return 0, nil, false
	}
	var op wire.Op
	switch c := t.(type) {
	case *Submit:
		status, op = txn.StatusCommitted, c.Message.Session
	case *Prepare:
		own := memberOf(c.Message.Members, r.shard)
		if own.Generation != r.generation {
			return 0, nil, false
		}
		status, op = txn.StatusYes, own.Session
	}
	if !r.admits(t, op) || r.isBehind(t.Work()) || r.Denies(t) {
		return 0, nil, false
	}
	if r.Misdirected(t) {
		return 0, nil, false
	}
	if ClosedTo(r, t) {
		return 0, nil, false
	}
	if ok, key := occ.Holds(r.store, t.Work()); !ok {
		return txn.StatusNo, key, true
	}
	if _, blocked := r.locks.Blocker(t.ID(), t.Work()); blocked || t.Work().Additions() > 0 {
		return 0, nil, false
	}
	return status, nil, r.evaluate(t.Work(), nil).why == 0
}

// isBehind reports whether work has read something after an op that is not applied here. A leader
// that was replaced without knowing it would take such a read for outdated, and nobody confirms an
// early no.
func (r *Reader) isBehind(work *txn.Work) bool {
	return slices.ContainsFunc(work.Reads, func(read txn.Read) bool { return read.At.Op > r.applied && !read.IsRequirement() }) ||
		slices.ContainsFunc(work.Ranges, func(read txn.Range) bool { return read.At.Op > r.applied })
}

// admits reports whether [State.admit] would admit a transaction.
func (r *Reader) admits(t Transaction, op wire.Op) bool {
	s := r.sessions[t.ID().Client]
	if s != nil && s.credential != CredentialOf(t) {
		return false
	}
	return s != nil && s.open() && s.op == op && t.ID().Seq >= s.lowWater && (!s.deletesOnly || t.DeletesOnly())
}

// Awaits reports whether this state may still execute a transaction that a client proposes, or vote
// on it. If the session in the request is not open yet, it may be opened by an entry that is not
// applied here.
func (r *Reader) Awaits(t Transaction) bool {
	var op wire.Op
	switch c := t.(type) {
	case *Submit:
		op = c.Message.Session
	case *Prepare:
		op = memberOf(c.Message.Members, r.shard).Session
	}
	return op > r.applied || r.admits(t, op)
}
