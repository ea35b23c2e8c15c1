package client

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/anodekv/anode/internal/txn/slots"
	"github.com/anodekv/anode/paxos/wire"
	"github.com/anodekv/anode/txn"
)

// Of several operations that fail, the error names the first in the program's order. A commit ends
// at the first no of any shard, and a shard evaluates keys in the order of their first use. So
// after a no, the client reads the keys of the earlier operations, and evaluates them itself.

// condition is an operation that can fail at the commit. Its write includes the earlier ones of its
// key.
type condition struct {
	key   string
	order int
	write txn.Write
}

// writeOrder numbers the writes of a transaction.
type writeOrder struct {
	last int
	// earlier has additions that were combined with a later one whose bounds come after the write
	// of another key.
	earlier []condition
}

// place gives an entry its place, before it gets the write next.
func (o *writeOrder) place(e *entry, next *txn.Write) {
	if e.written {
		if e.order == o.last || !e.write.Adds() || next.Op != txn.OpAddWithin {
			return
		}
		o.earlier = append(o.earlier, condition{e.key, e.order, e.write})
	}
	o.last++
	e.order = o.last
}

// conditions returns the operations up to a place, in the program's order.
func (b *buffer) conditions(upTo int) []condition {
	all := slices.Clone(b.order.earlier)
	for i := range b.entries {
		if e := &b.entries[i]; e.written && e.write.Op != txn.OpSet {
			all = append(all, condition{e.key, e.order, e.write})
		}
	}
	all = slices.DeleteFunc(all, func(c condition) bool { return c.order > upTo })
	slices.SortFunc(all, func(a, b condition) int { return cmp.Compare(a.order, b.order) })
	return all
}

// check returns the error of the operation at a key with a value, or nil.
func (c *condition) check(value []byte, found bool) *Error {
	if _, why := c.write.Evaluate(value, found, 0); why != 0 {
		return withBounds(operationError("commit", c.key, why), c.write)
	}
	return nil
}

// firstFailure takes the result of a commit. If an operation has failed, it returns the error of
// the first one that fails. again means that none fails any more.
func (t *Txn) firstFailure(ctx context.Context, err error) (again bool, _ error) {
	no, _ := asError(err)
	// After a failure, the Redis server reads the keys and runs its commands again.
	if !hasKind(err, ErrConditionFailed, ErrNotNumber, ErrTooLarge) || t.bulk.meter != nil || t.find(no.Key) == nil {
		return false, err
	}
	all := t.conditions(t.find(no.Key).order)
	if t.passedBefore(no, all) {
		return false, err
	}
	t.contention.turn.end() // a shard that is down must not delay the writers at the others
	keys := make([]string, len(all))
	for i, c := range all {
		keys[i] = c.key
	}
	// The key of the no is among them. Otherwise there may be no moment at which its operation was
	// the first to fail.
	values, failed := readTogether(ctx, t.c, keys)
	if failed != nil {
		return false, unevaluated(failed, err)
	}
	for i, c := range all {
		if first := c.check(values[i], values[i] != nil); first != nil {
			first.Txn, first.Shard = no.Txn, int64(t.c.ShardOf(c.key))
			return false, first
		}
	}
	return !hasKind(err, ErrTooLarge), err // the sum of all values has a limit, too
}

// passedBefore reports whether the shard that has said no had evaluated all earlier conditions.
func (t *Txn) passedBefore(no *Error, upToNo []condition) bool {
	passed := map[string]bool{}
	for i := 0; t.entries[i].key != no.Key; i++ {
		key := t.entries[i].key
		passed[key] = int64(t.c.ShardOf(key)) == no.Shard
	}
	return len(upToNo) == 0 || !slices.ContainsFunc(upToNo[:len(upToNo)-1], func(c condition) bool { return !passed[c.key] })
}

// readTogether returns the values that keys had at one moment. It locks none, as the further runs
// of a View would at a hot key.
func readTogether(ctx context.Context, c *Client, keys []string) ([][]byte, error) {
	read := func(ctx context.Context, tx *Txn) ([][]byte, error) { return tx.GetAll(ctx, keys...) }
	values, err := ViewValue(ctx, c, read, Attempts(1))
	if !isConflict(err) {
		return values, err
	}
	var of slots.Set
	for _, key := range keys {
		if !of.HasKey([]byte(key)) { // whole shards keep the set short
			shard := c.conn.Layout().Fact(wire.GroupID(c.ShardOf(key)))
			of = of.Union(shard.Slots).Union(slots.OfKey([]byte(key)))
		}
	}
	now, err := c.moment(ctx, "commit", of)
	if err == nil {
		s := Snapshot{c: c, readTime: readTime{at: now.at.Time}, brief: true}
		values, err = s.GetAll(ctx, keys...)
	}
	if hasKind(err, ErrTooOld) { // a full shard keeps few versions
		return ViewValue(ctx, c, read)
	}
	return values, err
}

// unevaluated returns the error of a read for earlier conditions. It only quotes the no, because
// callers must not act on it.
func unevaluated(failed, no error) error {
	e, ok := asError(failed)
	if !ok {
		return failed
	}
	doubt := fmt.Errorf("nothing was applied, but an earlier operation may have failed before %q", no.Error())
	if e.Cause != nil {
		doubt = fmt.Errorf("%w: %w", doubt, e.Cause)
	}
	e.Op, e.Cause = "commit", doubt
	return e
}
