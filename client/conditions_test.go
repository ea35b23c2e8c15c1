package client_test

import (
	"context"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/internal/wire"
)

// conditionKeys are the keys of random programs, and what they hold. "" means that one is absent.
var conditionKeys = [][2]string{{"a", "5"}, {"b", "5"}, {"c", "text"}, {"d", ""}, {"e", ""}, {"f", "9223372036854775807"}, {"g", "5"}}

// randomProgram makes some calls, and returns the error of the first that must fail at the commit.
// It uses a key again only to add within bounds.
func randomProgram(ctx context.Context, tx *client.Txn, r *rand.Rand) (story, key string, kind error) {
	sums := map[string]int64{}
	fails := func(k string, err error) {
		if kind == nil {
			key, kind = k, err
		}
	}
	if r.IntN(2) == 0 { // the keys get other places in the buffer
		_, _ = tx.GetAll(ctx, "g", "f", "e", "d", "c", "b", "a")
	}
	for _, i := range r.Perm(len(conditionKeys))[:4] {
		k, value := conditionKeys[i][0], conditionKeys[i][1]
		switch {
		case value == "5":
			sums[k] = 5
		case r.IntN(2) == 0:
			if _, story = tx.PutIfAbsent(ctx, k, nil), story+" create "+k; value != "" {
				fails(k, client.ErrConditionFailed)
			}
		default:
			if _, story = tx.Add(ctx, k, 1), story+" add "+k; value != "" {
				fails(k, map[string]error{"c": client.ErrNotNumber, "f": client.ErrTooLarge}[k])
			}
		}
		for _, k := range []string{"a", "b", "g"} {
			if _, used := sums[k]; used && r.IntN(2) == 0 {
				_, story = tx.AddWithin(ctx, k, -2, 0, math.MaxInt64), story+" take "+k
				if sums[k] -= 2; sums[k] < 0 {
					fails(k, client.ErrConditionFailed)
				}
			}
		}
	}
	_, story = tx.CompareAndSwap(ctx, "last", []byte("never"), nil), story+" swap last"
	fails("last", client.ErrConditionFailed)
	return story, key, kind
}

func firstFailureIsNamed(t *testing.T) (wrong string) {
	for _, shards := range []int{1, 4} {
		synctest.Test(t, func(t *testing.T) {
			db, ctx := newFake(t, shards).open(), within(t, patience)
			for _, k := range conditionKeys {
				if k[1] != "" {
					must(t, db.Put(ctx, k[0], []byte(k[1])))
				}
			}
			for seed := uint64(0); seed < 200 && wrong == ""; seed++ {
				var key, story string
				var kind error
				err := db.Update(ctx, func(ctx context.Context, tx *client.Txn) error {
					story, key, kind = randomProgram(ctx, tx, rand.New(rand.NewPCG(seed, 0)))
					return nil
				})
				if !errors.Is(err, kind) || asError(t, err).Key != key {
					wrong = fmt.Sprintf("%d shards,%s: %v, want %v at %q", shards, story, err, kind, key)
				}
			}
		})
	}
	return wrong
}

func TestTheErrorNamesTheFirstOperationThatFails(t *testing.T) {
	if wrong := firstFailureIsNamed(t); wrong != "" {
		t.Error(wrong)
	}
}

// order is a payment whose marker is at shard 0, and whose account at shard 1 has too little.
type order struct {
	*fake
	db              *client.Client
	marker, account string
}

func newOrder(t *testing.T) *order {
	f := newFake(t, 2)
	o := &order{f, f.open(), f.keyAt(0, "paid"), f.keyAt(1, "account")}
	must(t, errors.Join(o.db.Delete(t.Context(), o.marker), o.db.Put(t.Context(), o.account, []byte("20"))))
	return o
}

func (o *order) pay(ctx context.Context) error {
	tx := o.db.Begin()
	return errors.Join(tx.PutIfAbsent(ctx, o.marker, nil), tx.AddWithin(ctx, o.account, -80, 0, math.MaxInt64), tx.Commit(ctx))
}

