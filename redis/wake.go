package redis

import (
	"context"
	"slices"
	"time"

	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/client/extra"
	"github.com/anodekv/anode/internal/wait"
	"github.com/anodekv/anode/txn/slots"
	"github.com/anodekv/anode/txn/topology"
)

const (
	// maxKeyWatches is the number of keys with blocked clients that get a watch of their own.
	// Further keys share one watch for each shard, whose cost grows with all writes of that shard.
	maxKeyWatches = 16
	// pollInterval is how often blocked clients try again without a signal. A watch stands still
	// while its shard has no leader.
	pollInterval = 2 * time.Second
	// Each batch of a key makes attempts for its blocked clients. So while batches follow each
	// other, the watch of the key rests for up to watchRest. Then it has watchTurn to catch up.
	watchRest = 50 * time.Millisecond
	watchTurn = time.Millisecond
)

// watches counts the keys whose changes a server follows for its blocked clients.
type watches struct {
	own    int
	shared []*sharedWatch
}

// sharedWatch is a watch of the slots that one shard had when the watch began.
type sharedWatch struct {
	slots slots.Set
	keys  int
	stop  context.CancelFunc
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
	i := slices.IndexFunc(ws.shared, func(w *sharedWatch) bool { return w.slots.HasKey([]byte(key)) })
	if i < 0 {
		layout := extra.Of(s.db).Layout()
		owner, known := layout.Of([]byte(key))
		if ws.own < maxKeyWatches || !known {
			slot := topology.SlotOf([]byte(key))
			cancel := s.signalChanges(key, slots.Between(slot, slot+1))
			ws.own++
			return func() {
				ws.own--
				cancel()
			}
		}
		owned := layout.Entry(owner).Slots
		i, ws.shared = len(ws.shared), append(ws.shared, &sharedWatch{slots: owned, stop: s.signalChanges("", owned)})
	}
	w := ws.shared[i]
	w.keys++
	return func() {
		w.keys--
		if w.keys == 0 {
			w.stop()
			ws.shared = slices.DeleteFunc(ws.shared, func(other *sharedWatch) bool { return other == w })
		}
	}
}

// signalChanges starts a goroutine that signals the changes of a key to its queue, or with ""
// those of all keys in some slots. It asks only the owners of these slots: for each change that a
// watch shows, all of its shards write a log entry.
func (s *server) signalChanges(key string, of slots.Set) context.CancelFunc {
	ctx, cancel := context.WithCancel(s.ctx)
	s.tasks.Go(func() {
		for ctx.Err() == nil {
			s.signalUntilError(ctx, key, of)
			wait.Sleep(ctx, retryPause)
		}
	})
	return cancel
}

func (s *server) signalUntilError(ctx context.Context, key string, of slots.Set) {
	after, err := extra.Of(s.db).StampSlots(ctx, of)
	if err != nil {
		return
	}
	// The signal is for the changes before the stamp.
	if key != "" {
		s.blocked.signal(key)
	} else {
		s.blocked.signalSlots(of)
	}
	var rested time.Time
	for commit, err := range extra.Of(s.db).WatchSlots(ctx, of, client.WatchOptions{Key: key, After: after, KeysOnly: true}) {
		if err != nil {
			return
		}
		if key != "" && time.Since(rested) > watchTurn {
			s.batches.awaitIdle(key, watchRest)
			rested = time.Now()
		}
		for _, change := range commit.Changes {
			if !change.Deleted || s.blocked.hasConsumer(change.Key) {
				s.blocked.signal(change.Key)
			}
		}
	}
}

// signal signals the queue of a key.
func (b *blocked) signal(key string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if q := b.queues[key]; q != nil {
		wait.Wake(q.changed)
	}
}

// signalSlots signals the queues of all keys in some slots.
func (b *blocked) signalSlots(of slots.Set) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for key, q := range b.queues {
		if of.HasKey([]byte(key)) {
			wait.Wake(q.changed)
		}
	}
}
