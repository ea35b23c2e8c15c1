package client_test

import (
	"bytes"
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/client/extra"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
)

// A full shard may have no past. Each page is confirmed instead, so that no key is missed.
func TestDeletePrefixReadsThePresent(t *testing.T) {
	if wrong := deletesWithoutThePast(t); wrong != "" {
		t.Error(wrong)
	}
}

// A leader that was replaced may lack a key, and says that it is absent.
func TestDeletePrefixBelievesNoFormerLeader(t *testing.T) {
	if wrong := deletesAfterAStaleRead(t); wrong != "" {
		t.Error(wrong)
	}
}

func deletesAfterAStaleRead(t *testing.T) string {
	f, ctx := newFake(t, 1), within(t, patience)
	db := f.open()
	for _, key := range []string{"junk/a", "junk/b", "junk/c"} {
		if err := db.Put(ctx, key, nil); err != nil {
			t.Fatal(err)
		}
	}
	var staleNonce uint64
	f.on(0, func(g *fakeShard) {
		g.watch = func(fr wire.Frame) {
			var q txn.ReadRequest
			if fr.Kind != wire.KindRead || txn.ReadRequestBody.Decode(fr.Body, &q) != nil || q.Linearizable {
				return
			}
			if i := bytes.Index(fr.Body, []byte("junk/b")); i >= 0 && (staleNonce == 0 || staleNonce == q.Nonce) {
				staleNonce = q.Nonce
				copy(fr.Body[i:], "none/b")
			}
		}
	})
	n, err := db.DeletePrefix(ctx, "junk/")
	f.on(0, func(g *fakeShard) { g.watch = nil })
	left, _ := db.Scan(ctx, client.ScanOptions{Prefix: "junk/"})
	if n != 3 || err != nil || len(left) > 0 || staleNonce == 0 {
		return fmt.Sprintf("%d keys are deleted, and %v is left after the stale read %d: %v", n, left, staleNonce, err)
	}
	return ""
}

func deletesWithoutThePast(t *testing.T) (wrong string) {
	const keys = 20 // two pages
	f, ctx := newFake(t, 1), within(t, patience)
	db := f.open()
	for i := range keys {
		if err := db.Put(ctx, fmt.Sprintf("junk/%04000d", i), nil); err != nil {
			t.Fatal(err)
		}
	}
	f.on(0, func(g *fakeShard) {
		g.watch = func(fr wire.Frame) {
			var q txn.ScanRequest
			if fr.Kind == wire.KindScan && (txn.ScanRequestBody.Decode(fr.Body, &q) != nil || q.Time != 0 || !q.Linearizable || !q.KeysOnly) {
				wrong = fmt.Sprintf("it asks for %+v", q)
			}
		}
	})
	if n, err := db.DeletePrefix(ctx, "junk/"); n != keys || err != nil {
		t.Errorf("%d keys are deleted: %v", n, err)
	}
	f.on(0, func(g *fakeShard) { g.watch = nil })
	return wrong
}

func TestDeletePrefixEndsBesideAppenders(t *testing.T) {
	if wrong := deletesBesideAppenders(t); wrong != "" {
		t.Error(wrong)
	}
}

// A logger in the middle of the range appends more keys than a transaction has deleted.
func deletesBesideAppenders(t *testing.T) (wrong string) {
	const old = 8100 // more than it lists in two steps
	db, next := newFake(t, 2).open(), 0
	ctx, cancel := context.WithCancel(within(t, patience))
	defer cancel()
	log := func(lines int) {
		tx := db.Begin()
		for end := next + lines; next < end; next++ {
			must(t, tx.Put(ctx, fmt.Sprintf("log/a/%07d", next), nil))
		}
		must(t, tx.Commit(ctx))
	}
	log(old)
	must(t, db.Put(ctx, "log/b", nil))
	const unlisted = "log/a/0004500+"
	err := extra.Of(db).DeleteInSteps(ctx, "log/", 0, func(int) {
		if next == old {
			must(t, db.Put(ctx, unlisted, nil))
		}
		if log(1100); next > 4*old {
			cancel()
		}
	})
	if err != nil {
		return fmt.Sprint("it follows the logger: ", err)
	}
	left, err := db.Scan(ctx, client.ScanOptions{KeysOnly: true})
	must(t, err)
	switch first, last := left[0].Key, left[len(left)-1].Key; {
	case first == unlisted:
		return "it has listed too many keys at once"
	case first < fmt.Sprintf("log/a/%07d", old), last == "log/b":
		return fmt.Sprintf("the keys from %s to %s are left", first, last)
	}
	return ""
}

