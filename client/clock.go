package client

import (
	"context"
	"math"
	"time"

	"github.com/anodekv/anode/client/internal/conn"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/coordinator"
	"github.com/anodekv/anode/txn/coordinator/times"
	"github.com/anodekv/anode/txn/slots"
)

// Now returns the time by the clocks of the shards' nodes, to which [Client.SnapshotAt] refers. It
// asks a shard if no shard has answered this client within the last second. Any shard will do.
func (c *Client) Now(ctx context.Context) (time.Time, error) {
	t, err := c.timeOfDay(ctx, c.conn.Clock(), "now", "")
	return time.Unix(0, int64(t)), err
}

// NowFor is [Client.Now] by the clocks of the shard that has a key. The key expires by these
// clocks. They differ from the clocks of other shards if several nodes have wrong clocks.
func (c *Client) NowFor(ctx context.Context, key string) (time.Time, error) {
	if err := c.checkKey("now", key); err != nil {
		return time.Time{}, err
	}
	t, err := c.timeOfDay(ctx, c.conn.Routing().ClockOf(key), "now", key)
	return time.Unix(0, int64(t)), err
}

// askTime makes the shard of a key answer, or any shard if the key is empty. It returns its clock.
func (c *Client) askTime(ctx context.Context, op, key string) (*conn.ShardClock, error) {
	return observe(ctx, c, Op{op, key}, func(ctx context.Context, _ *Result) (*conn.ShardClock, error) {
		if key == "" {
			return c.conn.Clock(), touchAny(ctx, c, Op{Name: op})
		}
		for {
			p := c.conn.Routing()
			if err := c.touch(ctx, Op{op, key}, p.Layout(), false, p.ShardOf(key)); !hasKind(err, errMoved) {
				return p.ClockOf(key), err
			}
		}
	})
}

// touchAny asks one shard after the other, until one answers. It fails early only if none can.
func touchAny(ctx context.Context, c *Client, op Op) (err error) {
	for wait, waited := time.Duration(times.FirstTouchWait), true; waited; wait = min(2*wait, times.LongestTouchWait) {
		waited = false
		for _, g := range (clientExtras{c}).Serving() {
			step, cancel := c.env.WithTimeout(ctx, wait)
			err = c.touch(step, op, c.conn.Layout(), false, g)
			waited = waited || step.Err() != nil || hasKind(err, errMoved)
			cancel()
			if err == nil || ctx.Err() != nil && !hasKind(err, errMoved) {
				return err
			}
		}
	}
	return err
}

// touch makes shards answer, if a layout has their versions. It scans a range without keys, because
// every user may do that.
func (c *Client) touch(ctx context.Context, op Op, l *slots.Layout, linearizable bool, shards ...wire.ShardID) error {
	k, bound := c.conn.NewCall(conn.Scan), []byte("now")
	k.Layout = l
	for _, g := range shards {
		k.Scan.Pages = append(k.Scan.Pages, coordinator.Page{Shard: g, ScanRequest: txn.ScanRequest{Start: bound, End: bound, Linearizable: linearizable}})
	}
	if err := c.do(ctx, k, op.Name, op.Key); err != nil {
		return err
	}
	defer c.conn.Release(k)
	if k.Done.Result != coordinator.ResultValues {
		return c.failureOf(ctx, k, op.Name, op.Key)
	}
	return nil
}

// timeOfDay reads a clock. If it has to ask a shard, it asks the shard of key.
func (c *Client) timeOfDay(ctx context.Context, clock *conn.ShardClock, op, key string) (txn.Timestamp, error) {
	if t, ok := clock.At(c.conn.Now(), times.ClockValidity); ok {
		return t, nil
	}
	// An answer has no time if its sender has stopped leading just before it left.
	for {
		clock, err := c.askTime(ctx, op, key)
		if err != nil {
			return 0, err
		}
		// On a busy machine, this goroutine may run long after the answer has arrived.
		if t, ok := clock.At(c.conn.Now(), math.MaxInt64); ok {
			return t, nil
		}
	}
}

// setReadTime sets the time that a transaction with the option [Staleness] shows.
func (t *Txn) setReadTime(ctx context.Context, op, key string) error {
	if t.staleness == 0 || t.at != 0 {
		return nil
	}
	now, err := t.c.timeOfDay(ctx, t.c.conn.Clock(), op, key)
	if err != nil {
		t.failed = err
		return err
	}
	t.readTime = readTime{max(1, now-txn.Timestamp(t.staleness)), true}
	return nil
}
