package conn

import (
	"time"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn/coordinator/times"
)

// shutdown is what the loop does after Close was called. It lets the transactions finish, and ends
// the sessions.
type shutdown struct {
	wait     time.Duration // for all that
	deadline time.Time     // 0 until the loop sees that Close was called
}

// step makes the next step of Close, and reports whether it was the last.
func (s *shutdown) step(now wire.Time, c *Conn) bool {
	if s.deadline.IsZero() {
		s.deadline = c.env.Now().Add(s.wait)
		s.cancelWatches(now, c)
	}
	if !c.env.Now().Before(s.deadline) {
		s.endSessions(c) // of the shards that have finished their part
		return true
	}
	return s.finished(c)
}

// finished reports whether a client that is being closed has nothing left to do. At the end it ends
// the sessions and waits a little for the answers. The shards would let the sessions expire
// otherwise.
func (s *shutdown) finished(c *Conn) bool {
	if c.incomplete() > 0 || c.queue.len() > 0 || c.coord.Unfinished() > 0 {
		return false
	}
	s.endSessions(c) // in each iteration, because one may have been opened for a cancelled call
	if limit := c.env.Now().Add(min(times.EndWait, s.wait)); limit.Before(s.deadline) {
		s.deadline = limit
	}
	return c.coord.Ending() == 0
}

func (*shutdown) endSessions(c *Conn) {
	now := c.Now()
	c.coord.End(now)
	c.flush(now)
}

// cancelWatches ends the rounds of all watches, so that Close does not wait for them.
func (*shutdown) cancelWatches(now wire.Time, c *Conn) {
	for _, k := range c.incompleteCalls() {
		if k.kind == Watch {
			c.cancel(now, k)
		}
	}
	c.flush(now)
}
