package client_test

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/client/extra"
	"github.com/anodekv/anode/client/lock"
	"github.com/anodekv/anode/internal/auth/perm"
	"github.com/anodekv/anode/internal/feature"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/twopc"
)

// What a public call needs.
const (
	noShard  = iota // any will do
	ownShard        // that of its hash tag
	allShards
)

// publicCall is a call whose keys begin with a hash tag.
type publicCall struct {
	name  string
	needs int
	do    func(ctx context.Context, db *client.Client, tag string) error
}

func publicCalls() []publicCall {
	type (
		ctx = context.Context
		db  = *client.Client
	)
	v, ttl := []byte("1"), client.WithTTL(time.Hour)
	read := func(tag string) func(ctx, *client.Txn) error {
		return func(ctx ctx, tx *client.Txn) error { return errorOf(tx.GetAll(ctx, tag+"a", tag+"b")) }
	}
	absent := func(err error) error {
		if errors.Is(err, client.ErrNotFound) {
			return nil
		}
		return err
	}
	release := func(l *lock.Lock, err error) error {
		if err != nil {
			return err
		}
		return l.Release()
	}
	return []publicCall{
		{"Ping", noShard, func(ctx ctx, db db, _ string) error { return db.Ping(ctx) }},
		{"Now", noShard, func(ctx ctx, db db, _ string) error { return errorOf(db.Now(ctx)) }},
		{"NowFor", ownShard, func(ctx ctx, db db, k string) error { return errorOf(db.NowFor(ctx, k)) }},
		{"Get", ownShard, func(ctx ctx, db db, k string) error { return absent(errorOf(db.Get(ctx, k))) }},
		{"GetMulti", ownShard, func(ctx ctx, db db, k string) error { return errorOf(db.GetMulti(ctx, k, k+"b")) }},
		{"Put", ownShard, func(ctx ctx, db db, k string) error { return db.Put(ctx, k, v) }},
		{"Put with a TTL", ownShard, func(ctx ctx, db db, k string) error { return db.Put(ctx, k, v, ttl) }},
		{"Put of a large value", ownShard, func(ctx ctx, db db, k string) error {
			return db.Put(ctx, k, make([]byte, txn.BasicValueBytes+1))
		}},
		{"Delete", ownShard, func(ctx ctx, db db, k string) error { return db.Delete(ctx, k) }},
		{"DeletePrefix", ownShard, func(ctx ctx, db db, k string) error { return errorOf(db.DeletePrefix(ctx, k)) }},
		{"Add", ownShard, func(ctx ctx, db db, k string) error { return errorOf(db.Add(ctx, k, 1)) }},
		{"AddWithin", ownShard, func(ctx ctx, db db, k string) error { return errorOf(db.AddWithin(ctx, k, 1, 0, 9)) }},
		{"AddExpiring", ownShard, func(ctx ctx, db db, k string) error { return errorOf(db.AddExpiring(ctx, k, 1, ttl)) }},
		{"Append", ownShard, func(ctx ctx, db db, k string) error { return db.Append(ctx, k, v) }},
		{"PutIfAbsent", ownShard, func(ctx ctx, db db, k string) error { return errorOf(db.PutIfAbsent(ctx, k, v)) }},
		{"CompareAndSwap", ownShard, func(ctx ctx, db db, k string) error { return errorOf(db.CompareAndSwap(ctx, k, nil, v)) }},
		{"Update", ownShard, func(ctx ctx, db db, k string) error { return inUpdate(readAndWrite)(ctx, db, k, k+"b") }},
		{"View", ownShard, func(ctx ctx, db db, k string) error { return db.View(ctx, read(k)) }},
		{"View of the past", ownShard, func(ctx ctx, db db, k string) error {
			return db.View(ctx, read(k), client.Staleness(time.Millisecond))
		}},
		{"scan of the past", ownShard, func(outer ctx, db db, k string) error {
			return db.View(outer, func(ctx ctx, tx *client.Txn) error {
				for _, err := range tx.Scan(ctx, client.ScanOptions{Prefix: k}) {
					return err
				}
				return nil
			}, client.Staleness(time.Millisecond))
		}},
		{"SnapshotAt", ownShard, func(ctx ctx, db db, k string) error { return errorOf(db.SnapshotAt(time.Now()).GetAll(ctx, k)) }},
		{"Scan of a tag", ownShard, func(ctx ctx, db db, k string) error { return errorOf(db.Scan(ctx, client.ScanOptions{Prefix: k})) }},
		{"Count of a tag", ownShard, func(ctx ctx, db db, k string) error { return errorOf(db.Count(ctx, k)) }},
		{"Watch of a tag", ownShard, func(ctx ctx, db db, k string) error {
			return firstError(db.Watch(ctx, client.WatchOptions{Prefix: k, Progress: true}))
		}},
		{"Follow of a tag", ownShard, func(ctx ctx, db db, k string) error {
			return firstError(db.Follow(ctx, client.WatchOptions{Prefix: k}))
		}},
		{"Acquire", ownShard, func(ctx ctx, db db, k string) error { return release(lock.Acquire(ctx, db, k, time.Second)) }},
		{"TryAcquire", ownShard, func(ctx ctx, db db, k string) error { return release(lock.TryAcquire(ctx, db, k, "", time.Second)) }},
		{"Guard, SetValue", ownShard, func(outer ctx, db db, k string) error {
			l, err := lock.Acquire(outer, db, k, time.Second)
			if err != nil {
				return err
			}
			return errors.Join(db.Update(outer, l.Guard), l.SetValue(outer, "v"), l.Unlock())
		}},
		{"Lead", ownShard, func(ctx ctx, db db, k string) error {
			return lock.Lead(ctx, db, k, "me", time.Second, func(context.Context, *lock.Lock) error { return nil })
		}},
		{"Leader", ownShard, func(ctx ctx, db db, k string) error { return absent(errorOf(lock.Leader(ctx, db, k))) }},
		{"Leaders", ownShard, func(ctx ctx, db db, k string) error { return firstError(lock.Leaders(ctx, db, k)) }},
		{"users", ownShard, func(ctx ctx, db db, k string) error {
			_, err := extra.Of(db).UsersPage(ctx, wire.ShardID(db.ShardOf(k)), perm.UsersRequest{})
			if ctx.Err() == nil && errors.Is(err, client.ErrUnsupported) { // the shard has answered that users need encryption
				return nil
			}
			return err
		}},
		{"Scan", allShards, func(ctx ctx, db db, _ string) error { return errorOf(db.Scan(ctx, client.ScanOptions{})) }},
		{"Count", allShards, func(ctx ctx, db db, _ string) error { return errorOf(db.Count(ctx, "")) }},
		{"DeletePrefix without a tag", allShards, func(ctx ctx, db db, _ string) error { return errorOf(db.DeletePrefix(ctx, "p")) }},
		{"Snapshot", allShards, func(ctx ctx, db db, _ string) error { return errorOf(db.Snapshot(ctx)) }},
		{"Stamp", allShards, func(ctx ctx, db db, _ string) error { return errorOf(db.Stamp(ctx)) }},
		{"Watch", allShards, func(ctx ctx, db db, _ string) error {
			return firstError(db.Watch(ctx, client.WatchOptions{Progress: true}))
		}},
		{"Follow", allShards, func(ctx ctx, db db, _ string) error { return firstError(db.Follow(ctx, client.WatchOptions{})) }},
	}
}

