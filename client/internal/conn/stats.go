package conn

import (
	"github.com/anodekv/anode/txn/batch"
	"github.com/anodekv/anode/txn/coordinator"
)

// Stats counts what a connection has done.
type Stats struct {
	// Operations counts complete calls, and InFlight the others.
	Operations uint64
	InFlight   int
	// Conflicts and UnknownOutcomes count commits with these results.
	Conflicts, UnknownOutcomes uint64

	Coordinator coordinator.Stats
	Shared      batch.Stats
}

// Stats returns the counters of the connection.
func (c *Conn) Stats() Stats {
	c.mu.Lock()
	defer c.mu.Unlock()
	s := c.stats
	s.InFlight = c.incomplete()
	s.Coordinator = c.coord.Stats()
	s.Shared = c.coord.Shared()
	return s
}

// count counts a finished operation.
func (s *Stats) count(kind Kind, result coordinator.Result) {
	if result == coordinator.ResultMoved || kind == verdict { // it is retransmitted, or part of a read
		return
	}
	s.Operations++
	if kind != Commit {
		return
	}
	switch result {
	case coordinator.ResultConflict:
		s.Conflicts++
	case coordinator.ResultUnknown:
		s.UnknownOutcomes++
	}
}
