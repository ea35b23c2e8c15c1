package client

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/slots"
)

// Of several operations that fail, the error names the first in the program's order. A commit ends
// at the first no of any shard, and a shard evaluates the requirements in their order, and then
// the written keys in the order of their first use. An operation can also fail before the commit,
// when the program reads its key or writes it again. In each case the client reads the keys of the
// earlier operations, and evaluates them itself.

// condition is an operation whose success depends on what its key holds before the transaction.
type condition struct {
	key   string
	order int
	write txn.Write
	// requires means that it is a [Txn.Require] of a version, and no write.
	requires bool
	version  Version
}

func isRequirement(c condition) bool { return c.requires }

// writeOrder numbers the operations of a transaction.
type writeOrder struct {
	last int
	// combined has the single operations of the entries whose writes combine several.
	combined []condition
	// required has the requirements. Each comes before all writes of its key, and has no entry.
	required []condition
}

// require adds a requirement.
func (o *writeOrder) require(key string, version Version) {
	o.last++
	o.required = append(o.required, condition{key: key, order: o.last, requires: true, version: version})
}

// firstRequirement returns the index of the first requirement of a key, or -1.
func (o *writeOrder) firstRequirement(key string) int {
	return slices.IndexFunc(o.required, func(r condition) bool { return r.key == key })
}

// lastPlace returns the place of the last operation on a key, or 0.
func (b *buffer) lastPlace(key string) (place int) {
	if e := b.find(key); e != nil {
		place = e.order
	}
	for _, r := range b.order.required {
		if r.key == key {
			place = max(place, r.order)
		}
	}
	return place
}

// place gives the first write of an entry its place.
func (o *writeOrder) place(e *entry) {
	o.last++
	e.order = o.last
}

// combine records an addition or append before it becomes a part of an entry's write.
func (o *writeOrder) combine(e *entry, next *txn.Write) {
	if !e.combines {
		e.combines, o.combined = true, append(o.combined, condition{key: e.key, order: e.order, write: e.write})
	}
	o.place(e)
	o.combined = append(o.combined, condition{key: e.key, order: e.order, write: *next})
}

// conditions returns the operations up to a place, in the program's order.
func (b *buffer) conditions(upTo int) []condition {
	all := slices.Clone(b.order.combined)
	for i := range b.entries {
		if e := &b.entries[i]; e.written && !e.combines {
			all = append(all, condition{key: e.key, order: e.order, write: e.write})
		}
	}
	all = slices.DeleteFunc(all, func(c condition) bool { return b.find(c.key).write.Op == txn.OpSet })
	all = slices.DeleteFunc(append(all, b.order.required...), func(c condition) bool { return c.order > upTo })
	slices.SortFunc(all, func(a, b condition) int { return cmp.Compare(a.order, b.order) })
	return all
}

// keysOf returns the keys of some operations, each once.
func keysOf(all []condition) []string {
	keys := make([]string, len(all))
	for i, c := range all {
		keys[i] = c.key
	}
	return distinct(keys)
}

// firstToFail executes operations on the result of [Txn.fetchStored] for their keys. It returns the
// error of the first that fails, or nil.
func firstToFail(all []condition, stored []Pair) *Error {
	holds := make(map[string]Pair, len(stored))
	for _, pair := range stored {
		holds[pair.Key] = pair
	}
	for _, c := range all {
		now := holds[c.key]
		if c.requires {
			if now.Version != c.version {
				return operationError("commit", c.key, txn.FailureCondition)
			}
			continue
		}
		set, why := c.write.Evaluate(now.Value, now.Value != nil, 0)
		if why != 0 {
			return withBounds(operationError("commit", c.key, why), c.write)
		}
		holds[c.key] = Pair{Value: valueOrNil(set.Value, !set.Delete)}
	}
	return nil
}

// checkConditions evaluates the operations up to a place. What it reads for that belongs to the
// transaction, and is validated. It returns the error of the first that fails, or that of a read.
func (t *Txn) checkConditions(ctx context.Context, upTo int) (first *Error, _ error) {
	all := t.conditions(upTo)
	stored, err := t.fetchFor(ctx, all)
	if err != nil {
		return nil, err
	}
	return firstToFail(all, stored), nil
}

// fetchFor reads what is needed to evaluate some operations.
func (t *Txn) fetchFor(ctx context.Context, all []condition) ([]Pair, error) {
	return t.fetchStored(ctx, keysOf(all), slices.ContainsFunc(all, isRequirement))
}