func runInBubble(t *testing.T, name string, test func(*testing.T)) {
	t.Run(name, func(t *testing.T) { synctest.Test(t, test) })
}

// tagOf returns a hash tag of a shard.
func tagOf(db *client.Client, shard int) string {
	for i := 0; ; i++ {
		if tag := fmt.Sprintf("{%d}", i); db.ShardOf(tag) == uint32(shard) {
			return tag
		}
	}
}

// waitsFor checks that a call waits for a shard until its context ends and then names it, and that
// another one succeeds when repair has been called meanwhile.
func (c publicCall) waitsFor(t *testing.T, db *client.Client, shard int, limit time.Duration, repair func()) error {
	ctx, tag := within(t, limit), tagOf(db, shard)
	err := c.do(ctx, db, tag)
	switch {
	case ctx.Err() == nil:
		return fmt.Errorf("it ends before its context: %w", err)
	case !errors.Is(err, client.ErrUnavailable) && !errors.Is(err, client.ErrOutcomeUnknown):
		return fmt.Errorf("it is not unavailable: %w", err)
	case !strings.Contains(err.Error(), fmt.Sprint("shard ", shard)):
		return fmt.Errorf("it does not name shard %d: %w", shard, err)
	}
	time.AfterFunc(limit/4, repair)
	if err := c.do(within(t, patience), db, tag+"2"); err != nil {
		return fmt.Errorf("after the repair: %w", err)
	}
	return nil
}