func TestAnEarlierConditionWaitsForItsShard(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o := newOrder(t)
		must(t, o.db.Put(t.Context(), o.marker, nil))
		o.on(0, func(g *fakeShard) { g.filter = func(wire.Kind) bool { return false } })
		err := o.pay(within(t, 3*time.Second))
		if !errors.Is(err, client.ErrUnavailable) || errors.Is(err, client.ErrConditionFailed) || asError(t, err).Shard != 0 {
			t.Errorf("during the outage: %v", err)
		}
		time.AfterFunc(time.Second, func() { o.found(0) })
		if err := o.pay(within(t, patience)); !errors.Is(err, client.ErrConditionFailed) || asError(t, err).Key != o.marker {
			t.Errorf("across its end: %v", err)
		}
	})
}

func TestALaterConditionIsNotAwaited(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o := newOrder(t)
		must(t, o.db.Put(t.Context(), o.marker, nil))
		o.on(1, func(g *fakeShard) { g.filter = func(wire.Kind) bool { return false } })
		if err := o.pay(within(t, patience)); !errors.Is(err, client.ErrConditionFailed) || asError(t, err).Key != o.marker {
			t.Error(err)
		}
	})
}

// The marker exists when the account says no. Then one transaction deletes it and fills the
// account. So the account was never the first to fail.
func changeAfterTheNo(t *testing.T) (wrong string) {
	synctest.Test(t, func(t *testing.T) {
		o, ctx := newOrder(t), within(t, patience)
		must(t, o.db.Put(ctx, o.marker, nil))
		ours := func(fr wire.Frame) bool {
			return fr.Kind == wire.KindRead || fr.Kind == wire.KindPrepare && !strings.Contains(string(fr.Body), "refund")
		}
		for g := range 2 {
			o.on(g, func(at *fakeShard) {
				at.drop = func(fr wire.Frame) bool { return ours(fr) && (g == 0 || fr.Kind == wire.KindRead) }
			})
		}
		other := o.open()
		time.AfterFunc(10*time.Millisecond, func() {
			tx := other.Begin()
			if err := errors.Join(tx.Delete(ctx, o.marker), tx.Put(ctx, o.keyAt(0, "refund"), nil), tx.Add(ctx, o.account, 80), tx.Commit(ctx)); err != nil {
				t.Error(err)
			}
			for g := range 2 {
				o.on(g, func(g *fakeShard) { g.drop = nil })
			}
		})
		err := o.pay(ctx)
		if left, _ := o.db.Get(ctx, o.account); err != nil || string(left) != "20" {
			wrong = fmt.Sprintf("the payment leaves %s: %v", left, err)
		}
	})
	return wrong
}

func TestAConditionThatHoldsAgainIsNotReported(t *testing.T) {
	if wrong := changeAfterTheNo(t); wrong != "" {
		t.Error(wrong)
	}
}

// Both keys change all the time, and in no state is the second condition the first to fail.
func TestEarlierConditionsAreEvaluatedAtOneTimestamp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := newDistant(t, 3, 3, time.Millisecond)
		db, other, ctx := d.open(), d.open(), within(t, patience)
		first, second := d.keyAt(0, "first"), d.keyAt(1, "second")
		stop := make(chan struct{})
		go func() {
			defer close(stop)
			for i := range int64(100) {
				d.must(other.Update(ctx, func(ctx context.Context, tx *client.Txn) error {
					return errors.Join(tx.Add(ctx, first, 1-i%2*2), tx.Add(ctx, second, 1-i%2*2))
				}))
				time.Sleep(time.Duration(i%7) * time.Millisecond)
			}
		}()
		for failures := 0; ; {
			select {
			case <-stop:
				if failures == 0 {
					t.Error("no condition has failed")
				}
				return
			default:
			}
			err := db.Update(ctx, func(ctx context.Context, tx *client.Txn) error {
				return errors.Join(tx.AddWithin(ctx, first, 0, 0, 0), tx.AddWithin(ctx, second, 0, 0, 0))
			})
			if err != nil {
				if failures++; !errors.Is(err, client.ErrConditionFailed) || asError(t, err).Key != first {
					t.Error(err)
				}
			}
		}
	})
}
