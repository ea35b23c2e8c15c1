package fleet

import (
	"context"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/cespare/xxhash/v2"

	"github.com/anodekv/anode/client"
)

const (
	// maxTurnKeys bounds the keys of a turn.
	maxTurnKeys = 32
	// maxFollowers is the number of turns that can follow one another without a new conflict. Turns
	// cost time, and busy servers would otherwise take them for ever.
	maxFollowers = 255
)

// turn is a transaction's place in the queue of some keys. Turns only avoid conflicts: the shards
// validate each transaction, whether it has a turn or not.
type turn struct {
	name      string // its key
	followers uint64 // that may still come
	hashes    []uint64
	seen      time.Time
}

func (t *turn) shares(hashes []uint64) bool {
	return slices.ContainsFunc(hashes, func(h uint64) bool { return slices.Contains(t.hashes, h) })
}

// turns has the turns of all servers, in the order of their commits.
type turns []turn

func (ts *turns) remove(name string) {
	*ts = slices.DeleteFunc(*ts, func(t turn) bool { return t.name == name })
}

func (ts *turns) receive(change *client.Change) {
	if ts.remove(change.Key); change.Deleted {
		return
	}
	t := turn{name: change.Key, followers: number(change.Value, 0), seen: time.Now()}
	for i := 1; i < len(change.Value)/8; i++ {
		t.hashes = append(t.hashes, number(change.Value, i))
	}
	*ts = append(*ts, t)
}

func hashesOf(keys []string) []uint64 {
	hashes := make([]uint64, len(keys))
	for i, key := range keys {
		hashes[i] = xxhash.Sum64String(key)
	}
	return hashes
}

// TakeTurn asks the other servers to leave some keys to a transaction, and waits for those that
// have asked before. It waits for at most Grace, and a turn lasts no longer. The caller must call
// end after the transaction. end is nil if there is no turn.
func (f *Fleet) TakeTurn(ctx context.Context, keys []string) (end func()) {
	t := turn{followers: maxFollowers}
	for _, h := range hashesOf(keys) {
		if len(t.hashes) < maxTurnKeys && !slices.Contains(t.hashes, h) {
			t.hashes = append(t.hashes, h)
		}
	}
	return f.take(ctx, t)
}

// HasTurns reports whether any server has a turn, or waits for one.
func (f *Fleet) HasTurns() bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return len(f.mirror.turns) > 0
}

// FollowTurn is [Fleet.TakeTurn] if a turn has one of the keys. Otherwise it returns nil.
func (f *Fleet) FollowTurn(ctx context.Context, keys []string) (end func()) {
	var last turn
	hashes := hashesOf(keys)
	f.mu.Lock()
	for _, t := range f.mirror.turns {
		if t.shares(hashes) && time.Since(t.seen) < f.Grace { // the mirror may stand still
			last = t
		}
	}
	f.mu.Unlock()
	if last.followers == 0 {
		return nil
	}
	return f.take(ctx, turn{followers: last.followers - 1, hashes: last.hashes})
}

func (f *Fleet) take(ctx context.Context, t turn) (end func()) {
	f.mu.Lock()
	useful := len(t.hashes) > 0 && len(f.mirror.peers) > 0 && f.own.isIn() && !f.mirror.stalled
	stamp := f.mirror.stamp
	f.mu.Unlock()
	if !useful {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, f.Grace)
	defer cancel()
	t.name = key(turnKey, rand.Uint64())
	err := f.DB.Put(ctx, t.name, append(numbers(t.followers), numbers(t.hashes...)...), client.WithTTL(f.Grace))
	if err == nil {
		err = f.await(ctx, func() bool {
			i := slices.IndexFunc(f.mirror.turns, func(other turn) bool { return other.shares(t.hashes) })
			return i >= 0 && f.mirror.turns[i].name == t.name
		})
	}
	if err != nil && ctx.Err() != nil {
		f.update(func() { f.mirror.stalled = f.mirror.stamp.Compare(stamp) == 0 })
	}
	return func() {
		f.update(func() { f.mirror.turns.remove(t.name) })
		f.Go(func() {
			ctx, cancel := context.WithTimeout(f.ctx, f.Grace)
			defer cancel()
			_ = f.DB.Delete(ctx, t.name) // it expires otherwise
		})
	}
}
