package client_test

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/client/users"
	"github.com/anodekv/anode/internal/auth/login"
	"github.com/anodekv/anode/internal/auth/perm"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/shard/local"
)

// What a call needs of the prefix that it gets.
const (
	needsNothing = iota
	needsRead
	needsWrite
)

// callWithin is a call that uses only keys with a prefix.
type callWithin struct {
	method string
	needs  int
	do     func(prefix string) error
}

func errorOf[T any](_ T, err error) error { return err }

// firstError returns the error of the first element.
func firstError[T any](all iter.Seq2[T, error]) error {
	for _, err := range all {
		return err
	}
	return errors.New("there is no element")
}

func callsWithin(ctx context.Context, db *client.Client, began client.Stamp) []callWithin {
	v := []byte("1")
	many := func(p string) (keys []string) {
		for i := range 300 { // several pages at each shard
			keys = append(keys, fmt.Sprint(p, "many/", i))
		}
		return keys
	}
	scan := func(opts client.ScanOptions) func(context.Context, *client.Txn) error {
		return func(ctx context.Context, tx *client.Txn) error {
			for _, err := range tx.Scan(ctx, opts) {
				if err != nil {
					return err
				}
			}
			return tx.Put(ctx, "bill/scanned", v)
		}
	}
	return []callWithin{
		{"Put", needsWrite, func(p string) error { return db.Put(ctx, p+"a", v) }},
		{"Put", needsWrite, func(p string) error { return db.Put(ctx, p+"ttl", v, client.WithTTL(time.Hour)) }},
		{"Delete", needsWrite, func(p string) error { return db.Delete(ctx, p+"gone") }},
		{"Add", needsWrite, func(p string) error { return errorOf(db.Add(ctx, p+"n", 1)) }},
		{"AddExpiring", needsWrite, func(p string) error { return errorOf(db.AddExpiring(ctx, p+"rate", 1, client.WithTTL(time.Hour))) }},
		{"AddWithin", needsWrite, func(p string) error { return errorOf(db.AddWithin(ctx, p+"stock", 1, 0, 100)) }},
		{"Append", needsWrite, func(p string) error { return db.Append(ctx, p+"log", v) }},
		{"PutIfAbsent", needsWrite, func(p string) error { return errorOf(db.PutIfAbsent(ctx, p+"a", v)) }},
		{"CompareAndSwap", needsWrite, func(p string) error { return errorOf(db.CompareAndSwap(ctx, p+"a", v, v)) }},
		{"Update", needsWrite, func(p string) error {
			var stamp client.Stamp
			return db.Update(ctx, func(ctx context.Context, tx *client.Txn) (err error) {
				for _, key := range many(p) {
					err = errors.Join(err, tx.Put(ctx, key, v))
				}
				return err
			}, client.StampTo(&stamp))
		}},
		{"Update", needsRead, func(p string) error { return db.Update(ctx, scan(client.ScanOptions{Prefix: p})) }},
		{"Update", needsRead, func(p string) error {
			return db.Update(ctx, scan(client.ScanOptions{Prefix: p, Reverse: true, Limit: 200}))
		}},
		{"Get", needsRead, func(p string) error { return errorOf(db.Get(ctx, p+"a")) }},
		{"Lookup", needsRead, func(p string) error { return errorOf(db.Lookup(ctx, p+"a")) }},
		{"Update", needsRead, func(p string) error {
			return db.Update(ctx, func(ctx context.Context, tx *client.Txn) error {
				return errors.Join(tx.Require(ctx, p+"gone", 0), tx.Put(ctx, "bill/required", v))
			})
		}},
		{"GetMulti", needsRead, func(p string) error { return errorOf(db.GetMulti(ctx, many(p)...)) }},
		{"View", needsRead, func(p string) error {
			return db.View(ctx, func(ctx context.Context, tx *client.Txn) error {
				return errors.Join(errorOf(tx.Expires(ctx, p+"ttl")), errorOf(tx.GetAll(ctx, many(p)...)))
			})
		}},
		{"View", needsRead, func(p string) error {
			return db.View(ctx, func(ctx context.Context, tx *client.Txn) error { return errorOf(tx.GetAll(ctx, p+"a", p+"b")) },
				client.Staleness(time.Nanosecond))
		}},
		{"Scan", needsRead, func(p string) error { return errorOf(db.Scan(ctx, client.ScanOptions{Prefix: p})) }},
		{"DeletePrefix", needsWrite, func(p string) error {
			if err := db.Put(ctx, p+"gone/1", v); err != nil {
				return errorOf(db.DeletePrefix(ctx, p+"many/"))
			}
			return errorOf(db.DeletePrefix(ctx, p+"gone/"))
		}},
		{"Walk", needsWrite, func(p string) error {
			return errorOf(db.Walk(ctx, client.ScanOptions{Prefix: p + "a"}, func(ctx context.Context, tx *client.Txn, batch []client.Pair) error {
				return tx.Put(ctx, batch[0].Key, v)
			}))
		}},
		{"Count", needsRead, func(p string) error { return errorOf(db.Count(ctx, p)) }},
		{"View", needsRead, func(p string) error {
			return db.View(ctx, func(ctx context.Context, tx *client.Txn) error {
				return errorOf(tx.Count(ctx, client.ScanOptions{Prefix: p, After: p + "a", Reverse: true}))
			})
		}},
		{"Snapshot", needsRead, func(p string) error {
			s, err := db.Snapshot(ctx)
			if err != nil {
				return err
			}
			return errors.Join(errorOf(s.Get(ctx, p+"a")), firstError(s.Scan(ctx, client.ScanOptions{Prefix: p})))
		}},
		{"Watch", needsRead, func(p string) error { return firstError(db.Watch(ctx, client.WatchOptions{Prefix: p, After: began})) }},
		{"Follow", needsRead, func(p string) error { return firstError(db.Follow(ctx, client.WatchOptions{Prefix: p})) }},
		{"SnapshotWith", needsNothing, func(string) error { return errorOf(db.SnapshotWith(ctx, nil)) }},
		{"Stamp", needsNothing, func(string) error { return errorOf(db.Stamp(ctx)) }},
		{"Now", needsNothing, func(string) error { return errorOf(db.Now(ctx)) }},
		{"NowFor", needsNothing, func(p string) error { return errorOf(db.NowFor(ctx, p+"a")) }},
		{"Ping", needsNothing, func(string) error { return db.Ping(ctx) }},
		{"Reopen", needsNothing, func(string) error {
			again, err := db.Reopen(ctx)
			if err != nil {
				return err
			}
			defer again.Close()
			return errorOf(again.Now(ctx)) // it has to ask a shard
		}},
	}
}

