package sim

import (
	"context"
	"time"

	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/client/lock"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
)

// Situations of watches in an outage.
const (
	watchBesideLock = "watch that has passed a lock in an outage"
	watchStalled    = "watch that has named the faulty shard"
)

const (
	// newsPace is the time between two writes of a feed, and between two owners of a lock.
	newsPace = 100 * wire.Millisecond
	// callsPerGrant is how many calls in succession pass a lock on. Each may meet a pause.
	callsPerGrant = 3
)

// healthyWatches uses watches and locks at the healthy shards. No payment writes their keys, so
// none of them may wait for the faulty shard.
type healthyWatches struct {
	o *shardOutage
	// reader has the watches, and writer writes their keys.
	reader, writer *caller
	feeds          [faultyShard]feed
	// grantedAt is when the lock of each shard has last got an owner.
	grantedAt [faultyShard]wire.Time
	copies    []*keyCopy
}

// feed is a number that counts up, and a watch of it.
type feed struct {
	// key is a prefix of the accounts, which a watch of one key must ignore.
	key string
	// writtenAt has the times at which the numbers from 1 on were acknowledged.
	writtenAt []wire.Time
	// shown is the last number that the watch has shown, and stamp its stamp as text.
	shown int64
	stamp string
}

func (h *healthyWatches) start(o *shardOutage) {
	h.o, h.reader, h.writer = o, o.newClient(), o.newClient()
	h.reader.do(func(context.Context) {
		for g := range faultyShard {
			h.reader.Env.Go(func() { h.follow(&h.feeds[g]) })
		}
		h.planCopies()
	}, func() {})
	for g := range faultyShard {
		h.feeds[g].key = o.tags[g] + []string{"account", "news"}[o.w.rand.Intn(2)]
		writer := h.writer.newCaller(int(g))
		writer.do(func(ctx context.Context) { h.write(ctx, writer, &h.feeds[g]) }, func() {})
		for _, of := range []*caller{h.reader, h.writer} {
			c := of.newCaller(int(faultyShard + g))
			c.do(func(ctx context.Context) { h.contend(ctx, c, g) }, func() {})
		}
	}
}

func (h *healthyWatches) write(ctx context.Context, c *caller, f *feed) {
	for o := h.o; !o.stopping; c.pause(newsPace) {
		if err := c.DB.Put(ctx, f.key, txn.Number(int64(len(f.writtenAt)+1))); err != nil {
			o.w.fail("a write of %s fails: %v", f.key, err)
			return
		}
		f.writtenAt = append(f.writtenAt, o.w.now)
	}
}

// follow watches a feed. It often begins again: from its stamp, with the same keys or fewer, or
// with a snapshot.
func (h *healthyWatches) follow(f *feed) {
	o := h.o
	for o.w.failed == nil {
		opts, commits := client.WatchOptions{Key: f.key}, h.reader.DB.Follow
		if f.stamp != "" && o.w.chance(0.7) {
			opts.After, _ = client.ParseStamp(f.stamp)
			commits = h.reader.DB.Watch
		} else if f.key == o.tags[o.c.shardOf([]byte(f.key))]+"news" {
			opts.Key, opts.Prefix = "", f.key
		}
		for commit, err := range commits(context.Background(), opts) {
			if err != nil {
				o.w.fail("the watch of %s fails: %v", f.key, err)
				return
			}
			h.show(f, &commit)
			if o.w.chance(0.2) {
				break
			}
		}
	}
}

func (h *healthyWatches) show(f *feed, commit *client.Commit) {
	o := h.o
	var n int64
	for _, c := range commit.Changes {
		n, _ = txn.ParseNumber(c.Value)
		if c.Key != f.key {
			o.w.fail("the watch of %s shows %s", f.key, c.Key)
		}
	}
	if n < f.shown || !commit.Reset && n != f.shown+1 {
		o.w.fail("the watch of %s shows %d after %d", f.key, n, f.shown)
	}
	f.shown, f.stamp = n, commit.Stamp.String()
	leader := o.leaderOf(o.c.shardOf([]byte(f.key)))
	if leader != nil && o.within(o.w.now) && leader.engine.Participant().Resolve().Time < timestampOf(commit.Stamp.Time()) {
		o.c.situations[watchBesideLock]++
	}
}

func (h *healthyWatches) lockName(g wire.ShardID) string { return h.o.key(g, "lock", 0) }

// contend takes the lock of a shard in turns with another client. No place expires during the run.
func (h *healthyWatches) contend(ctx context.Context, c *caller, g wire.ShardID) {
	for o := h.o; !o.stopping; {
		l, err := lock.Acquire(ctx, c.DB, h.lockName(g), time.Duration(healing))
		if err != nil {
			o.w.fail("the lock %s: %v", h.lockName(g), err)
			return
		}
		h.grantedAt[g] = o.w.now
		c.pause(newsPace)
		c.Expect(l.Release())
	}
}

// judge fails the run if a watch or a lock stands still during the outage.
func (h *healthyWatches) judge() {
	o := h.o
	if !o.within(o.w.now) {
		return
	}
	bound := pauseBound + o.slack()
	for g := range faultyShard {
		if f := &h.feeds[g]; f.shown < int64(len(f.writtenAt)) && o.w.now.Sub(f.writtenAt[f.shown]) > pauseBound {
			o.w.fail("the watch of %s has not shown %d within %v", f.key, f.shown+1, time.Duration(pauseBound))
		}
		// A Count locks all keys.
		if o.keys.holders.excuses(h.lockName(g)) {
			h.grantedAt[g] = o.w.now
		}
		if pause := o.w.now.Sub(max(h.grantedAt[g], o.begins, o.crashOver)); pause > callsPerGrant*bound {
			o.w.fail("the lock %s has not passed on for %v", h.lockName(g), time.Duration(pause))
		}
	}
	o.w.after(lookEvery, h.judge)
}

// probeLocked watches a key that an exception has locked. If that lasts, the error must name the
// cause.
func (h *healthyWatches) probeLocked(prober *caller, key string) {
	o := h.o
	holder, _ := o.keys.holders.of(key)
	if holder == (txn.ID{}) {
		return
	}
	ctx, cancel := prober.Env.WithTimeout(context.Background(), time.Duration(pauseBound+o.w.between(0, pauseBound)+o.slack()))
	defer cancel()
	for _, err := range prober.DB.Watch(ctx, client.WatchOptions{Key: key}) {
		still, _ := o.keys.holders.of(key)
		writer, _ := o.leaderOf(o.c.shardOf([]byte(key))).engine.Participant().Writer([]byte(key))
		switch {
		case err == nil || !o.within(o.w.now) || still != holder || writer != holder:
		case namesFaultyShard(err):
			o.c.situations[watchStalled]++
		default:
			o.w.fail("a stalled watch does not name the faulty shard: %v; %s", err, o.keys.holders.describe(key))
		}
	}
}
