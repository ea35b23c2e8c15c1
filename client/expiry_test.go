package client_test

import (
	"context"
	"errors"
	"math"
	"testing"
	"time"

	"github.com/anodekv/anode/client"
)

func expiryOf(t *testing.T, db *client.Client, key string) time.Time {
	t.Helper()
	at, err := db.Begin().Expires(within(t, patience), key)
	must(t, err)
	return at
}

func TestALockExpires(t *testing.T) {
	db, ctx := newFake(t, 2).open(), within(t, patience)
	const ttl = 30 * time.Millisecond
	began := time.Now()
	for _, owner := range []string{"first", "second"} {
		eventually(t, "the lock is free", func() bool {
			stored, err := db.PutIfAbsent(ctx, "lock", []byte(owner), client.WithTTL(ttl))
			must(t, err)
			return stored
		})
	}
	if took := time.Since(began); took < ttl {
		t.Errorf("the first owner lost the lock after %v", took)
	}
	eventually(t, "the key is gone", func() bool { return errors.Is(second(db.Begin().Expires(ctx, "lock")), client.ErrNotFound) })
}

func TestAllShardsStoreOneExpiry(t *testing.T) {
	f := newFake(t, 2)
	db, ctx, a, b := f.open(), within(t, patience), f.keyAt(0, "a"), f.keyAt(1, "b")
	tx, earliest := db.Begin(), time.Now().Add(time.Hour)
	must(t, tx.Put(ctx, a, nil, client.WithTTL(time.Hour)))
	must(t, tx.Put(ctx, b, nil, client.WithTTL(time.Hour)))
	if at, err := tx.Expires(ctx, a); err != nil || at.Sub(earliest).Abs() > patience {
		t.Errorf("before the commit: %v, %v", at, err)
	}
	must(t, tx.Commit(ctx))
	if x, y := expiryOf(t, db, a), expiryOf(t, db, b); !x.Equal(y) || x.Before(earliest) || time.Until(x) > time.Hour {
		t.Errorf("%v and %v, want one time soon after %v", x, y, earliest)
	}
}

// The transaction itself, and later reads and scans, see the same expiry.
func TestWhatWritesDoToAnExpiry(t *testing.T) {
	db, ctx := newFake(t, 1).open(), within(t, patience)
	never, old, next, one := time.Time{}, time.Now().Add(time.Hour), time.Now().Add(2*time.Hour), []byte("1")
	var tx *client.Txn
	put := func(opts ...client.PutOption) func() error {
		return func() error { return tx.Put(ctx, "k", one, opts...) }
	}
	add := func() error { return tx.Add(ctx, "k", 1) }
	appendTo := func() error { return tx.Append(ctx, "k", one) }
	remove := func() error { return tx.Delete(ctx, "k") }
	swap := func() error { return tx.CompareAndSwap(ctx, "k", one, one, client.ExpiresAt(next)) }
	type steps []func() error
	for name, c := range map[string]struct {
		steps steps
		want  time.Time
	}{
		"put":         {steps{put()}, never},
		"zero time":   {steps{put(client.ExpiresAt(never))}, never},
		"year 9999":   {steps{put(client.ExpiresAt(old.AddDate(8000, 0, 0)))}, time.Unix(0, math.MaxInt64)},
		"longest TTL": {steps{put(client.WithTTL(math.MaxInt64))}, time.Unix(0, math.MaxInt64)},
		"add":         {steps{add}, old},
		"append":      {steps{appendTo}, old},
		"add, append": {steps{add, appendTo}, old},
		"add, put":    {steps{add, put()}, never},
		"put, add":    {steps{put(client.ExpiresAt(next)), add}, next},
		"delete, add": {steps{remove, add}, never},
		"swap":        {steps{swap}, next},
	} {
		must(t, db.Put(ctx, "k", one, client.ExpiresAt(old)))
		tx = db.Begin()
		for _, step := range c.steps {
			must(t, step())
		}
		own, err := tx.Expires(ctx, "k")
		must(t, err)
		seen := []time.Time{own}
		collect := func(p client.Pair, err error) bool {
			must(t, err)
			seen = append(seen, p.Expires)
			return true
		}
		tx.Scan(ctx, client.ScanOptions{})(collect)
		must(t, tx.Commit(ctx))
		db.Begin().Scan(ctx, client.ScanOptions{})(collect)
		snapshot, err := db.Snapshot(ctx)
		must(t, err)
		snapshot.Scan(ctx, client.ScanOptions{})(collect)
		for i, got := range append(seen, expiryOf(t, db, "k")) {
			if !got.Equal(c.want) || len(seen) != 4 {
				t.Errorf("%s, read %d of %d: %v, want %v", name, i, len(seen), got, c.want)
			}
		}
	}
}

func TestATimeToLiveMustBePositive(t *testing.T) {
	db, ctx := newFake(t, 1).open(), within(t, patience)
	for i, err := range []error{
		db.Put(ctx, "k", nil, client.WithTTL(0)),
		second(db.PutIfAbsent(ctx, "k", nil, client.WithTTL(-time.Second))),
		db.Update(ctx, func(ctx context.Context, tx *client.Txn) error {
			_ = tx.Put(ctx, "k", nil, client.WithTTL(0))
			return nil
		}),
	} {
		if !errors.Is(err, client.ErrInvalid) {
			t.Errorf("%d: %v", i, err)
		}
	}
}

func TestAnAdditionGivesANewKeyItsExpiry(t *testing.T) {
	db, ctx := newFake(t, 2).open(), within(t, patience)
	first, later := time.Now().Add(time.Hour), client.WithTTL(9*time.Hour)
	must(t, second(db.AddExpiring(ctx, "alone", 1, client.ExpiresAt(first))))
	before := db.Stats().Operations
	if sum, err := db.AddExpiring(ctx, "alone", 2, later); sum != 3 || err != nil {
		t.Errorf("the sum is %d: %v", sum, err)
	}
	if n := db.Stats().Operations - before; n != 1 {
		t.Errorf("an addition takes %d operations", n)
	}
	must(t, errors.Join(db.Put(ctx, "permanent", []byte("1")), db.Put(ctx, "deleted", nil, later)))
	must(t, db.Update(ctx, func(ctx context.Context, tx *client.Txn) error {
		must(t, tx.Delete(ctx, "deleted"))
		for _, key := range []string{"twice", "read", "appended", "deleted", "permanent"} {
			must(t, tx.AddExpiring(ctx, key, 1, client.ExpiresAt(first)))
		}
		if at, err := tx.Expires(ctx, "read"); !at.Equal(first) {
			t.Errorf("the transaction sees the expiry %v: %v", at, err)
		}
		return errors.Join(tx.AddExpiring(ctx, "twice", 1, later), tx.Append(ctx, "appended", []byte("0")))
	}))
	for key, want := range map[string]time.Time{"alone": first, "twice": first, "read": first, "appended": first, "deleted": first, "permanent": {}} {
		if got := expiryOf(t, db, key); !got.Equal(want) {
			t.Errorf("%s expires at %v, want %v", key, got, want)
		}
	}
	if _, err := db.AddExpiring(ctx, "k", 1, client.WithTTL(0)); !errors.Is(err, client.ErrInvalid) {
		t.Errorf("without a time to live: %v", err)
	}
}