// A call depends only on the shards that it needs, and waits for them. That holds for a client that
// is opened in the outage, and for one that has sessions.
func TestCallsInTheOutageOfAShard(t *testing.T) {
	t.Parallel()
	for _, c := range publicCalls() {
		for dead := range 2 {
			runInBubble(t, c.name, func(t *testing.T) {
				f := newFake(t, 2)
				old := f.open()
				must(t, inUpdate(overwrite)(t.Context(), old, tagOf(old, 0)+"~", tagOf(old, 1)+"~"))
				time.Sleep(time.Second) // it forgets the time of the shards
				f.on(dead, func(g *fakeShard) { g.filter = func(wire.Kind) bool { return false } })
				db := []*client.Client{old, f.open()}[dead]
				time.Sleep(time.Millisecond) // the time 0 of a client means never
				var err error
				if c.needs != allShards {
					err = c.do(within(t, patience), db, tagOf(db, 1-dead))
				}
				if c.needs != noShard {
					err = cmp.Or(err, c.waitsFor(t, db, dead, time.Second, func() { f.found(dead) }))
				}
				if err != nil {
					t.Errorf("while shard %d is down: %v", dead, err)
				}
			})
		}
	}
}

// A new shard serves when it has raised its feature level.
func TestCallsWaitForTheLevelOfANewShard(t *testing.T) {
	for _, c := range publicCalls() {
		if c.needs == noShard {
			continue
		}
		runInBubble(t, c.name, func(t *testing.T) {
			f := newFakeAt(t, 1, feature.First)
			db := f.open()
			time.Sleep(time.Millisecond)
			err := c.waitsFor(t, db, 0, 3*time.Second, func() { f.on(0, func(g *fakeShard) { g.SetLevel(feature.Newest) }) })
			if err != nil {
				t.Error(err)
			}
		})
	}
}

// The ID of a transaction does not name its shards. But one that has committed it knows enough.
func TestAnOutcomeNeedsOnlyTheShardsOfItsTransaction(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFake(t, 2)
		db, other := f.open(), f.open()
		f.on(1, func(g *fakeShard) { g.filter = func(wire.Kind) bool { return false } })
		f.lose(0, wire.KindTxnReply)
		id := asError(t, db.Put(within(t, 10*time.Millisecond), tagOf(db, 0), nil)).Txn
		ctx := within(t, 100*time.Millisecond)
		if outcome, err := other.Outcome(ctx, id); outcome != client.Pending || err != nil || ctx.Err() == nil {
			t.Errorf("without an answer it is %v: %v", outcome, err)
		}
		f.found(0)
		for _, asker := range []*client.Client{other, db} {
			if outcome, err := asker.Outcome(within(t, patience), id); outcome != client.Committed {
				t.Errorf("it is %v: %v", outcome, err)
			}
		}
	})
}

// nearlyOver is a context whose deadline is always near.
type nearlyOver struct{ context.Context }

func (nearlyOver) Deadline() (time.Time, bool) { return time.Now().Add(50 * time.Millisecond), true }

// The first try of a snapshot is aborted in an outage. Its pause would end after the deadline.
func TestASnapshotTriesUntilItsContextEnds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFake(t, 2)
		db, other, ctx := f.open(), f.open(), within(t, patience)
		var first twopc.Prepare
		f.on(1, func(g *fakeShard) {
			g.drop = func(fr wire.Frame) bool {
				return fr.Kind == wire.KindPrepare && (first.ID != txn.ID{} || twopc.PrepareBody.Decode(fr.Body, &first) == nil)
			}
		})
		time.AfterFunc(time.Second, func() {
			var id txn.ID
			f.on(1, func(*fakeShard) { id = first.ID })
			_, _ = other.Outcome(within(t, 100*time.Millisecond), id) // it only has to end the transaction
			f.on(1, func(g *fakeShard) { g.drop = nil })
		})
		must(t, errorOf(db.Snapshot(nearlyOver{ctx})))
	})
}
