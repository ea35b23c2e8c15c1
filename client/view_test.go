package client_test

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn/topology"
)

// requests counts the requests that a shard receives from now on, by kind. On a busy machine the
// client sends copies, which do not count.
func (f *fake) requests(g int) func() map[wire.Kind]int {
	seen, bodies := map[wire.Kind]int{}, map[string]bool{}
	f.on(g, func(g *fakeShard) {
		g.drop = func(fr wire.Frame) bool {
			if !bodies[string(fr.Body)] {
				seen[fr.Kind]++
			}
			bodies[string(fr.Body)] = true
			return false
		}
	})
	return func() (copied map[wire.Kind]int) {
		f.on(g, func(*fakeShard) { copied = maps.Clone(seen) })
		return copied
	}
}

// If a transaction reads everything in one call from one shard, the values are from one moment. It
// takes one round trip and no validation. The first read of several shards is validated.
func TestAViewOfOneShardIsOneRound(t *testing.T) {
	failed := errors.New("failed")
	for name, c := range map[string]struct {
		view func(ctx context.Context, f *fake, tx *client.Txn) error
		want map[wire.Kind]int
	}{
		"one key": {func(ctx context.Context, f *fake, tx *client.Txn) error {
			_, err := tx.Get(ctx, f.keyAt(0, "a"))
			return err
		}, map[wire.Kind]int{wire.KindRead: 1}},
		"one key, again": {func(ctx context.Context, f *fake, tx *client.Txn) error {
			_, _ = tx.Get(ctx, f.keyAt(0, "a"))
			_, err := tx.Get(ctx, f.keyAt(0, "a"))
			return err
		}, map[wire.Kind]int{wire.KindRead: 1}},
		"several at once": {func(ctx context.Context, f *fake, tx *client.Txn) error {
			_, err := tx.GetAll(ctx, f.keyAt(0, "a"), f.keyAt(0, "b"))
			return err
		}, map[wire.Kind]int{wire.KindRead: 1}},
		"and fails": {func(ctx context.Context, f *fake, tx *client.Txn) error {
			_, _ = tx.Get(ctx, f.keyAt(0, "a"))
			return failed
		}, map[wire.Kind]int{wire.KindRead: 1}},
		"one by one": {func(ctx context.Context, f *fake, tx *client.Txn) error {
			_, _ = tx.Get(ctx, f.keyAt(0, "a"))
			_, err := tx.Get(ctx, f.keyAt(0, "b"))
			return err
		}, map[wire.Kind]int{wire.KindRead: 2, wire.KindValidate: 1}},
		"of two shards": {func(ctx context.Context, f *fake, tx *client.Txn) error {
			_, err := tx.GetAll(ctx, f.keyAt(0, "a"), f.keyAt(1, "b"))
			return err
		}, map[wire.Kind]int{wire.KindRead: 1, wire.KindValidate: 1}},
		"a key and a scan": {func(ctx context.Context, f *fake, tx *client.Txn) error {
			_, err := tx.Get(ctx, f.keyAt(0, "a"))
			for _, err := range tx.Scan(ctx, client.ScanOptions{Limit: 1}) {
				if err != nil {
					return err
				}
				break
			}
			return err
		}, map[wire.Kind]int{wire.KindRead: 1, wire.KindScan: 1, wire.KindValidate: 1}},
	} {
		play := func(t *testing.T) {
			f := newFake(t, 2)
			db, other := f.open(), f.open()
			ctx := within(t, patience)
			for _, key := range []string{f.keyAt(0, "a"), f.keyAt(0, "b"), f.keyAt(1, "b")} {
				if err := other.Put(ctx, key, []byte("v")); err != nil {
					t.Fatal(err)
				}
			}
			seen, before := f.requests(0), 0
			f.on(0, func(g *fakeShard) { before = g.confirmed })
			err := db.View(ctx, func(ctx context.Context, tx *client.Txn) error { return c.view(ctx, f, tx) })
			if want := name == "and fails"; errors.Is(err, failed) != want || err != nil && !want {
				t.Fatal(err)
			}
			got := seen()
			if !maps.Equal(got, c.want) {
				t.Errorf("asked %v, want %v", got, c.want)
			}
			f.on(0, func(g *fakeShard) {
				if g.confirmed == before {
					t.Error("the leader did not make sure that it leads")
				}
			})
		}
		t.Run(name, func(t *testing.T) { synctest.Test(t, play) })
	}
}

func TestAViewOfSeveralShardsIsValidatedOnlyAfterAChange(t *testing.T) {
	f := newFake(t, 2)
	db, other, ctx, seen := f.open(), f.open(), within(t, patience), f.requests(0)
	keys := []string{f.keyAt(0, "a"), f.keyAt(1, "b")}
	for i, put := range []string{keys[0], f.keyAt(1, "other"), keys[1], f.keyAt(0, "other")} {
		if err := other.Put(ctx, put, []byte("v")); err != nil {
			t.Fatal(err)
		}
		before := seen()[wire.KindValidate]
		err := db.View(ctx, func(ctx context.Context, tx *client.Txn) error {
			_, err := tx.GetAll(ctx, keys...)
			return err
		})
		if validated := seen()[wire.KindValidate] > before; err != nil || validated != (i%2 == 0) {
			t.Errorf("after a put of %s: validated %v, %v", put, validated, err)
		}
	}
}

// Update validates its reads, even of a single key.
func TestAnUpdateIsValidated(t *testing.T) {
	f := newFake(t, 1)
	db, other := f.open(), f.open()
	ctx, runs := within(t, patience), 0
	err := db.Update(ctx, func(ctx context.Context, tx *client.Txn) error {
		runs++
		if _, err := tx.Get(ctx, "k"); err != nil && !errors.Is(err, client.ErrNotFound) {
			return err
		}
		if runs == 1 {
			return errors.Join(other.Put(ctx, "k", []byte("theirs")), tx.Put(ctx, "l", nil))
		}
		return tx.Put(ctx, "l", nil)
	})
	if err != nil || runs != 2 {
		t.Errorf("ran %d times, %v", runs, err)
	}
}

func TestGetMultiShowsWholeTransactions(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := newDistant(t, 2, 3, time.Millisecond)
		socket := d.listenAsClient()
		reader, writer, ctx := d.openOn(socket), d.open(), within(t, patience)
		a, b := d.keyAt(0, "a"), d.keyAt(1, "b")
		// Shard 1 loses requests of the reader, so it answers later than shard 0.
		_, port, _ := d.topology.Endpoint(topology.ReplicaRef{Group: 1})
		var reads atomic.Int64
		d.loses.Store(new(func(from, to wire.Addr) bool {
			return from == socket.Local() && to.Port() == port && reads.Add(1)%4 < 2
		}))
		writing, stop := context.WithCancel(ctx)
		var wg sync.WaitGroup
		wg.Go(func() {
			for i := 0; writing.Err() == nil; i++ {
				_ = writer.Update(writing, func(ctx context.Context, tx *client.Txn) error {
					return errors.Join(tx.Put(ctx, a, fmt.Append(nil, i)), tx.Put(ctx, b, fmt.Append(nil, i)))
				})
			}
		})
		for range 20 {
			if values, err := reader.GetMulti(ctx, a, b); err != nil || string(values[0]) != string(values[1]) {
				t.Errorf("%q, %v", values, err)
				break
			}
		}
		stop()
		wg.Wait()
	})
}
