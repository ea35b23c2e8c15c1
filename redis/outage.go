package redis

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"sync"
	"time"

	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/client/extra"
)

// A shard that is down should fail only the commands that need it. A batch whose commit has gone to
// that shard cannot be divided any more, so a batch over several shards begins only if all of them
// have answered lately. If its reads fail nevertheless, the other commands are retried.

// moving counts as the shard of the keys that have left one shard and not reached the next. That
// lasts if the target is down, and the keys that stay must not wait for them.
const moving = math.MaxUint32

// ownerOf returns the shard of a key, or moving.
func (s *server) ownerOf(key string) uint32 {
	if g, ok := extra.Of(s.db).Layout().Of([]byte(key)); ok {
		return uint32(g)
	}
	return moving
}

// silence is a shard that has been asked for a sign of life.
type silence struct {
	shard uint32
	since time.Time
	over  chan struct{}
	err   error // of the answer
}

// silences has the present silence of each shard.
type silences struct {
	mu      sync.Mutex
	byShard map[uint32]*silence
}

// noWait is a context with which the SDK answers from what it knows, or fails.
var noWait = func() context.Context {
	ctx, cancel := context.WithCancel(context.Background())
	cancel()
	return ctx
}()

// awaitShards waits for those shards of some keys that have not answered within the last second. It
// returns the errors of the shards that are down.
func (s *server) awaitShards(keys []string) (down map[uint32]error) {
	var silent []*silence
	seen := make([]uint32, 0, 16)
	for _, key := range keys {
		if shard := s.ownerOf(key); !slices.Contains(seen, shard) {
			seen = append(seen, shard)
			if _, err := s.db.NowFor(noWait, key); err != nil || shard == moving {
				silent = append(silent, s.ask(shard, key))
			}
		}
	}
	for _, q := range silent {
		if err := q.await(s.Timeout); err != nil {
			if down == nil {
				down = map[uint32]error{}
			}
			down[q.shard] = err
		}
	}
	return down
}

// ask asks the shard of a key for a sign of life, unless that question is under way.
func (s *server) ask(shard uint32, key string) *silence {
	all := &s.silences
	all.mu.Lock()
	defer all.mu.Unlock()
	if q := all.byShard[shard]; q != nil {
		return q
	}
	if all.byShard == nil {
		all.byShard = map[uint32]*silence{}
	}
	q := &silence{shard: shard, since: time.Now(), over: make(chan struct{})}
	all.byShard[shard] = q
	s.tasks.Go(func() {
		if shard == moving {
			q.err = extra.Of(s.db).AwaitOwner(s.ctx, key)
		} else {
			_, q.err = s.db.NowFor(s.ctx, key)
		}
		all.mu.Lock()
		defer all.mu.Unlock()
		delete(all.byShard, shard)
		close(q.over)
	})
	return q
}

// await waits for the answer. Once a silence has lasted for the timeout, it waits only briefly, so
// that a long pipeline gets on.
func (q *silence) await(timeout time.Duration) error {
	select {
	case <-q.over:
		return q.err
	case <-time.After(max(timeout-time.Since(q.since), timeout/10)):
		if q.shard == moving {
			return fmt.Errorf("%w: the key moves to a shard that has not taken it yet", client.ErrUnavailable)
		}
		return fmt.Errorf("%w: shard %d has not answered for %v", client.ErrUnavailable, q.shard, time.Since(q.since).Round(time.Millisecond))
	}
}

// submitAround is submit for requests of which some need shards that are down.
func (s *server) submitAround(down map[uint32]error, requests []request) {
	var all batch
	all.add(requests)
	around(all.requests, func(r *request) error { return s.outageOf(r, down) }, func(from int, part []*request) {
		var keys []string
		for _, r := range part {
			keys = r.appendKeys(keys)
		}
		s.submit(requests[from:from+len(part)], keys)
	})
}

// failOrRepeat answers requests after their transaction has ended with err. If one shard has failed
// it without an effect, those that do not need the shard are retried.
func (s *server) failOrRepeat(requests []*request, err error) {
	shard, ok := failedShard(err)
	if !ok {
		fail(requests, err)
		return
	}
	down := map[uint32]error{shard: err}
	outage := func(r *request) error {
		if r.stopped { // also for keys that its arguments do not name
			return err
		}
		return s.outageOf(r, down)
	}
	if !slices.ContainsFunc(requests, func(r *request) bool { return outage(r) != nil }) {
		fail(requests, err)
		return
	}
	ctx, cancel := context.WithTimeout(s.ctx, s.Timeout)
	defer cancel()
	around(requests, outage, func(_ int, part []*request) { s.execute(ctx, part) })
}

// failedShard returns the shard whose outage has failed a transaction without an effect.
func failedShard(err error) (shard uint32, ok bool) {
	e, ok := errors.AsType[*client.Error](err)
	if o, is := errors.AsType[client.Obstacle](err); is && o.Group == moving {
		return moving, true
	}
	if !ok || e.Shard < 0 || mayHaveCommitted(err) {
		return 0, false
	}
	return uint32(e.Shard), errors.Is(err, client.ErrUnavailable) || errors.Is(err, client.ErrDataLoss)
}

// outageOf returns the error of a shard that is down and that a request needs, or nil.
func (s *server) outageOf(r *request, down map[uint32]error) error {
	for _, key := range r.appendKeys(nil) {
		if err := down[s.ownerOf(key)]; err != nil {
			return err
		}
	}
	if r.publishes() {
		return down[s.ownerOf(messagePrefix)]
	}
	return nil
}

// publishes reports whether a request needs the shard of the messages.
func (r *request) publishes() bool {
	return slices.ContainsFunc(r.calls(), func(cl call) bool { return cl.data == nil && cl.usesData() && cl.eval == nil })
}

// around fails the requests that have an outage, and runs those between them, all in order.
func around(requests []*request, outage func(*request) error, run func(from int, part []*request)) {
	from := 0
	for i, r := range requests {
		if err := outage(r); err != nil {
			if from < i {
				run(from, requests[from:i])
			}
			fail(requests[i:i+1], err)
			from = i + 1
		}
	}
	if from < len(requests) {
		run(from, requests[from:])
	}
}