func TestALimitedUserHasTheWholeSDKWithinItsPrefixes(t *testing.T) {
	t.Parallel()
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	cluster, err := local.Start(ctx, local.Config{Nodes: 1, Shards: 2, Encryption: wire.EncryptionRequired})
	must(err)
	t.Cleanup(cluster.Stop)
	open := func(key []byte) *client.Client {
		db, err := client.Open(ctx, client.Config{Servers: cluster.Servers(), Key: key})
		must(err)
		t.Cleanup(func() { db.Close() })
		return db
	}
	root, secret := open(cluster.ClientKey()), [wire.KeySize]byte{1, 2, 3}
	began, err := root.Stamp(ctx)
	must(err)
	for _, call := range callsWithin(ctx, root, began) {
		if call.needs == needsWrite {
			must(errors.Join(call.do("price/"), call.do("tax/")))
		}
	}
	credential := login.NewCredential(secret)
	user := credential.Record("billing", perm.Permissions{Read: []string{"price/"}, Write: []string{"bill/"}})
	must(users.Write(ctx, root, user))

	db := open(secret[:])
	calls := callsWithin(ctx, db, began)
	check := func(prefix string, has int) {
		t.Helper()
		for _, call := range calls {
			retries := db.Stats().Retries
			switch err := call.do(prefix); {
			case call.needs <= has && err != nil:
				t.Errorf("%s within %q: %v", call.method, prefix, err)
			case call.needs <= has:
			case !errors.Is(err, client.ErrDenied) || errors.Is(err, client.ErrOutcomeUnknown) ||
				!strings.Contains(err.Error(), `user "billing" may not`) || !strings.Contains(err.Error(), `"`+prefix):
				t.Errorf("%s within %q: %v, want a denial that names the user and the key", call.method, prefix, err)
			case call.needs == needsWrite && db.Stats().Retries != retries:
				t.Errorf("%s within %q was tried again", call.method, prefix)
			}
		}
	}
	check("bill/", needsWrite)
	check("price/", needsRead)
	check("tax/", needsNothing)

	// Copies is for admins, and Outcome follows.
	for m := range reflect.TypeOf(db).Methods() {
		asks := m.Type.NumIn() > 1 && m.Type.In(1) == reflect.TypeFor[context.Context]()
		if asks && m.Name != "Copies" && m.Name != "Outcome" && !slices.ContainsFunc(calls, func(c callWithin) bool { return c.method == m.Name }) {
			t.Errorf("%s is not tried with a limited user", m.Name)
		}
	}
	tx := root.Begin()
	must(tx.PutIfAbsent(ctx, "tax/a", nil))
	failed, ok := errors.AsType[*client.Error](tx.Commit(ctx))
	if !ok {
		t.Fatal("the condition has not failed")
	}
	if outcome, err := db.Outcome(ctx, failed.Txn); outcome != client.Pending || !errors.Is(err, client.ErrDenied) || !errors.Is(err, client.ErrOutcomeUnknown) {
		t.Errorf("the outcome of another user's transaction: %v, %v", outcome, err)
	}

	user.Revoked = true
	must(users.Write(ctx, root, user))
	wantRevokedWrite(ctx, t, db, root, "bill/late")
	for _, err := range []error{errorOf(db.Get(ctx, "bill/a")), errorOf(db.Snapshot(ctx))} {
		if !errors.Is(err, client.ErrDenied) || !strings.Contains(err.Error(), "is revoked") {
			t.Errorf("after the revocation: %v", err)
		}
	}
}

