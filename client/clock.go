package client

import (
	"cmp"
	"context"
	"errors"
	"math"
	"sync/atomic"
	"time"

	"github.com/anodekv/anode/internal/txn/slots"
	"github.com/anodekv/anode/paxos/wire"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/twopc/coordinator"
)

const (
	// clockInterval is how often the time in answers is recorded.
	clockInterval = 100 * wire.Millisecond
	// clockValidity is how long a recorded time is valid. It is short, because the machine may have
	// been suspended since.
	clockValidity = wire.Second
	// clockStep is a difference to the recorded time that is recorded at once: clocks were set.
	clockStep = int64(wire.Second)
)

// shardClock knows the time by the clocks of the shards. Their leaders send it with every answer.
type shardClock struct {
	recordedAt atomic.Int64 // by the loop's clock; 0 is never
	ahead      atomic.Int64 // nanoseconds by which the shards are ahead of the loop's clock
}

// record records the time that came with an answer; 0 is none.
func (c *shardClock) record(now wire.Time, wall int64) {
	last, off := wire.Time(c.recordedAt.Load()), wall-int64(now)-c.ahead.Load()
	if wall != 0 && (last == 0 || now.Sub(last) >= clockInterval || max(off, -off) > clockStep) {
		c.ahead.Store(wall - int64(now))
		c.recordedAt.Store(int64(now))
	}
}

// at converts a time of the loop's clock. It returns false if no answer contained the time, or only
// answers that are older than validity.
func (c *shardClock) at(now wire.Time, validity wire.Duration) (t txn.Timestamp, ok bool) {
	last := wire.Time(c.recordedAt.Load())
	return txn.Timestamp(int64(now) + c.ahead.Load()), last != 0 && now.Sub(last) < validity
}

// Now returns the time by the clocks of the shards' nodes, to which [Client.SnapshotAt] refers. It
// asks a shard if no shard has answered this client within the last second.
func (c *Client) Now(ctx context.Context) (time.Time, error) {
	t, err := c.timeOfDay(ctx, &c.loop.clock, "now", "")
	return time.Unix(0, int64(t)), err
}

// NowFor is [Client.Now] by the clocks of the shard that has a key. The key expires by those. They
// differ from the clocks of other shards if several nodes have wrong clocks.
func (c *Client) NowFor(ctx context.Context, key string) (time.Time, error) {
	if err := c.checkKey("now", key); err != nil {
		return time.Time{}, err
	}
	t, err := c.timeOfDay(ctx, c.clockOf(key), "now", key)
	return time.Unix(0, int64(t)), err
}

func (c *Client) clockOf(key string) *shardClock {
	p := c.loop.placement.Load()
	return p.clocks[p.shardOf(key)]
}

// askTime makes the shard of a key answer, and returns its clock.
func (c *Client) askTime(ctx context.Context, op, key string) (*shardClock, error) {
	return observe(ctx, c, Op{op, key}, func(ctx context.Context, _ *Result) (*shardClock, error) {
		for {
			p := c.loop.placement.Load()
			g := p.shardOf(cmp.Or(key, "now"))
			if err := c.touch(ctx, Op{op, key}, p.layout, false, g); !hasKind(err, errMoved) {
				return p.clocks[g], err
			}
		}
	})
}

// touch makes shards answer, if a layout has their versions. It scans a range without keys, because
// every user may do that.
func (c *Client) touch(ctx context.Context, op Op, l *slots.Layout, linearizable bool, groups ...wire.GroupID) error {
	k, bound := c.pool.getCall(callScan), []byte("now")
	k.layout = l
	for _, g := range groups {
		k.pages = append(k.pages, coordinator.Page{Group: g, ScanRequest: txn.ScanRequest{Start: bound, End: bound, Linearizable: linearizable}})
	}
	if err := c.do(ctx, k, op.Name, op.Key); err != nil {
		return err
	}
	defer c.pool.putCall(k)
	if k.result.Result != coordinator.ResultValues {
		return c.loop.failureOf(ctx, k, op.Name, op.Key)
	}
	return nil
}

// timeOfDay reads a clock. If it has to ask a shard, it asks the shard of key.
func (c *Client) timeOfDay(ctx context.Context, clock *shardClock, op, key string) (txn.Timestamp, error) {
	if t, ok := clock.at(c.loop.now(), clockValidity); ok {
		return t, nil
	}
	clock, err := c.askTime(ctx, op, key)
	if err != nil {
		return 0, err
	}
	// On a busy machine, this goroutine may run long after the answer has arrived.
	if t, ok := clock.at(c.loop.now(), math.MaxInt64); ok {
		return t, nil
	}
	return 0, newError(op, "", ErrInternal, errors.New("the servers did not report their time"))
}

// setReadTime sets the time that a transaction with the option [Staleness] shows.
func (t *Txn) setReadTime(ctx context.Context, op, key string) error {
	if t.staleness == 0 || t.at != 0 {
		return nil
	}
	now, err := t.c.timeOfDay(ctx, &t.c.loop.clock, op, key)
	if err != nil {
		t.failed = err
		return err
	}
	t.readTime = readTime{max(1, now-txn.Timestamp(t.staleness)), true}
	return nil
}
