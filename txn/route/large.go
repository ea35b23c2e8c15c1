package route

import "github.com/anodekv/anode/paxos/wire"

// largeBytes is the size above which a copy of a request costs several times as much as usual.
const largeBytes = 4 << 10

// largeCopies limits the copies of large requests while a leader is silent. A leader with many of
// them often waits for its disk, and one copy finds a new leader as well as all do.
type largeCopies struct {
	last wire.Time // when the last one was sent, or 0
	// heard is what last was when the leader was last heard. Requests that were sent before and are
	// still overdue are probably lost.
	heard wire.Time
}

// allow reports whether an overdue request is sent again now.
func (c *largeCopies) allow(now wire.Time, r *Request, interval wire.Duration) bool {
	switch {
	case len(r.Body) <= largeBytes || r.sentAt < c.heard:
		return true
	case c.last != 0 && now.Sub(c.last) < interval:
		return false
	}
	c.last = now
	return true
}
