package conn

import (
	"sync/atomic"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/coordinator/times"
)

// ShardClock knows the time by the clocks of the shards. Their leaders send it with every answer.
type ShardClock struct {
	recordedAt atomic.Int64 // by the loop's clock; 0 is never
	ahead      atomic.Int64 // nanoseconds by which the shards are ahead of the loop's clock
}

// record records the time that came with an answer.
func (c *ShardClock) record(now wire.Time, wall int64) {
	last, off := wire.Time(c.recordedAt.Load()), wall-int64(now)-c.ahead.Load()
	if last == 0 || now.Sub(last) >= times.ClockInterval || max(off, -off) > times.ClockStep {
		c.ahead.Store(wall - int64(now))
		c.recordedAt.Store(int64(now))
	}
}

// At converts a time of the loop's clock. It returns false if no answer contained the time, or only
// answers that are older than validity.
func (c *ShardClock) At(now wire.Time, validity wire.Duration) (t txn.Timestamp, ok bool) {
	last := wire.Time(c.recordedAt.Load())
	return txn.Timestamp(int64(now) + c.ahead.Load()), last != 0 && now.Sub(last) < validity
}

// Now returns the time by the loop's clock, which begins at 0.
func (c *Conn) Now() wire.Time { return wire.Time(c.env.Since(c.epoch)) }

// Clock returns the clock of the shard that has answered last.
func (c *Conn) Clock() *ShardClock { return &c.clock }
