package participant

import (
	"iter"
	"slices"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/turn"
	"github.com/anodekv/anode/txn/twopc"
)

// Sweep deletes keys that have expired. Nothing else makes a key expire. To reads, validation and
// rollback it is a transaction that deletes these keys. So it leaves out those that a prepared
// transaction has locked, and those that the leader spares.
type Sweep struct {
	wholeShard
	Message twopc.Sweep
}

// The shard's clock alone must not decide, because a commit time from another shard can move it far
// ahead. But it bounds Until, so that no read of the past misses a key before its expiry.
//
// If the wall clocks have stepped since the leader chose Until, it is no time of day any more.
func (c *Sweep) apply(s *State, at txn.Position, time txn.Timestamp) Result {
	if !meaning(s.level).followsWallClocks() && (c.Message.Shift != s.steps.Shift || min(c.Message.Until, time) > s.proposed+MaxAhead) {
		return Result{Status: txn.StatusNone}
	}
	var spared []txn.Range
	if !meaning(s.level).sparesNothing() && c.Message.Spared != "" && wire.DecodeValue([]byte(c.Message.Spared), &spared) != nil {
		return Result{Status: txn.StatusNone}
	}
	due := c.due(&s.Reader, min(c.Message.Until, time))
	deletes, _ := Locks{&s.Reader}.sweepable(due, func(key []byte, locked bool) bool { return locked || turn.Spans(spared).Has(key) })
	s.write(deletes, nil, 0, at, time, txn.StampOf(txn.ID{Seq: uint64(s.shard)}, time), true)
	s.counts.ExpiredKeys += uint64(len(deletes))
	return Result{Status: txn.StatusNone}
}

// due returns the keys that the Sweep may delete.
func (c *Sweep) due(r *Reader, until txn.Timestamp) iter.Seq[[]byte] {
	if c.Message.Only == "" || meaning(r.level).lacksHotKeys() {
		return r.store.Due(until)
	}
	var named [][]byte
	if wire.DecodeValue([]byte(c.Message.Only), &named) != nil {
		named = nil
	}
	return slices.Values(slices.DeleteFunc(named, func(key []byte) bool {
		v, _ := r.store.Latest(key)
		return v.Expires == 0 || v.Expires > until || r.own.Foreign.HasKey(key)
	}))
}

// NamesSwept reports whether the next Sweep should name its keys. During a move, any number of
// foreign keys can be due. The leader then passes over them in steps, and followers not at all.
func (r Locks) NamesSwept() bool { return r.store.Hides() }

// NextExpiry returns the earliest time at which a key expires, and false if none does.
func (r *Reader) NextExpiry() (txn.Timestamp, bool) { return r.store.NextExpiry() }

// Due walks the keys that one Sweep until a time looks at, and says whether they are locked.
// Together they are within the basic limits of a transaction. From feature.Sums on, locked keys do
// not count, so that they cannot keep other keys from expiring. The keys remain valid.
func (r *Reader) Due(until txn.Timestamp) iter.Seq2[[]byte, bool] {
	return func(yield func([]byte, bool) bool) { Locks{r}.walkDue(r.store.Due(until), r.locks.Locked, yield) }
}

// Sweepable returns what one Sweep until a time deletes, and whether its limits leave further keys.
// stays is called for each key that is due, and must be true for a locked one.
func (r Locks) Sweepable(until txn.Timestamp, stays func(key []byte, locked bool) bool) (deletes []txn.Write, more bool) {
	if r.NamesSwept() {
		return r.sweepable(r.store.SomeDue(until), stays)
	}
	return r.sweepable(r.store.Due(until), stays)
}

func (r Locks) sweepable(due iter.Seq[[]byte], stays func(key []byte, locked bool) bool) (deletes []txn.Write, more bool) {
	more = r.walkDue(due, func(key []byte) bool { return stays(key, r.locks.Locked(key)) }, func(key []byte, kept bool) bool {
		if !kept {
			deletes = append(deletes, txn.Write{Key: key, Delete: true})
		}
		return true
	})
	return deletes, more
}

func (r Locks) walkDue(due iter.Seq[[]byte], stays func([]byte) bool, yield func([]byte, bool) bool) (more bool) {
	n, size := 0, 0
	for key := range due {
		locked := stays(key)
		if !locked || meaning(r.level).lacksSums() {
			n, size = n+1, size+len(key)
		}
		if n > maxSwept || size > txn.BasicTransactionKeyBytes || !yield(key, locked) {
			return true
		}
	}
	return false
}

// Affects reports whether a Sweep may delete a present value that work reads or writes.
func (r *Reader) Affects(c *Sweep, work *txn.Work) bool {
	due := func(key []byte) bool {
		v, _ := r.store.Latest(key)
		return v.Expires != 0 && v.Expires <= c.Message.Until
	}
	return len(work.Ranges) > 0 || c.Message.Shift != r.steps.Shift ||
		slices.ContainsFunc(work.Reads, func(x txn.Read) bool { return due(x.Key) }) ||
		slices.ContainsFunc(work.Writes, func(x txn.Write) bool { return due(x.Key) })
}
