package redis

import (
	"context"
	"time"

	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/internal/base/wait"
)

const (
	// maxKeyWatches is the number of keys with blocked clients that get a watch of their own.
	// Further keys share a watch of everything, whose cost grows with the writes of the whole
	// cluster.
	maxKeyWatches = 16
	// pollInterval is how often blocked clients try again without a signal. A watch stands still
	// while any of its shards has no leader.
	pollInterval = 2 * time.Second
	// Each batch of a key makes attempts for its blocked clients. So while batches follow each
	// other, the watch of the key rests for up to watchRest. Then it has watchTurn to catch up.
	watchRest = 50 * time.Millisecond
	watchTurn = time.Millisecond
)

// watches counts the keys whose changes a server follows for its blocked clients.
type watches struct {
	own, sharing int
	stopShared   context.CancelFunc
}

// followKeys makes sure that the waiters of keys notice the writes of other servers.
func (s *server) followKeys(keys []string) {
	b := &s.blocked
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, key := range keys {
		if q := b.queues[key]; !q.followed {
			q.followed = true
			stop := s.watchKey(key)
			s.tasks.Go(func() { s.followKey(key, q, stop) })
		}
	}
}

// followKey serves the waiters of a key after each change, until there were none for a while.
func (s *server) followKey(key string, q *queue, stop func()) {
	poll := time.NewTicker(s.blocked.poll)
	defer poll.Stop()
	for {
		select {
		case <-s.ctx.Done():
			return
		case <-q.changed:
		case <-poll.C:
			if s.blocked.removeUnused(key, stop) {
				return
			}
		}
		s.submitByKeys(nil, []string{key})
	}
}

// removeUnused removes the queue of a key and stops its watch, unless it was used since the last
// call.
func (b *blocked) removeUnused(key string, stop func()) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	if q := b.queues[key]; q.used {
		q.used = len(q.waiters) > 0
		return false
	}
	delete(b.queues, key)
	stop()
	return true
}

// watchKey makes sure that a watch covers a key. Call it, and stop, with the mutex of blocked.
func (s *server) watchKey(key string) (stop func()) {
	ws := &s.blocked.watches
	if ws.sharing == 0 && ws.own < maxKeyWatches {
		ws.own++
		cancel := s.signalChanges(key)
		return func() {
			ws.own--
			cancel()
		}
	}
	if ws.sharing++; ws.sharing == 1 {
		ws.stopShared = s.signalChanges("")
	}
	return func() {
		if ws.sharing--; ws.sharing == 0 {
			ws.stopShared()
		}
	}
}

// signalChanges starts a goroutine that signals the changes of keys with a prefix to their queues.
func (s *server) signalChanges(prefix string) context.CancelFunc {
	ctx, cancel := context.WithCancel(s.ctx)
	s.tasks.Go(func() {
		for ctx.Err() == nil {
			s.signalUntilError(ctx, prefix)
			wait.Sleep(ctx, retryPause)
		}
	})
	return cancel
}

func (s *server) signalUntilError(ctx context.Context, prefix string) {
	after, err := s.db.Stamp(ctx)
	if err != nil {
		return
	}
	s.blocked.signal(prefix) // for the changes before the stamp
	var rested time.Time
	for commit, err := range s.db.Watch(ctx, client.WatchOptions{Prefix: prefix, After: after, KeysOnly: true}) {
		if err != nil {
			return
		}
		if prefix != "" && time.Since(rested) > watchTurn {
			s.batches.awaitIdle(prefix, watchRest)
			rested = time.Now()
		}
		for _, change := range commit.Changes {
			if !change.Deleted || s.blocked.hasConsumer(change.Key) {
				s.blocked.signal(change.Key)
			}
		}
	}
}

// signal signals the queue of a key, or all queues if the key is empty.
func (b *blocked) signal(key string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if q := b.queues[key]; q != nil {
		wait.Wake(q.changed)
	} else if key == "" {
		for _, q := range b.queues {
			wait.Wake(q.changed)
		}
	}
}
