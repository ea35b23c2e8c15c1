package sim

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/client/lock"
	"github.com/anodekv/anode/internal/wire"
)

// Situations of locks.
const (
	lockWaited = "lock that was held when another asked for it"
	lockLost   = "lock lost by its owner"
)

const (
	// lockPrefix begins the keys of locks, and of what they guard. The history omits them.
	lockPrefix = "v/"
	lockName   = lockPrefix + "lock"
	// fencedKey has the token of the owner that has written it last.
	fencedKey = lockPrefix + "fenced"
	lockTTL   = 600 * time.Millisecond
)

// tenure is a lock that a process was granted.
type tenure struct {
	lock    *lock.Lock
	process *process
	clocks  shardClocks // at its beginning
}

// shardClocks says by how much the clock of each shard with a leader is ahead of the true time.
type shardClocks map[wire.ShardID]wire.Duration

func clocksOf(c *cluster) shardClocks {
	ahead := shardClocks{}
	for _, s := range running(c.shards...) {
		if wall := s.engine.Wall(); wall != 0 {
			ahead[s.shard] = wire.Duration(wall - epoch - int64(s.turnedAt))
		}
	}
	return ahead
}

// gainedSince reports whether the clock of a shard has gained more than the sixth of the time to
// live that an owner leaves unused. It follows the median of the clocks that its leader knows, and
// those of the hosts differ by up to a second. A key then expires early by that skew, as the manual
// says. Guards and tokens must hold nevertheless.
func (now shardClocks) gainedSince(before shardClocks) bool {
	for g, was := range before {
		if is, ok := now[g]; ok && is-was > wire.Duration(lockTTL/6) {
			return true
		}
	}
	return false
}

func (t tenure) live() bool { return t.lock != nil && !t.process.dead && t.lock.Context().Err() == nil }

// useLock takes the lock, directly or as a leader, and works under it.
func (c *caller) useLock(ctx context.Context) {
	if c.s.owner.live() {
		c.s.c.situations[lockWaited]++
	}
	ctx, cancel := c.Env.WithTimeout(ctx, c.Timeout)
	defer cancel()
	var err error
	if c.Chance(0.3) {
		err = lock.Lead(ctx, c.DB, lockName, c.Unique(), lockTTL, c.own)
	} else {
		err = c.acquire(ctx)
	}
	if !errors.Is(err, lock.ErrLost) {
		c.Expect(err)
	}
}

func (c *caller) acquire(ctx context.Context) error {
	l, err := lock.Acquire(ctx, c.DB, lockName, lockTTL)
	if err != nil {
		return err
	}
	err = c.own(ctx, l)
	c.Expect(l.Release())
	return err
}

// own checks that no other owner has a live context, and that no later one has committed before it.
func (c *caller) own(ctx context.Context, l *lock.Lock) error {
	s := c.s
	if mine := (tenure{l, c.process, clocksOf(s.c)}); mine.live() {
		if s.owner.live() && s.keepsTime() && !mine.clocks.gainedSince(s.owner.clocks) {
			c.Violation("it owns the lock, and client %d does, too", s.owner.process.program.id)
		}
		s.owner = mine
	}
	work := 5 * wire.Millisecond
	if c.Chance(0.15) {
		work = wire.Duration(lockTTL)
	}
	token := l.Token().String()
	before, err := client.UpdateValue(ctx, c.DB, func(ctx context.Context, tx *client.Txn) ([][]byte, error) {
		if err := l.Guard(ctx, tx); err != nil {
			return nil, err
		}
		c.pause(s.w.between(0, work))
		before, err := tx.GetAll(ctx, fencedKey)
		return before, cmp.Or(err, tx.Put(ctx, fencedKey, []byte(token)))
	})
	if errors.Is(context.Cause(l.Context()), lock.ErrLost) {
		s.c.situations[lockLost]++
	}
	if err != nil {
		return err
	}
	c.Commits++
	if string(before[0]) >= token && !s.memory.void {
		c.Violation("the owner with the token %s has committed after that with %s", token, before[0])
	}
	return nil
}

// keepsTime reports whether keys have lived for all of their time to live. They need not if data
// is lost, if the clocks of nodes jump, or if they move to a shard with other clocks.
func (s *simulation) keepsTime() bool {
	return !s.memory.void && !s.plan().Moves && s.c.expiries.leaps == 0 && s.nemesis.count["clock jump"] == 0
}
