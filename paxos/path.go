package paxos

import (
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/paxos/times"
)

// SetPathBytes tells a leader the size of the largest datagram that reaches all followers whole, or
// 0 if that is no limit. Its batches then fit such a datagram, because the offload handles no other
// entries. A new leader begins without a limit.
func (c *Core) SetPathBytes(bytes int) { c.lead.pathBytes = bytes }

// batchBytes returns the size of a full batch.
func (c *Core) batchBytes() int {
	if c.lead.pathBytes == 0 {
		return c.cfg.Limits.BatchBytes
	}
	return min(c.cfg.Limits.BatchBytes, c.lead.pathBytes-wire.HeaderSize)
}

// stall measures for how long a leader has entries in flight, and chooses none.
type stall struct {
	chosen Op
	since  Time // 0 if nothing is in flight
}

func (s *stall) observe(now Time, chosen, last Op) {
	switch {
	case chosen == last:
		s.since = 0
	case chosen != s.chosen || s.since == 0:
		s.chosen, s.since = chosen, now
	}
}

// stalledSince returns [Presence.Stalled].
func (c *Core) stalledSince() Time {
	s := &c.lead.stall
	if !c.leads() || c.lead.silent || s.chosen != c.log.chosen || c.now.Sub(s.since) < times.StalledAfter+c.presence.strain.patience.extra {
		return 0
	}
	return s.since
}