func TestDeletePrefixAsksOnlyTheShardOfItsTag(t *testing.T) {
	const keys = 16_500 // more than it lists at a time
	f, ctx := newFake(t, 2), within(t, patience)
	db := f.open()
	tx := db.Begin()
	for i := range keys {
		must(t, tx.Put(ctx, fmt.Sprint("{t}", i), nil))
	}
	must(t, tx.Commit(ctx))
	f.on(1-int(db.ShardOf("{t}")), func(g *fakeShard) {
		g.watch = func(fr wire.Frame) { t.Errorf("the other shard gets a %v", fr.Kind) }
	})
	if n, err := db.DeletePrefix(ctx, "{t}"); n != keys || err != nil {
		t.Errorf("%d keys are deleted: %v", n, err)
	}
}

func TestKeysAndBytesWithoutValues(t *testing.T) {
	db, ctx := newFake(t, 1).open(), within(t, patience)
	for i := range 9 {
		must(t, db.Put(ctx, fmt.Sprint("k", i), make([]byte, 40_000)))
	}
	tx, before, got := db.Begin(), db.Stats().Operations, ""
	must(t, tx.Put(ctx, "k9", []byte("own")))
	for pair, err := range tx.Scan(ctx, client.ScanOptions{Start: "k5", KeysOnly: true}) {
		must(t, err)
		got += pair.Key + string(pair.Value)
	}
	if pages := db.Stats().Operations - before; got != "k5k6k7k8k9" || pages != 1 {
		t.Errorf("%d pages have %.50q", pages, got)
	}
	if value, err := tx.Get(ctx, "k5"); len(value) != 40_000 {
		t.Errorf("a read after the scan returns %d bytes: %v", len(value), err)
	}
	if keys, bytes, err := extra.Of(db).CountBytes(ctx, "k"); keys != 9 || bytes != 9*40_002 {
		t.Errorf("%d keys have %d bytes: %v", keys, bytes, err)
	}
}

// Both calls have listed all keys before one of them deletes any.
func TestConcurrentDeletesCountEachKeyOnce(t *testing.T) {
	for _, keys := range []int64{10, 1500} {
		synctest.Test(t, func(t *testing.T) {
			d := newDistant(t, 2, 3, time.Millisecond)
			callers, ctx := d.callers(2, 1), within(t, patience)
			tx := callers[0].Begin()
			for i := range keys {
				must(t, tx.Put(ctx, fmt.Sprint("junk/", i), nil))
			}
			must(t, tx.Commit(ctx))
			var total atomic.Int64
			var wg sync.WaitGroup
			for _, db := range callers {
				wg.Go(func() {
					n, err := db.DeletePrefix(ctx, "junk/")
					total.Add(n)
					if err != nil {
						t.Error(err)
					}
				})
			}
			wg.Wait()
			if total.Load() != keys {
				t.Errorf("%d keys are counted as %d", keys, total.Load())
			}
			wantCount(t, callers[0], "junk/", 0)
		})
	}
}

// After the listing, many new keys come between the keys of the second transaction, and a writer
// keeps changing one of these.
func TestDeletePrefixEndsBesideWriters(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const old, added = 1100, 500
		d := newDistant(t, 2, 3, time.Millisecond)
		db, other, ctx := d.open(), d.open(), within(t, patience)
		fill := func(format string, n int) {
			tx := db.Begin()
			for i := range n {
				must(t, tx.Put(ctx, fmt.Sprintf(format, i), nil))
			}
			must(t, tx.Commit(ctx))
		}
		fill("k/%04d", old)
		writing, stop := context.WithCancel(ctx)
		var wg sync.WaitGroup
		wg.Go(func() {
			for writing.Err() == nil {
				_, _ = other.CompareAndSwap(writing, "k/1050", []byte{}, []byte{})
			}
		})
		total := 0
		must(t, extra.Of(db).DeleteInSteps(ctx, "k/", 0, func(keys int) {
			if total == 0 {
				fill("k/1010/%d", added)
			}
			total += keys
		}))
		stop()
		wg.Wait()
		if total != old {
			t.Errorf("%d keys are deleted", total)
		}
		wantCount(t, db, "k/", added)
	})
}
