package sim

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/client/lock"
	"github.com/anodekv/anode/internal/env"
	"github.com/anodekv/anode/internal/transport"
	"github.com/anodekv/anode/internal/wire"
)

// trouble is what other callers of a bystander's client do, until a context ends.
type trouble struct {
	name  string
	begin func(*bystander, context.Context)
}

func (t trouble) situation() string { return "bystander beside " + t.name }

// slowShard is a trouble of the shard's ports, which shared datagrams would bypass.
const slowShard = "a slow shard"

// The seeds take these in turn.
var troubles = []trouble{
	{"a dead shard", (*bystander).callDeadShard},
	{slowShard, (*bystander).callSlowShard},
	{"a full shard", (*bystander).callFullShard},
	{"bulk writes", (*bystander).writeBulk},
	{"waiters", (*bystander).addWaiters},
}

const (
	// floodCalls is more than a client keeps under way at one shard.
	floodCalls = 5000
	waiters    = 2000
)

// troubledCall is a call at a key.
type troubledCall func(b *bystander, ctx context.Context, key string) error

var troubledCalls = map[string]troubledCall{
	"puts":    func(b *bystander, ctx context.Context, key string) error { return b.DB.Put(ctx, key, []byte("x")) },
	"deletes": func(b *bystander, ctx context.Context, key string) error { return b.DB.Delete(ctx, key) },
	"gets":    func(b *bystander, ctx context.Context, key string) error { return errorOf(b.DB.GetMulti(ctx, key)) },
	"counts":  func(b *bystander, ctx context.Context, key string) error { return errorOf(b.DB.Count(ctx, key+"/")) },
	"scans": func(b *bystander, ctx context.Context, key string) error {
		return errorOf(b.DB.Scan(ctx, client.ScanOptions{Prefix: key}))
	},
	"updates":                (*bystander).rewrite,
	"commits at both shards": (*bystander).putAtBoth,
	"watches":                (*bystander).awaitChange,
	"locks":                  (*bystander).awaitLock,
}

func (b *bystander) rewrite(ctx context.Context, key string) error {
	return b.DB.Update(ctx, func(ctx context.Context, tx *client.Txn) error {
		_, err := tx.GetAll(ctx, key)
		env.Sleep(ctx, b.Env, 20*time.Millisecond)
		return cmp.Or(err, tx.Put(ctx, key, []byte("x")))
	})
}

func (b *bystander) putAtBoth(ctx context.Context, key string) error {
	return b.DB.Update(ctx, func(ctx context.Context, tx *client.Txn) error {
		return cmp.Or(tx.Put(ctx, key, []byte("x")), tx.Put(ctx, b.tags[healthyShard]+key, []byte("x")))
	})
}

func (b *bystander) awaitChange(ctx context.Context, key string) error {
	for _, err := range b.DB.Watch(ctx, client.WatchOptions{Prefix: key, Heartbeat: time.Second}) {
		return err
	}
	return nil
}

func (b *bystander) awaitLock(ctx context.Context, name string) error {
	_, err := lock.Acquire(ctx, b.DB, name, time.Minute)
	if err == nil && name == b.lockName() {
		b.Violation("a waiter has got the lock")
	}
	return err
}

// spawn starts callers within a second: one by one, or in waves, which share requests.
func (b *bystander) spawn(n int, call func(i int)) {
	waves := n
	if b.Chance(0.3) {
		waves = 50
	}
	b.troubled += n
	for i := range n {
		b.Env.After(time.Second/time.Duration(waves)*time.Duration(i%waves), func() {
			call(i)
			b.troubled--
		})
	}
}

// flood makes calls of one or two kinds to the degraded shard.
func (b *bystander) flood(ctx context.Context) {
	names := slices.Sorted(maps.Keys(troubledCalls))
	var kinds []string
	for range 1 + b.Rand.IntN(2) {
		kinds = append(kinds, names[b.Rand.IntN(len(names))])
	}
	b.floodWith(ctx, kinds...)
}

