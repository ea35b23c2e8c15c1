package conn

import (
	"time"

	"github.com/anodekv/anode/internal/wire"
)

// This file is about the turns of transactions at contended keys, see package turn.

// Rank returns the rank of a transaction that began at a time, by the clocks of a shard.
func (c *Conn) Rank(shard wire.ShardID, began time.Time) uint64 {
	return c.rankAt(shard, wire.Time(began.Sub(c.epoch)))
}

func (c *Conn) rankAtKey(now wire.Time, key string) uint64 {
	return c.rankAt(c.routing.Load().ShardOf(key), now)
}

// rankAt returns the rank of a transaction that began at a time of the loop: that time by the
// clocks of a shard. The nanoseconds keep the ranks of one process apart, and those of different
// ones by chance.
func (c *Conn) rankAt(shard wire.ShardID, began wire.Time) uint64 {
	const spread, step = 1000, 7 // nested calls take the ranks between two steps
	at, _ := c.routing.Load().clocks[shard].At(began, 0)
	return uint64(max(at-at%spread, spread)) + step*c.env.Serial()%spread
}

// ProlongTurn moves the end of a turn.
func (c *Conn) ProlongTurn(rank uint64, by time.Duration) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.coord.ProlongTurn(rank, wire.Duration(by))
}

// EndTurn ends a turn, and tells its shards.
func (c *Conn) EndTurn(rank uint64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.over {
		return
	}
	c.coord.EndTurn(rank)
	if c.turning.TryLock() {
		defer c.turning.Unlock()
		c.carryOut(c.Now())
		return
	}
	c.iterationDue = true
	c.wake()
}

// LastShard returns the shard that would vote last on the work of a commit, and so need no locks.
func (k *Call) LastShard(c *Conn) (wire.ShardID, bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.coord.LastShard(&k.Commit.Work)
}
