package redis

import (
	"context"
	"errors"
	"math"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/internal/wait"
	"github.com/anodekv/anode/redis/internal/command"
	"github.com/anodekv/anode/redis/internal/encoding"
)

const (
	// trackedKeysSetting bounds the keys in the table, unless it is 0. maxTrackedBytes always does,
	// or a quarter of the server's budget if that is less.
	trackedKeysSetting = "tracking-table-max-keys"
	defaultTrackedKeys = 1_000_000
	maxTrackedBytes    = 128 << 20
	// trackedOverhead is about how much memory a client's key takes besides its name.
	trackedOverhead = 160
	// changeSlots is the size of the table of recent changes.
	changeSlots = 1 << 16
	// maxLag is how long the watch may take to reach a moment, and how often that is checked.
	maxLag = 3 * time.Second
)

var errBehind = errors.New("the watch of all keys has fallen behind")

// tracking tells the clients of a server when keys that they may have cached change.
//
// Invariant: if a reply has a value that a commit outdates, an invalidation follows that reply.
// The server reports its own commits before their replies, and a watch reports all others. A key
// enters the table only after its read, so changedAt remembers what was reported meanwhile.
type tracking struct {
	// origin is in the notes of the commits that the watch can skip. It is 0 while nobody tracks.
	origin atomic.Uint64
	// changes counts the reports.
	changes atomic.Uint64
	maxLag  time.Duration // maxLag, except in tests
	// maxBytes bounds bytes.
	maxBytes int

	mu sync.Mutex
	// trackers has the clients that track, and broadcast those of them with BCAST.
	trackers, broadcast map[*tracker]bool
	// readers has the clients that have read each key since its last change.
	readers               map[string][]*tracker
	items, bytes, maxKeys int
	// changedAt has the number of the last report for each hash of a name. droppedAt is that of the
	// last report about all keys.
	changedAt []uint64
	droppedAt uint64
	stop      context.CancelFunc // of the watch; nil while nobody tracks
}

func (t *tracking) init(budgetBytes int) {
	t.trackers, t.broadcast, t.readers = map[*tracker]bool{}, map[*tracker]bool{}, map[string][]*tracker{}
	t.maxLag, t.maxKeys, t.maxBytes = maxLag, defaultTrackedKeys, min(maxTrackedBytes, budgetBytes/4)
}

func (s *server) setTrackedKeys(n int64) {
	t := &s.tracking
	t.mu.Lock()
	defer t.mu.Unlock()
	t.maxKeys = int(min(n, math.MaxInt))
	t.shrink()
}

// startTracking makes sure that the watch runs, and then calls register with the mutex held.
func (s *server) startTracking(register func()) {
	t := &s.tracking
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.stop == nil {
		t.mu.Unlock()
		now, _ := s.probe(s.ctx) // without a stamp, followChanges goes on as after a failure
		if t.mu.Lock(); t.stop == nil {
			s.watchChanges(now)
		}
	}
	register()
}

// watchChanges starts the watch. The caller holds the mutex.
func (s *server) watchChanges(after client.Stamp) {
	t := &s.tracking
	ctx, stop := context.WithCancel(s.ctx)
	if t.stop = stop; t.changedAt == nil {
		t.changedAt = make([]uint64, changeSlots)
	}
	t.origin.Store(rand.Uint64() | 1)
	s.tasks.Go(func() { s.followChanges(ctx, after) })
}

// remove ends the tracking of a client. The caller holds the mutex.
func (t *tracking) remove(k *tracker) {
	for name := range k.names {
		t.forget(k, name)
		if t.readers[name] = slices.DeleteFunc(t.readers[name], func(other *tracker) bool { return other == k }); len(t.readers[name]) == 0 {
			delete(t.readers, name)
		}
	}
	k.names = nil
	delete(t.broadcast, k)
	if delete(t.trackers, k); len(t.trackers) == 0 {
		t.origin.Store(0)
		t.readers = map[string][]*tracker{} // an empty map keeps its memory
		stopWatch(&t.stop)
	}
}

// distrustOrigin makes the watch report all commits that have begun. A transaction with an unknown
// outcome can commit after the server has reported its keys.
func (t *tracking) distrustOrigin() {
	if t.stop != nil {
		t.origin.Store(rand.Uint64() | 1)
	}
}

// apply takes the reads and writes of a transaction in their order. began is the value of changes
// before its first read. The caller holds the mutex.
func (t *tracking) apply(touches []touch, began uint64, committed bool) {
	var writes []touch
	for _, x := range touches {
		switch {
		case !x.read:
			if !committed {
				x.by = nil // even a client with NOLOOP does not know what the key holds
			}
			writes = append(writes, x)
			t.invalidate(x.name, x.by)
		case !committed, x.waiter != nil && x.waiter.wait != nil: // there is no reply
		case max(*t.slot(x.name), t.droppedAt) > began:
			x.by.invalidate([]string{x.name})
		default:
			t.add(x.by, x.name)
		}
	}
	if t.shrink(); len(writes) == 0 {
		return
	}
	number := t.changes.Add(1)
	for _, x := range writes {
		*t.slot(x.name) = number
	}
	for k := range t.broadcast {
		k.announce(writes)
	}
}

