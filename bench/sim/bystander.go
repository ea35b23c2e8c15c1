package sim

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/client/lock"
	"github.com/anodekv/anode/internal/wire"
)

// Bystanders. One client makes small calls to a healthy shard, and holds a lock there. Other
// callers of the same client are in trouble. Each small call must succeed in time, the lock must
// stay, and the troubled calls must return when their context ends.

const (
	healthyShard, degradedShard wire.ShardID = 0, 1
	// troubleTime is longer than the time to live of the lock.
	troubleTime  = 3 * wire.Second
	bystanderTTL = 2 * time.Second
	// outageTime is long enough for a coordinator to set commits aside, and to send further ones.
	outageTime = 5 * wire.Second
	// bystanderBound is the deadline of a small call, unless the trouble has a longer one.
	bystanderBound = 250 * time.Millisecond
	// returnBound allows an Acquire to clean up after its context has ended.
	returnBound = 2200 * wire.Millisecond
)

// bystander is a run with a trouble.
type bystander struct {
	*simulation
	*caller
	trouble trouble
	// tags has a hash tag of each shard.
	tags  []string
	bound time.Duration
	lasts wire.Duration
	// troubled counts the callers in trouble that have not returned. what describes them.
	troubled int
	what     string
}

func newBystander(seed int64, t trouble) *bystander {
	s := newPlanned(seed, false, Cut{}, func(p *Plan) {
		p.drawSettings(seed, Mode{Lasting: true})
		p.Hosts, p.Replicas, p.Shards, p.Clients = 3, 3, 2, 1
		p.Window, p.Batch, p.Keep = 64, 1336, 0
		p.Journal, p.AwaitSync, p.Large, p.OlderLevel, p.Stubborn = false, false, false, false, false
		p.Kernel, p.Shared = KernelPlan{}, p.Shared && t.name != slowShard
		p.longHistory = true
	})
	s.mortality = 0
	s.c.net.loss, s.c.net.late = 0, 0
	s.c.net.jitter /= 20
	b := &bystander{simulation: s, caller: s.clients[0], trouble: t, bound: bystanderBound, lasts: troubleTime}
	b.crowded = true
	b.tags = s.c.hashTags()
	return b
}

func (b *bystander) key(g wire.ShardID, name string, i int) string {
	return fmt.Sprint(b.tags[g], name, i)
}

func (b *bystander) lockName() string { return b.key(healthyShard, "lock", 0) }

func (b *bystander) run() (Report, error) {
	b.nemesis.count[b.trouble.name]++
	b.c.situations[b.trouble.situation()]++
	b.wait(wire.Second / 2)
	var err error
	if !b.await(healing, func(ctx context.Context) { err = b.standBy(ctx) }) || b.w.failed != nil {
		err = b.failed("the bystander does not end")
	}
	if err != nil {
		err = fmt.Errorf("beside %s (%s): %w", b.trouble.name, b.what, err)
	}
	return b.simulation.finish(err)
}

// standBy takes the lock, begins the trouble, and makes small calls.
func (b *bystander) standBy(ctx context.Context) error {
	if err := b.DB.Put(ctx, b.key(degradedShard, "session", 0), nil); err != nil {
		return err
	}
	l, err := lock.Acquire(ctx, b.DB, b.lockName(), bystanderTTL)
	if err != nil {
		return err
	}
	trouble, end := context.WithCancel(ctx)
	defer end()
	b.trouble.begin(b, trouble)
	for i, until := 0, b.w.now.Add(b.lasts); b.w.now < until; i++ {
		b.pause(b.w.between(0, b.lasts/30))
		if err := b.smallCalls(ctx, l, i); err != nil {
			return err
		}
	}
	end()
	for until := b.w.now.Add(returnBound); b.troubled > 0; b.pause(lookEvery) {
		if b.w.now > until {
			return fmt.Errorf("%d calls have not returned after the end of their context", b.troubled)
		}
	}
	return context.Cause(l.Context())
}

// smallCalls makes one call of each kind.
func (b *bystander) smallCalls(ctx context.Context, l *lock.Lock, i int) error {
	key, value := b.key(healthyShard, "small", i), []byte(b.Unique())
	for _, call := range []func(context.Context) error{
		func(ctx context.Context) error { return b.DB.Put(ctx, key, value) },
		func(ctx context.Context) error { return errorOf(b.DB.Get(ctx, key)) },
		func(ctx context.Context) error { return errorOf(b.DB.Scan(ctx, client.ScanOptions{Prefix: key})) },
		func(ctx context.Context) error {
			return b.DB.Update(ctx, func(ctx context.Context, tx *client.Txn) error {
				return cmp.Or(l.Guard(ctx, tx), tx.CompareAndSwap(ctx, key, value, []byte("x")))
			})
		},
		func(ctx context.Context) error { return b.DB.Delete(ctx, key) },
	} {
		ctx, cancel := b.Env.WithTimeout(ctx, b.bound)
		err := call(ctx)
		cancel()
		if err != nil {
			return fmt.Errorf("at %.3f s a small call fails: %w", float64(b.w.now)/1e9, err)
		}
		b.report.Committed++
	}
	return nil
}

func errorOf[T any](_ T, err error) error { return err }
