package client_test

import (
	"context"
	"fmt"
	"testing"

	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/internal/client/link"
	"github.com/anodekv/anode/paxos/wire"
	"github.com/anodekv/anode/txn"
)

// A full shard may have no past. Each page is confirmed instead, so that no key is missed.
func TestDeletePrefixReadsThePresent(t *testing.T) {
	if wrong := deletesWithoutThePast(t); wrong != "" {
		t.Error(wrong)
	}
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
	f.on(0, func(g *fakeGroup) {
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
	f.on(0, func(g *fakeGroup) { g.watch = nil })
	return wrong
}

// Each of two loggers appends more keys than a transaction has deleted.
func TestDeletePrefixEndsBesideAppenders(t *testing.T) {
	db, ctx, next := newFake(t, 2).open(), within(t, patience), 0
	log := func(lines int) {
		must(t, db.Update(ctx, func(ctx context.Context, tx *client.Txn) error {
			for i := next; i < next+lines; i++ {
				must(t, tx.Put(ctx, fmt.Sprintf("log/a/%07d", i), nil))
				must(t, tx.Put(ctx, fmt.Sprintf("log/b/%07d", i), nil))
			}
			return nil
		}))
		next += lines
	}
	log(1500)
	must(t, link.Client(db).DeleteInSteps(ctx, "log/", 0, func(int) {
		if log(1100); next > 10_000 {
			t.Fatal("it follows an appender")
		}
	}))
	for _, of := range []string{"log/a/", "log/b/"} {
		if old, err := db.Scan(ctx, client.ScanOptions{Prefix: of, End: of + "0001500"}); len(old) > 0 || err != nil {
			t.Errorf("%d old keys of %s are left: %v", len(old), of, err)
		}
	}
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
	f.on(1-int(db.ShardOf("{t}")), func(g *fakeGroup) {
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
	if keys, bytes, err := link.Client(db).CountBytes(ctx, "k"); keys != 9 || bytes != 9*40_002 {
		t.Errorf("%d keys have %d bytes: %v", keys, bytes, err)
	}
}
