package redis

import (
	"context"
	"sync"
	"time"

	"github.com/anodekv/anode/redis/internal/command"
)

// freshness says how recent a count of the keys should be, and how long INFO waits for that.
type freshness struct{ age, wait time.Duration }

var (
	// Libraries send a plain INFO for each new connection, and do not look at the keys.
	inPassing = freshness{age: time.Second, wait: 100 * time.Millisecond}
	// A client that names the section wants to see its own writes.
	onRequest = freshness{wait: time.Second}
)

// A client that names the section waits up to outdatedWait if the count is older than outdatedAge,
// unless the last attempt has failed. Nobody has asked for long then, and much may have changed.
const (
	outdatedAge  = time.Minute
	outdatedWait = 5 * time.Second
)

// keyCounter keeps the latest count of the cluster's keys. It counts only when a client asks, in
// the background, and once at a time.
type keyCounter struct {
	census    command.Census // belongs to the running count
	onRequest freshness      // onRequest, except in tests

	mu      sync.Mutex
	last    keyCount
	running chan struct{} // is closed at the end of the count; nil if there is none
	began   time.Time     // of the running count
	failing bool          // the last count has failed
}

type keyCount struct {
	command.Keyspace
	began time.Time // zero if no count has succeeded
}

func (k *keyCounter) latest() keyCount {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.last
}

// countKeys returns a count that is fresh enough, or else the latest one. The time of waiting
// begins with the running count, so while a shard is down nearly all calls return at once.
func (s *server) countKeys(want freshness) keyCount {
	k, asked := &s.keys, time.Now()
	k.mu.Lock()
	defer k.mu.Unlock()
	if want != inPassing && !k.failing && asked.Sub(k.last.began) > outdatedAge {
		want.wait = max(want.wait, outdatedWait)
	}
	for waited := false; ; waited = true {
		if !k.last.began.Before(asked.Add(-max(want.age, k.last.Pause))) || waited && k.failing {
			return k.last
		}
		if k.running == nil {
			k.running, k.began = make(chan struct{}), time.Now()
			s.tasks.Go(s.runCount)
		}
		done, left := k.running, want.wait-max(time.Since(asked), time.Since(k.began))
		if left <= 0 {
			return k.last
		}
		k.mu.Unlock()
		select {
		case <-done:
		case <-time.After(left):
		}
		k.mu.Lock()
	}
}

func (s *server) runCount() {
	ctx, cancel := context.WithTimeout(s.ctx, s.Timeout)
	defer cancel()
	k := &s.keys
	keyspace, err := k.census.Take(ctx, s.store)
	k.mu.Lock()
	defer k.mu.Unlock()
	if err == nil {
		k.last = keyCount{keyspace, k.began}
	} else if !k.failing && s.ctx.Err() == nil {
		s.Log.Warn("cannot count the Redis keys; INFO shows the last count until that works again", "error", err)
	}
	close(k.running)
	k.running, k.failing = nil, err != nil
}