// wantRevokedWrite checks that a client with a revoked credential cannot create a key. The client
// closes itself at any time. If its write is in flight then, it cannot know the outcome, and only
// the next write is denied.
func wantRevokedWrite(ctx context.Context, t *testing.T, db, root *client.Client, key string) {
	t.Helper()
	err := db.Put(ctx, key, nil)
	if errors.Is(err, client.ErrOutcomeUnknown) && errors.Is(err, login.ErrRevoked) {
		err = db.Put(ctx, key, nil)
	}
	if !errors.Is(err, client.ErrDenied) || !strings.Contains(err.Error(), "is revoked") {
		t.Errorf("a write after the revocation: %v", err)
	}
	if _, err := root.Get(ctx, key); !errors.Is(err, client.ErrNotFound) {
		t.Errorf("the key of that write: %v, want that it does not exist", err)
	}
}

// A dump would otherwise say that no node has the data, and succeed without it.
func TestCopiesAreDeniedAndNotHidden(t *testing.T) {
	t.Parallel()
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	cluster, err := local.Start(ctx, local.Config{Nodes: 3, Shards: 1, Encryption: wire.EncryptionRequired})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(cluster.Stop)
	open := func(key []byte) *client.Client {
		db, err := client.Open(ctx, client.Config{Servers: cluster.Servers(), Key: key})
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { db.Close() })
		return db
	}
	root, secret := open(cluster.ClientKey()), [wire.KeySize]byte{1, 2, 3}
	credential := login.NewCredential(secret)
	if err := users.Write(ctx, root, credential.Record("reader", perm.Permissions{Read: []string{""}})); err != nil {
		t.Fatal(err)
	}
	db := open(secret[:])
	// Node 2 must have applied the record before it is alone.
	alone, err := client.Open(ctx, client.Config{Servers: cluster.Servers()[2:], Key: secret[:]})
	if err != nil {
		t.Fatal(err)
	}
	alone.Close()
	cluster.Kill(0)
	cluster.Kill(1)
	for ctx.Err() == nil {
		copies, err := db.Copies(ctx)
		if errors.Is(err, client.ErrDenied) {
			return
		} else if err != nil || len(copies) > 0 { // there are none while node 2 still takes itself for the leader
			t.Fatalf("%+v, %v; want a denial", copies, err)
		}
	}
	t.Fatal("the shard keeps its leader")
}
