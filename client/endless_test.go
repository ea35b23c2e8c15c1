package client_test

import (
	"context"
	"errors"
	"fmt"
	"testing"

	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/client/anodetest"
	"github.com/anodekv/anode/txn"
)

var errEndless = errors.New("the function would run for ever")

// A View follows a list that has a cycle. All further reads come from its buffer. It ends with its
// context, whichever one it gives to these reads.
func TestACycleEndsWithItsContext(t *testing.T) {
	db := anodetest.Start(t).Open(t)
	expect(db.Put(t.Context(), "a", []byte("b")) == nil && db.Put(t.Context(), "b", []byte("a")) == nil, "no put")
	for _, passesContext := range []bool{true, false} {
		ctx, cancel := context.WithCancel(t.Context())
		err := db.View(ctx, func(ctx context.Context, tx *client.Txn) error {
			if !passesContext {
				ctx = context.WithoutCancel(ctx)
			}
			key := "a"
			for step := range 100 {
				next, err := tx.Get(ctx, key)
				if key = string(next); err != nil {
					return err
				}
				if step == 10 {
					cancel()
				}
			}
			t.Error(errEndless)
			return nil
		})
		cancel()
		if !errors.Is(err, context.Canceled) {
			t.Errorf("the view ends with %v", err)
		}
	}
}

// Calls that need no request fail after the end of their context, and so does the commit.
func TestEveryCallNoticesItsContext(t *testing.T) {
	db := anodetest.Start(t).Open(t)
	for name, call := range map[string]func(context.Context, *client.Txn) error{
		"Get":     func(ctx context.Context, tx *client.Txn) error { _, err := tx.Get(ctx, "k"); return err },
		"GetAll":  func(ctx context.Context, tx *client.Txn) error { _, err := tx.GetAll(ctx, "k"); return err },
		"Lookup":  func(ctx context.Context, tx *client.Txn) error { _, err := tx.Lookup(ctx, "k"); return err },
		"Expires": func(ctx context.Context, tx *client.Txn) error { _, err := tx.Expires(ctx, "k"); return err },
		"Put":     func(ctx context.Context, tx *client.Txn) error { return tx.Put(ctx, "k", nil) },
		"Delete":  func(ctx context.Context, tx *client.Txn) error { return tx.Delete(ctx, "k") },
		"Add":     func(ctx context.Context, tx *client.Txn) error { return tx.Add(ctx, "n", 1) },
		"Require": func(ctx context.Context, tx *client.Txn) error { return tx.Require(ctx, "r", 0) },
	} {
		ctx, cancel := context.WithCancel(t.Context())
		tx := db.Begin()
		expect(tx.Put(ctx, "k", []byte("v")) == nil, "no put")
		cancel()
		if err, commit := call(ctx, tx), tx.Commit(t.Context()); !errors.Is(err, context.Canceled) || !errors.Is(commit, context.Canceled) {
			t.Errorf("%s: %v, and the commit: %v", name, err, commit)
		}
	}
}

// A scan moves each key ahead of itself, in either direction.
func TestAScanThatFeedsItselfEndsWithItsContext(t *testing.T) {
	db := anodetest.Start(t).Open(t)
	job := func(day int) string { return fmt.Sprintf("job/%04d", 5000+day) }
	expect(db.Put(t.Context(), job(0), nil) == nil, "no put")
	for _, direction := range []int{1, -1} {
		ctx, cancel := context.WithCancel(t.Context())
		moved := 0
		err := db.Update(ctx, func(ctx context.Context, tx *client.Txn) error {
			for _, err := range tx.Scan(ctx, client.ScanOptions{Prefix: "job/", Reverse: direction < 0}) {
				if err != nil {
					return err
				}
				if moved++; moved > 100 {
					return errEndless
				}
				expect(tx.Put(ctx, job(direction*moved), nil) == nil || ctx.Err() != nil, "no put")
				if moved == 10 {
					cancel()
				}
			}
			return nil
		})
		cancel()
		if !errors.Is(err, context.Canceled) || moved != 10 {
			t.Errorf("after %d keys: %v", moved, err)
		}
	}
}

// A snapshot's scan does not go on through a page that it has fetched.
func TestTheScanOfASnapshotEndsWithItsContext(t *testing.T) {
	db := anodetest.Start(t).Open(t)
	fillKeys(t, db, "k", 10)
	s, err := db.Snapshot(t.Context())
	expect(err == nil, err)
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	elements := 0
	for _, err = range s.Scan(ctx, client.ScanOptions{}) {
		elements++
		cancel()
	}
	if elements != 2 || !errors.Is(err, context.Canceled) {
		t.Errorf("%d elements, and the last one has the error %v", elements, err)
	}
}

// The write that passes a limit fails. A value that was overwritten does not count.
func TestAWriteFailsAtTheLimit(t *testing.T) {
	db, ctx := anodetest.Start(t).Open(t), t.Context()
	const size = 1 << 20
	value, long := make([]byte, size), string(make([]byte, txn.MaxKeyBytes-8))
	for name, c := range map[string]struct {
		fit   int
		write func(tx *client.Txn, i int) error
	}{
		"values": {txn.MaxTransactionBytes / size, func(tx *client.Txn, i int) error {
			return errors.Join(tx.Put(ctx, fmt.Sprint(i), value), tx.Put(ctx, fmt.Sprint(i), value))
		}},
		"longer values": {txn.MaxTransactionBytes / size, func(tx *client.Txn, i int) error {
			return errors.Join(tx.Put(ctx, fmt.Sprint(i), nil), tx.Append(ctx, fmt.Sprint(i), value))
		}},
		"keys": {txn.MaxTransactionKeyBytes / txn.MaxKeyBytes, func(tx *client.Txn, i int) error {
			return tx.Delete(ctx, fmt.Sprintf("%08d%s", i, long))
		}},
		"requirements": {txn.MaxTransactionKeyBytes / txn.MaxKeyBytes, func(tx *client.Txn, i int) error {
			return tx.Require(ctx, fmt.Sprintf("%08d%s", i, long), 0)
		}},
	} {
		tx := db.Begin()
		for i := range c.fit {
			if err := c.write(tx, i); err != nil {
				t.Fatalf("%s: write %d: %v", name, i, err)
			}
		}
		if err, commit := c.write(tx, c.fit), tx.Commit(ctx); !errors.Is(err, client.ErrTooLarge) || !errors.Is(commit, client.ErrTooLarge) {
			t.Errorf("%s: the next write: %v, and the commit: %v", name, err, commit)
		}
	}
}