func (b *bystander) floodWith(ctx context.Context, kinds ...string) {
	b.what = strings.Join(kinds, " and ")
	b.spawn(floodCalls, func(i int) {
		b.Expect(troubledCalls[kinds[b.Rand.IntN(len(kinds))]](b, ctx, b.key(degradedShard, "flood", floodCalls+i)))
	})
}

// killShard takes the quorum of the degraded shard, and sometimes all its replicas.
func (b *bystander) killShard() {
	b.lasts = outageTime
	spared := b.Rand.IntN(b.plan().Replicas + 1)
	for i, s := range b.c.shards[degradedShard] {
		if i != spared {
			s.kill()
		}
	}
}

func (b *bystander) callDeadShard(ctx context.Context) {
	b.killShard()
	b.flood(ctx)
}

// callSlowShard lets each replica of the degraded shard take only a few datagrams a second from the
// client.
func (b *bystander) callSlowShard(ctx context.Context) {
	each := b.w.between(20*wire.Millisecond, 200*wire.Millisecond)
	for _, s := range b.c.shards[degradedShard] {
		b.throttle(s.port, new(wire.Time), func(int) wire.Duration { return each })
	}
	b.flood(ctx)
}

// throttle lets the client's datagrams to a port wait in a queue, which is empty from freeAt on.
func (b *bystander) throttle(to *port, freeAt *wire.Time, takes func(bytes int) wire.Duration) {
	receive := to.receive
	to.receive = func(d transport.Datagram) {
		if d.Addr != b.port.addr {
			receive(d)
			return
		}
		*freeAt = max(*freeAt, b.w.now).Add(takes(len(d.Data)))
		if waits := freeAt.Sub(b.w.now); waits < 2*troubleTime {
			b.w.after(waits, func() { receive(d) })
		}
	}
}

func (b *bystander) callFullShard(ctx context.Context) {
	for _, s := range b.c.shards[degradedShard] {
		s.engine.SetMemory(func(int64) int64 { return 1 }, b.c.members(degradedShard))
	}
	b.flood(ctx)
}

// writeBulk offers far more than the client's link carries. The link has one queue for all
// datagrams, so a small call waits for all that the client has sent before it.
func (b *bystander) writeBulk(ctx context.Context) {
	const bytesPerSecond, offered = 4 << 20, 24 << 20
	value := make([]byte, []int{8 << 10, 30 << 10, 100 << 10, 300 << 10}[b.Rand.IntN(4)])
	shards := 1 + b.Rand.IntN(len(b.tags))
	b.what = fmt.Sprintf("%d bytes each, to %d shards", len(value), shards)
	b.bound = time.Second
	b.c.net.duplicate = 0
	var freeAt wire.Time
	for _, s := range running(b.c.shards...) {
		b.throttle(s.port, &freeAt, func(bytes int) wire.Duration { return wire.Second * wire.Duration(bytes) / bytesPerSecond })
	}
	written := 0
	b.spawn(offered/len(value), func(i int) {
		if b.mustWait(ctx, b.DB.Put(ctx, b.key(wire.ShardID(i%shards), "bulk", i), value)) {
			written += len(value)
		}
	})
	b.w.after(troubleTime, func() {
		if possible := bytesPerSecond * int(troubleTime/wire.Second); written < possible/4 {
			b.Violation("the bulk writes starve: they have stored %d bytes, and the link carries %d", written, possible)
		}
	})
}

// addWaiters lets callers wait at the healthy shard: for the lock, for a change, or for their turn.
func (b *bystander) addWaiters(ctx context.Context) {
	b.what = []string{"locks", "watches", "updates"}[b.Rand.IntN(3)]
	key := b.key(healthyShard, "popular", 0)
	if b.what == "locks" {
		key = b.lockName()
	}
	b.spawn(waiters, func(int) { b.mustWait(ctx, troubledCalls[b.what](b, ctx, key)) })
}

// mustWait fails the run if a call has given up before its context has ended. It reports whether
// the call has succeeded.
func (b *bystander) mustWait(ctx context.Context, err error) bool {
	if err != nil && ctx.Err() == nil {
		b.Violation("a call that should wait fails: %v", err)
	}
	return err == nil
}