func (t *tracking) slot(name string) *uint64 {
	return &t.changedAt[encoding.NameHash(name)%changeSlots]
}

func (t *tracking) add(k *tracker, name string) {
	if !k.names[name] && t.trackers[k] {
		k.names[name], t.readers[name] = true, append(t.readers[name], k)
		t.items, t.bytes = t.items+1, t.bytes+len(name)+trackedOverhead
	}
}

func (t *tracking) forget(k *tracker, name string) {
	delete(k.names, name)
	t.items, t.bytes = t.items-1, t.bytes-len(name)-trackedOverhead
}

// invalidate tells the readers of a key, and removes them. A writer with NOLOOP stays, because it
// may cache what it has written.
func (t *tracking) invalidate(name string, writer *tracker) {
	readers := t.readers[name]
	delete(t.readers, name)
	for _, k := range readers {
		if k == writer && k.noLoop {
			t.readers[name] = []*tracker{k}
		} else {
			t.forget(k, name)
			k.invalidate([]string{name})
		}
	}
}

// shrink invalidates random keys while the table is too large.
func (t *tracking) shrink() {
	full := func() bool { return t.bytes > t.maxBytes || t.maxKeys > 0 && len(t.readers) > t.maxKeys }
	if !full() {
		return
	}
	for name := range t.readers {
		if t.invalidate(name, nil); !full() {
			return
		}
	}
}

// dropAll tells all clients to empty their caches. The caller holds the mutex.
func (t *tracking) dropAll() {
	t.readers, t.items, t.bytes, t.droppedAt = map[string][]*tracker{}, 0, 0, t.changes.Add(1)
	for k := range t.trackers {
		k.names = map[string]bool{}
		k.invalidate(nil)
	}
}

// probe returns the present moment, unless that takes too long.
func (s *server) probe(ctx context.Context) (client.Stamp, error) {
	ctx, cancel := context.WithTimeout(ctx, s.tracking.maxLag)
	defer cancel()
	return s.db.Stamp(ctx)
}

// followChanges reports the commits of others until the context ends. While it cannot, clients have
// to empty their caches again and again, and once more when a new watch begins.
func (s *server) followChanges(ctx context.Context, after client.Stamp) {
	t := &s.tracking
	for {
		if after.IsZero() {
			began := time.Now()
			if after, _ = s.probe(ctx); after.IsZero() {
				wait.Sleep(ctx, t.maxLag-time.Since(began))
			}
		} else {
			if err := s.reportChanges(ctx, after); ctx.Err() == nil {
				s.Log.Warn("Redis clients have to empty their caches, because the server may have missed changes", "error", err)
			}
			after = client.Stamp{}
		}
		t.mu.Lock()
		if ctx.Err() != nil { // another watch may have taken its place
			t.mu.Unlock()
			return
		}
		t.dropAll()
		t.mu.Unlock()
	}
}

// reportChanges runs one watch, until it fails or falls behind.
func (s *server) reportChanges(ctx context.Context, after client.Stamp) error {
	t := &s.tracking
	ctx, fail := context.WithCancelCause(ctx)
	var reached atomic.Pointer[client.Stamp]
	reached.Store(&after)
	// A watch waits silently for a shard without a leader.
	s.tasks.Go(func() {
		var err error
		for goal := after; err == nil && wait.Sleep(ctx, t.maxLag); {
			if err = errBehind; reached.Load().Compare(goal) >= 0 {
				goal, err = s.probe(ctx)
			}
		}
		fail(err)
	})
	for commit, err := range s.db.Watch(ctx, client.WatchOptions{After: after, KeysOnly: true, Progress: true}) {
		if err != nil {
			fail(err)
			break
		}
		t.report(ctx, commit.Changes)
		reached.Store(&commit.Stamp)
	}
	fail(nil)
	return context.Cause(ctx)
}

// report reports a commit that the watch shows.
func (t *tracking) report(ctx context.Context, changes []client.Change) {
	origin := command.OriginOf(changes)
	if origin != 0 && origin == t.origin.Load() {
		return
	}
	var writes []touch
	for i := range changes {
		if name, ok := encoding.Name(changes[i].Key); ok {
			writes = append(writes, touch{name: name})
		}
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if ctx.Err() == nil { // a watch that has ended must not reach the clients of the next one
		t.apply(writes, 0, true)
	}
}

// counts returns the figures for INFO.
func (t *tracking) counts() (clients, keys, items, prefixes int) {
	t.mu.Lock()
	defer t.mu.Unlock()
	distinct := map[string]bool{}
	for k := range t.broadcast {
		for _, prefix := range k.prefixes {
			distinct[prefix] = true
		}
	}
	return len(t.trackers), len(t.readers), t.items, len(distinct)
}