// failBeforeCommit takes the error of an operation that has failed in the client. It returns the
// error of the first operation that fails, of those up to a place and this one.
func (t *Txn) failBeforeCommit(ctx context.Context, upTo int, failed *Error) error {
	switch {
	case t.bulk.meter != nil: // the Redis server has an error for each command
		return failed
	case t.hasFailedOperation():
		return t.writeFailed
	}
	first, err := t.checkConditions(ctx, upTo)
	switch {
	case err != nil:
		return unevaluated(err, failed)
	case first == nil:
		return failed
	case first.Key == failed.Key:
		first.Op = failed.Op
	}
	return first
}

// failRead is failBeforeCommit for the read of a key whose own operations fail.
func (t *Txn) failRead(ctx context.Context, op, key string, why txn.Failure) error {
	return t.failBeforeCommit(ctx, t.find(key).order, t.explainBounds(operationError(op, key, why)))
}

// hasFailedOperation reports whether a write has failed for the value of a key.
func (t *Txn) hasFailedOperation() bool {
	e, ok := asError(t.writeFailed)
	return ok && t.bulk.meter == nil && t.find(e.Key) != nil && hasKind(e, ErrConditionFailed, ErrNotNumber, ErrTooLarge)
}

// firstFailure takes the result of a commit. If an operation has failed, it returns the error of
// the first one that fails. again means that none fails any more.
func (t *Txn) firstFailure(ctx context.Context, err error) (again bool, _ error) {
	no, _ := asError(err)
	// After a failure, the Redis server reads the keys and runs its commands again.
	if !hasKind(err, ErrConditionFailed, ErrNotNumber, ErrTooLarge) || t.bulk.meter != nil || t.lastPlace(no.Key) == 0 {
		return false, err
	}
	all := t.conditions(t.lastPlace(no.Key))
	if t.passedBefore(no, all) {
		return false, err
	}
	t.contention.turn.end() // a shard that is down must not delay the writers at the others
	// The key of the no is among them. Otherwise there may be no moment at which its operation was
	// the first to fail.
	stored, failed := readTogether(ctx, t.c, all)
	if failed != nil {
		return false, unevaluated(failed, err)
	}
	if first := firstToFail(all, stored); first != nil {
		first.Txn, first.Shard = no.Txn, int64(t.c.ShardOf(first.Key))
		return false, first
	}
	return !hasKind(err, ErrTooLarge), err // the sum of all values has a limit, too
}

// passedBefore reports whether the shard that has said no had evaluated all earlier conditions of
// other keys, and has given the right reason.
func (t *Txn) passedBefore(no *Error, upToNo []condition) bool {
	for n := len(upToNo); n > 0 && upToNo[n-1].key == no.Key; n-- {
		// In a write with bounds, an overflow looks like a sum beyond them.
		if w := &upToNo[n-1].write; w.Op == txn.OpAdd && string(w.Value) != "0" && hasKind(no, ErrConditionFailed) {
			return false
		}
		upToNo = upToNo[:n-1]
	}
	// If the key has a requirement, the shard may have got no further than that.
	required := t.order.firstRequirement(no.Key)
	passed := map[string]bool{}
	for i := 0; required < 0 && t.entries[i].key != no.Key; i++ {
		key := t.entries[i].key
		passed[key] = int64(t.c.ShardOf(key)) == no.Shard
	}
	return !slices.ContainsFunc(upToNo, func(c condition) bool {
		if c.requires {
			return int64(t.c.ShardOf(c.key)) != no.Shard || required >= 0 && c.order >= t.order.required[required].order
		}
		return !passed[c.key]
	})
}

// readTogether returns what the keys of some operations held at one moment. It locks none, as the
// further attempts of a View would at a hot key.
func readTogether(ctx context.Context, c *Client, all []condition) ([]Pair, error) {
	read := func(ctx context.Context, tx *Txn) ([]Pair, error) { return tx.fetchFor(ctx, all) }
	values, err := ViewValue(ctx, c, read, Attempts(1))
	if !isConflict(err) {
		return values, err
	}
	var of slots.Set
	for _, key := range keysOf(all) {
		if !of.HasKey([]byte(key)) { // whole shards keep the set short
			shard := c.conn.Layout().Entry(wire.ShardID(c.ShardOf(key)))
			of = of.Union(shard.Slots).Union(slots.OfKey([]byte(key)))
		}
	}
	now, err := c.timestamp(ctx, "commit", of)
	if err == nil {
		past := (&Snapshot{c: c, readTime: readTime{at: now.at.Time}}).begin()
		values, err = read(ctx, past)
		past.releaseVersions()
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
