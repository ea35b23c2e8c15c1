package client_test

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"iter"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/client/extra"
	"github.com/anodekv/anode/client/lock"
	"github.com/anodekv/anode/txn/slots"
)

// shows returns the first commit of a watch, and an error unless it changes these keys.
func shows(commits iter.Seq2[client.Commit, error], keys ...string) (client.Commit, error) {
	for commit, err := range commits {
		if err == nil && !slices.EqualFunc(commit.Changes, keys, func(c client.Change, key string) bool { return c.Key == key }) {
			err = fmt.Errorf("the watch shows %+v, want %q", commit.Changes, keys)
		}
		return commit, err
	}
	return client.Commit{}, errors.New("the watch has ended")
}

// lastError returns the error with which a watch ends.
func lastError(commits iter.Seq2[client.Commit, error]) (err error) {
	for _, err = range commits {
	}
	return err
}

func blamesDeadShard(what string, err error) error {
	if !failedAt(err, client.ErrUnavailable, deadShard) || !errors.Is(err, context.DeadlineExceeded) {
		return fmt.Errorf("%s does not name the dead shard: %v", what, err)
	}
	return nil
}

func firstOf(failures <-chan error, n int) (first error) {
	for range n {
		first = cmp.Or(first, <-failures)
	}
	return first
}

// strandReported leaves a key of shard 1 locked: the other shard dies just after a commit on the
// fast path.
func (p *payments) strandReported() string {
	p.must(p.db.Update(p.ctx, setting(nil, p.at(1, 0), p.at(deadShard, 0))))
	p.down.Store(true)
	time.Sleep(700 * time.Millisecond)
	return p.at(1, 0)
}

// endsAtLook is a context that ends when its error has been asked for several times. So it can end
// between any two steps of a call.
type endsAtLook struct {
	context.Context
	end  context.CancelFunc
	left atomic.Int64
}

func (c *endsAtLook) Err() error {
	if c.left.Add(-1) < 0 {
		c.end()
	}
	return c.Context.Err()
}

// In these scenarios an outage keeps a key of shard 1 locked.
var watchOutageScenarios = []struct {
	name, mutants string
	play          func(*payments) error
}{
	{"watches of other keys go on", "watch-waits-for-all-locks key-watch-asks-all key-follow-scans", func(p *payments) error {
		locked, tag := p.strandReported(), tagOf(p.db, 1)
		beside := locked[:len(locked)-1] // as a prefix, it would cover the locked key
		for p.db.ShardOf(beside) == deadShard {
			beside = beside[:len(beside)-1]
		}
		for key, opts := range map[string]client.WatchOptions{tag + "a": {Prefix: tag}, beside: {Key: beside}} {
			ctx := p.in(100 * time.Millisecond)
			first, err := shows(p.db.Follow(ctx, opts))
			opts.After = first.Stamp
			if err = cmp.Or(err, p.db.Put(ctx, key, nil), second(shows(p.db.Watch(ctx, opts), key))); err != nil {
				return fmt.Errorf("%+v: %w", opts, err)
			}
		}
		return nil
	}},
	{"a lock passes on, and an election has a leader", "watch-waits-for-all-locks", func(p *payments) error {
		p.strandReported()
		ctx, name := p.in(time.Second), tagOf(p.db, 1)+"lock"
		first, err := lock.AcquireAs(ctx, p.db, name, "first", time.Minute)
		if err != nil {
			return err
		}
		p.callers.Go(func() { _, _ = lock.AcquireAs(ctx, p.db, name, "second", time.Minute) })
		time.AfterFunc(300*time.Millisecond, func() { _ = first.Release() })
		for leader, err := range lock.Leaders(ctx, p.db, name) {
			if err != nil || leader == "second" {
				return err
			}
		}
		return nil
	}},
	{"a watch of the locked key waits, and misses nothing", "watch-passes-locked-key", func(p *payments) error {
		key := p.at(1, 0)
		before := stampNow(p.t.(*testing.T), p.db)
		p.strandReported()
		// The stamp does not wait for the lock, but the read does.
		now, err := extra.Of(p.db).StampSlots(p.in(100*time.Millisecond), slots.OfKey([]byte(key)))
		if err != nil {
			return err
		}
		for commit, err := range p.db.Watch(p.in(3*time.Second), client.WatchOptions{Key: key, After: before, Progress: true}) {
			if commit.Stamp.Compare(now) >= 0 {
				return errors.New("the watch has passed the lock")
			}
			if err != nil {
				return cmp.Or(blamesDeadShard("the watch", err), blamesDeadShard("a read", second(p.db.Get(p.in(time.Second), key))))
			}
		}
		return errors.New("the watch has ended without an error")
	}},
	{"a stalled watch names the dead shard", "watch-hides-stranded outage-unexplained idle-watch-hides-silence", func(p *payments) error {
		key, before := p.at(1, 0), stampNow(p.t.(*testing.T), p.db)
		earlier := map[string]client.WatchOptions{
			"an idle watch of the locked key": {Key: key, After: before},
			"an idle watch of all shards":     {Prefix: "other", After: before},
			"an idle watch of the dead shard": {Prefix: tagOf(p.db, deadShard), After: before},
		}
		failures := make(chan error, 1000)
		expect := func(what string, d time.Duration, call func(context.Context) error) {
			ctx := p.in(d)
			go func() { failures <- blamesDeadShard(fmt.Sprint(what, " for ", d), call(ctx)) }()
		}
		calls := len(earlier)
		for what, opts := range earlier {
			expect(what, 1500*time.Millisecond, func(ctx context.Context) error { return lastError(p.db.Watch(ctx, opts)) })
		}
		time.Sleep(100 * time.Millisecond)
		p.strandReported()
		for d := 100 * time.Millisecond; d < time.Second; d += 17 * time.Millisecond {
			calls += 2
			expect("a new watch", d, func(ctx context.Context) error { return lastError(p.db.Watch(ctx, client.WatchOptions{Key: key})) })
			expect("Follow", d, func(ctx context.Context) error { return lastError(p.db.Follow(ctx, client.WatchOptions{Key: key})) })
		}
		return firstOf(failures, calls)
	}},
	{"a write to the locked key never ends as a conflict", "stranded-write-ends-as-conflict", func(p *payments) error {
		const calls = 40
		key, failures := p.strandReported(), make(chan error, calls)
		for looks := range int64(calls) {
			ctx := &endsAtLook{}
			ctx.Context, ctx.end = context.WithCancel(p.in(time.Second))
			ctx.left.Store(looks)
			go func() {
				err := p.db.Put(ctx, key, nil)
				if !errors.Is(err, client.ErrConflict) {
					err = nil
				}
				failures <- err
			}()
		}
		return firstOf(failures, calls)
	}},
}

func TestWatchesBesideADeadShard(t *testing.T) {
	t.Parallel()
	for _, s := range watchOutageScenarios {
		t.Run(s.name, func(t *testing.T) {
			if wrong := playPayments(t, s.play); wrong != "" {
				t.Error(wrong)
			}
		})
	}
}
