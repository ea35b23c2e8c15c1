package client_test

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"math"
	"math/rand/v2"
	"slices"
	"testing"
	"testing/synctest"

	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/txn"
)

// sequential executes each call of a transaction at once, too, up to the first that fails.
type sequential struct {
	holds map[string][]byte
	story string
	key   string
	kind  error
}

var failureKinds = map[txn.Failure]error{
	txn.FailureCondition: client.ErrConditionFailed, txn.FailureNumber: client.ErrNotNumber, txn.FailureOverflow: client.ErrTooLarge,
}

// call makes a random call.
func (s *sequential) call(ctx context.Context, tx *client.Txn, r *rand.Rand, key string) error {
	do := func(name string, w txn.Write, err error) error {
		s.story += fmt.Sprintf(" %s %s %s;", name, key, w.Value)
		set, why := w.Evaluate(s.holds[key], s.holds[key] != nil, 0)
		if s.holds[key] = set.Value; why != 0 && s.kind == nil {
			s.key, s.kind = key, failureKinds[why]
		}
		return err
	}
	delta, five := int64(r.IntN(9)-4), []byte("5")
	switch r.IntN(12) {
	case 0, 1, 2:
		return do("add", txn.Write{Op: txn.OpAdd, Value: txn.Number(delta)}, tx.Add(ctx, key, delta))
	case 3, 4:
		return do("add within", txn.AddWithin(delta, 2, math.MaxInt64), tx.AddWithin(ctx, key, delta, 2, math.MaxInt64))
	case 5:
		return do("append", txn.Write{Op: txn.OpAppend, Value: five}, tx.Append(ctx, key, five))
	case 6:
		return do("create", txn.Write{Op: txn.OpIfAbsent, Value: five}, tx.PutIfAbsent(ctx, key, five))
	case 7:
		return do("swap", txn.Write{Op: txn.OpIfEqual, Old: five, Value: []byte("x")}, tx.CompareAndSwap(ctx, key, five, []byte("x")))
	case 8:
		return do("put", txn.Write{Value: five}, tx.Put(ctx, key, five))
	case 9:
		return do("delete", txn.Write{Delete: true}, tx.Delete(ctx, key))
	case 10:
		s.story += " scan " + key + ";"
		return scanPrefix(ctx, tx, key)
	}
	s.story += " get " + key + ";"
	return second(tx.GetAll(ctx, key))
}

// programsRunInOrder compares random transactions with calls that take effect one after the other.
// Half of the functions return at their first error, and the others ignore all errors.
func programsRunInOrder(t *testing.T) (wrong string) {
	before := map[string][]byte{"a": []byte("5"), "b": []byte("text"), "c": txn.Number(math.MaxInt64 - 1), "d": nil}
	keys := slices.Sorted(maps.Keys(before))
	for _, shards := range []int{1, 4} {
		synctest.Test(t, func(t *testing.T) {
			db, ctx := newFake(t, shards).open(), within(t, patience)
			for seed := uint64(0); seed < 1000 && wrong == ""; seed++ {
				must(t, errors.Join(db.Put(ctx, "a", before["a"]), db.Put(ctx, "b", before["b"]), db.Put(ctx, "c", before["c"]), db.Delete(ctx, "d")))
				var s sequential
				err := db.Update(ctx, func(ctx context.Context, tx *client.Txn) error {
					s = sequential{holds: maps.Clone(before)}
					r := rand.New(rand.NewPCG(seed, 0))
					some := r.Perm(len(keys))[:2]
					for range 2 + r.IntN(4) {
						if err := s.call(ctx, tx, r, keys[some[r.IntN(2)]]); err != nil && seed%2 == 0 {
							return fmt.Errorf("wrapped: %w", err)
						}
					}
					return nil
				})
				if s.kind != nil {
					s.holds = before
				}
				after, failed := db.GetMulti(ctx, keys...)
				must(t, failed)
				got, _ := errors.AsType[*client.Error](err)
				want := [][]byte{s.holds["a"], s.holds["b"], s.holds["c"], s.holds["d"]}
				if !errors.Is(err, s.kind) || cmp.Or(got, &client.Error{}).Key != s.key || fmt.Sprint(after) != fmt.Sprint(want) {
					wrong = fmt.Sprintf("%d shards:%s leaves %q: %v, want %q: %v at %q", shards, s.story, after, err, want, s.kind, s.key)
				}
			}
		})
	}
	return wrong
}

func TestOperationsFailAsIfOneFollowedTheOther(t *testing.T) {
	if wrong := programsRunInOrder(t); wrong != "" {
		t.Error(wrong)
	}
}

func TestTheRepeatOfAPaymentThatReadsItsAccount(t *testing.T) {
	o, ctx := newOrder(t), within(t, patience)
	pay := func(ctx context.Context, tx *client.Txn) error {
		return cmp.Or(tx.PutIfAbsent(ctx, o.marker, nil), tx.AddWithin(ctx, o.account, -20, 0, math.MaxInt64), second(tx.Get(ctx, o.account)))
	}
	// This one has found no marker just before the payment.
	late := o.db.Begin()
	must(t, second(late.GetAll(ctx, o.marker)))

	must(t, o.db.Update(ctx, pay))
	if err := o.db.Update(ctx, pay); !errors.Is(err, client.ErrConditionFailed) || asError(t, err).Key != o.marker {
		t.Errorf("the repeat: %v", err)
	}
	_, _ = pay(ctx, late), late.Delete(ctx, o.account)
	if err := late.Commit(ctx); !errors.Is(err, client.ErrConflict) {
		t.Errorf("a repeat with an outdated read: %v", err)
	}
}

func TestAnAppendFailsAlthoughItsKeyIsDeleted(t *testing.T) {
	db, ctx := newFake(t, 1).open(), within(t, patience)
	must(t, db.Put(ctx, "k", make([]byte, txn.MaxValueBytes)))
	err := db.Update(ctx, func(ctx context.Context, tx *client.Txn) error {
		return cmp.Or(tx.Append(ctx, "k", []byte(".")), tx.Delete(ctx, "k"))
	})
	if !errors.Is(err, client.ErrTooLarge) {
		t.Error(err)
	}
}
