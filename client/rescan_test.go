package client_test

import (
	"bytes"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/client/anodetest"
	"github.com/anodekv/anode/client/users"
	"github.com/anodekv/anode/internal/auth/login"
	"github.com/anodekv/anode/internal/auth/perm"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/shard/local"
)

func queueKey(i int) string { return fmt.Sprintf("q/%04d", i) }

func putQueue(t *testing.T, db *client.Client, n int) {
	var keys []string
	for i := range n {
		keys = append(keys, queueKey(i))
	}
	put(t, db, keys...)
}

// rescanning returns a transaction that keeps what it scans. It has deleted the head of the queue.
func rescanning(t *testing.T, db *client.Client) *client.Txn {
	tx := db.Begin()
	t.Cleanup(tx.Rollback)
	for i := range client.KeepAfter {
		must(t, tx.Delete(t.Context(), queueKey(i)))
	}
	text(t, tx.Scan(t.Context(), client.ScanOptions{Prefix: "q/", Limit: 1}))
	return tx
}

func TestAScanPassesAnAbsentKeyOnlyOnce(t *testing.T) {
	tx, ctx := newFake(t, 1).open().Begin(), within(t, patience)
	defer tx.Rollback()
	for i := range 50 {
		must(t, tx.Put(ctx, queueKey(i), nil))
		if got := text(t, tx.Scan(ctx, client.ScanOptions{Limit: 1})); got != queueKey(i)+"= " || tx.OwnKeys() != 1 {
			t.Fatalf("scan %d found %q, and has left %d keys for the next", i, got, tx.OwnKeys())
		}
		must(t, tx.Delete(ctx, queueKey(i)))
	}
}

func TestEmptyingAQueueTakesOneRequestForEachKey(t *testing.T) {
	const n = 400
	f := newFake(t, 1)
	db, ctx := f.open(), within(t, patience)
	for _, opts := range []client.ScanOptions{{Limit: 1}, {Limit: 1, Reverse: true, KeysOnly: true}} {
		putQueue(t, db, n)
		tx, seen := db.Begin(), f.requests(0)
		for range n {
			for pair, err := range tx.Scan(ctx, opts) {
				must(t, errors.Join(err, tx.Delete(ctx, pair.Key)))
			}
		}
		if got := seen()[wire.KindScan]; got > n+4*client.KeepAfter {
			t.Errorf("%+v: %d requests for %d keys", opts, got, n)
		}
		must(t, tx.Commit(ctx))
		if rest, err := db.Scan(ctx, opts); err != nil || len(rest) > 0 {
			t.Errorf("%+v has left %v, %v", opts, rest, err)
		}
	}
}

// Scans that are served in parts see the same as a map, also in forks and inside other scans.
func TestRepeatedScansShowTheSameAsAMap(t *testing.T) {
	const n = 1500
	db, ctx := newFake(t, 3).open(), within(t, patience)
	putQueue(t, db, n)
	seen, rng := map[string]string{}, rand.New(rand.NewPCG(3, 4))
	for i := client.KeepAfter; i < n; i++ {
		seen[queueKey(i)] = "v"
	}
	tx := rescanning(t, db)
	someKey := func() string { return queueKey(rng.IntN(n)) + []string{"", "", "\x00", "x"}[rng.IntN(4)] }
	write := func(key string) {
		switch rng.IntN(6) {
		case 0:
			seen[key] = "w"
			must(t, tx.Put(ctx, key, []byte("w")))
		case 1:
			seen[key] += "a"
			must(t, tx.Append(ctx, key, []byte("a")))
		case 2:
			must(t, second(tx.GetAll(ctx, key)))
		default:
			delete(seen, key)
			must(t, tx.Delete(ctx, key))
		}
	}
	compare := func(tx *client.Txn, opts client.ScanOptions) {
		want := seen
		if opts.KeysOnly {
			want = maps.Clone(seen)
			for key := range want {
				want[key] = ""
			}
		}
		if got, want := text(t, tx.Scan(ctx, opts)), plain(want, opts); got != want {
			t.Fatalf("%+v: %q, want %q", opts, got, want)
		}
	}
	for round := range 600 {
		for range 4 {
			write(someKey())
		}
		opts := client.ScanOptions{Limit: 1 + rng.IntN(12), Reverse: rng.IntN(2) == 0, KeysOnly: rng.IntN(4) == 0}
		if rng.IntN(8) > 0 {
			opts.Start = someKey()
		}
		if rng.IntN(3) > 0 {
			opts.End = someKey()
		}
		compare(tx, opts)
		for pair, err := range tx.Scan(ctx, opts) {
			must(t, err)
			write(pair.Key)
			if rng.IntN(2) == 0 {
				compare(tx, opts)
				break
			}
		}
		if round%200 == 199 {
			opts.Limit = 0
			compare(tx, opts)
			fork := tx.Fork()
			compare(fork, opts)
			fork.Rollback()
		}
	}
	compare(tx, client.ScanOptions{Reverse: true})
	compare(tx, client.ScanOptions{})
	must(t, tx.Commit(ctx))
	compare(db.Begin(), client.ScanOptions{})
}

