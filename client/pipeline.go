package client

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"github.com/anodekv/anode/client/internal/conn"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/turn"
)

// Pipelined lets [Client.Update] begin at a hot key before the transaction ahead of it has
// committed. The function then reads the value that the transaction ahead is about to write. So a
// key that many transactions read and write passes on in one round trip, and waits for no disk.
//
// Such an uncommitted value may never be committed. Update returns no result that depends on it: an
// attempt that has read an uncommitted value commits only if the key has that value by then. If the
// attempt ends in any other way, even with an error or a panic, the function is retried with
// committed values. That does not count for [Attempts]. So the function must have no side effects
// outside of tx, not even idempotent ones such as filling a cache. Nor need the values of such an
// attempt belong to one consistent state.
//
// It helps if the hot keys lie in one shard, and each transaction sets them with [Txn.Put], without
// an expiry. Read other keys before them, or in the same [Txn.GetAll].
func Pipelined() Option { return func(o *options) { o.pipelined = true } }

// errUncommitted is the cause of a conflict that costs no attempt.
var errUncommitted = errors.New("the run has read a value that was not committed yet")

func uncommittedConflict() *Error { return newError("commit", "", ErrConflict, errUncommitted) }

// isPipelined reports whether there is an open turn that takes uncommitted values. o may be nil.
func (o *ownTurn) isPipelined() bool { return o.isOpen() && len(o.Reads) > 0 }

// joinPipeline waits for a pipelined turn if some keys are hot. The answer has the values of that
// shard. joinPipeline returns the keys that are still to be read.
func (t *Txn) joinPipeline(ctx context.Context, op string, keys []string) (rest []string, err error) {
	n, c := &t.contention, t.c
	hot := slices.DeleteFunc(slices.Clone(keys), func(key string) bool { return !c.hot.has(key) })
	if len(hot) == 0 || n.hasReserved || len(t.entries)+len(keys) > txn.MaxQueuedKeys {
		return keys, nil
	}
	shard := c.ShardOf(hot[0])
	if n.turn.isPipelined() {
		shard = uint32(n.turn.Parts[0].Shard)
	}
	here := func(key string) bool { return c.ShardOf(key) == shard }
	elsewhere := func(key string) bool { return !here(key) }
	switch {
	case slices.ContainsFunc(hot, elsewhere):
		n.leavePipeline()
		return keys, nil
	case n.turn.isPipelined():
		return keys, nil
	}
	n.hasQueued = true
	if others := slices.DeleteFunc(slices.Clone(keys), here); len(others) > 0 {
		if err := t.readAll(ctx, op, others); err != nil { // nobody waits for this attempt yet
			return nil, err
		}
		keys = slices.DeleteFunc(slices.Clone(keys), func(key string) bool { return slices.Contains(others, key) })
	}
	if answered, err := t.readInNewTurn(ctx, op, hot, slices.Clone(keys)); answered || err != nil {
		return nil, err
	}
	n.leavePipeline()
	return keys, nil
}

// readInNewTurn asks for a pipelined turn at the hot keys, and for the values of all keys.
func (t *Txn) readInNewTurn(ctx context.Context, op string, hot, keys []string) (answered bool, err error) {
	r := t.contention.attempt
	w := r.contend()
	t.contention.turn = &w.ownTurn
	w.plan(turn.ForAttempt, w.policy.Length())
	for _, key := range hot {
		w.addKey(key, true, true)
	}
	if len(w.Parts) != 1 || slices.ContainsFunc(keys, func(key string) bool { return w.partOf(key) == nil }) {
		return false, nil // slots have moved
	}
	for _, key := range keys {
		w.Reads = append(w.Reads, []byte(key))
	}
	r.hot = append(r.hot, hot...)
	_, err = observe(ctx, t.c, opOf(op, keys), func(ctx context.Context, _ *Result) (struct{}, error) {
		return struct{}{}, w.takeAndRead(ctx, func(k *conn.Call) {
			answered = true
			t.recordValues(k, keys, shown{})
		})
	})
	if w.open {
		r.rank.Store(w.Rank)
	}
	if w.queued || t.contention.uncommitted {
		t.c.hot.add(hot...)
	}
	return answered, err
}

// leavePipeline lets an attempt go on with ordinary turns. Others wait for a pipelined one whatever
// its age, so that one must not wait at a further shard.
func (n *contention) leavePipeline() {
	n.attempt.mayPipeline = false
	if n.turn.isPipelined() {
		n.turn.Reads = nil
		n.turn.Parts[0].Granted = false
	}
}

// finishUncommitted ends an attempt that has read uncommitted values. err is the result of its
// function.
func (t *Txn) finishUncommitted(ctx context.Context, err error) (again bool, _ error) {
	failure := t.failed
	if cmp.Or(err, t.failed, t.writeFailed) == nil && !t.done && t.canCompare() {
		_, failure = observe(ctx, t.c, Op{Name: "commit"},
			func(ctx context.Context, _ *Result) (struct{}, error) { return struct{}{}, t.send(ctx, true) })
		if failure == nil {
			t.committed = true
			t.c.pipelined.Add(1)
		}
		if t.committed || hasKind(failure, ErrOutcomeUnknown, ErrInternal) {
			return false, failure
		}
	}
	if e, ok := asError(failure); ok && ctx.Err() != nil && hasKind(e, ErrUnavailable, ErrOverloaded) {
		e.Key = "" // it may follow from the value
		return false, e
	}
	return true, uncommittedConflict()
}

// canCompare reports whether a conditional write can stand for each uncommitted read. If the key
// has that value at the commit, a read at the commit would have returned the same.
func (b *buffer) canCompare() bool {
	return !slices.ContainsFunc(b.entries, func(e entry) bool {
		return e.uncommitted && (!e.written || e.write.Op != txn.OpSet || e.needsVersion)
	})
}

// Uncommitted reports whether the attempt has read a value that was not committed yet.
func (t txnExtras) Uncommitted() bool { return t.contention.uncommitted }