// A kept pair has its version, and the commit validates its range and the gaps as far as they were
// passed.
func TestRepeatedScansAreValidated(t *testing.T) {
	db, ctx := anodetest.Start(t, anodetest.Nodes(1)).Open(t), within(t, patience)
	for _, c := range []struct {
		changed int
		want    error
	}{{80, client.ErrConflict}, {77, client.ErrConflict}, {84, client.ErrConflict}, {85, nil}} {
		putQueue(t, db, 90)
		tx := rescanning(t, db)
		text(t, tx.Scan(ctx, client.ScanOptions{Prefix: "q/", Limit: 1}))
		text(t, tx.Scan(ctx, client.ScanOptions{Prefix: "q/", Start: queueKey(79), Limit: 3}))
		for pair, err := range tx.Scan(ctx, client.ScanOptions{Prefix: "q/", Start: queueKey(75), Limit: 10}) {
			if err != nil || pair.Version == 0 {
				t.Fatalf("%+v, %v", pair, err)
			}
		}
		must(t, db.Put(ctx, queueKey(c.changed), nil))
		if err := tx.Commit(ctx); !errors.Is(err, c.want) {
			t.Errorf("after a change of key %d: %v, want %v", c.changed, err, c.want)
		}
	}
}

func TestPairsThatDoNotFitAreFetchedAgain(t *testing.T) {
	const large = 20
	db, ctx := anodetest.Start(t, anodetest.Nodes(1), anodetest.Shards(1)).Open(t), within(t, patience)
	putQueue(t, db, client.KeepAfter)
	for i := range large {
		must(t, db.Put(ctx, queueKey(100+i), bytes.Repeat([]byte{byte(i)}, 1<<20)))
	}
	tx := rescanning(t, db)
	for range 2 {
		found := 0
		for pair, err := range tx.Scan(ctx, client.ScanOptions{Prefix: "q/"}) {
			must(t, err)
			if pair.Value[0] == byte(found) {
				found++
			}
		}
		if found != large || tx.KeptBytes() > 16<<20 {
			t.Fatalf("found %d values, and kept %d bytes", found, tx.KeptBytes())
		}
	}
}

func TestARepeatedScanOfAWiderRangeIsDenied(t *testing.T) {
	t.Parallel()
	ctx := within(t, patience)
	cluster, err := local.Start(ctx, local.Config{Nodes: 1, Shards: 1, Encryption: wire.EncryptionRequired})
	must(t, err)
	t.Cleanup(cluster.Stop)
	open := func(key []byte) *client.Client {
		db, err := client.Open(ctx, client.Config{Servers: cluster.Servers(), Key: key})
		must(t, err)
		t.Cleanup(func() { db.Close() })
		return db
	}
	secret := [wire.KeySize]byte{1, 2, 3}
	credential := login.NewCredential(secret)
	must(t, users.Write(ctx, open(cluster.ClientKey()), credential.Record("worker", perm.Permissions{Write: []string{"q/"}})))
	db := open(secret[:])
	putQueue(t, db, 70)
	tx := rescanning(t, db)
	if got := text(t, tx.Scan(ctx, client.ScanOptions{Prefix: "q/"})); strings.Count(got, " ") != 70-client.KeepAfter {
		t.Fatal(got)
	}
	if err := firstError(tx.Scan(ctx, client.ScanOptions{Start: "q/", Limit: 1})); !errors.Is(err, client.ErrDenied) {
		t.Errorf("got %v, want a denial", err)
	}
}
