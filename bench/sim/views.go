package sim

import (
	"slices"

	"github.com/anodekv/anode/paxos"
	"github.com/anodekv/anode/shard/replica"
)

// Situations of view changes.
const (
	viewSkipped      = "leader after a view that never served"
	viewPrepared     = "new leader with prepared transactions"
	viewDeposed      = "turn of a deposed leader"
	viewSilent       = "leader without contact"
	viewVoteFound    = "vote after a fence that found entries which only the kernel had"
	recoveryTogether = "two recoveries in one group"
	imagePrepared    = "snapshot with prepared transactions"
)

// countNewLeader counts the situations of a new leader, in its first iteration in which it serves.
func (c *cluster) countNewLeader(s *hosted, now *replica.State) {
	if now.LastNormal > c.views[s.shard]+1 {
		c.situations[viewSkipped]++
	}
	if len(s.engine.Participant().Prepared()) > 0 && now.LastNormal > now.Epoch.First() {
		c.situations[viewPrepared]++
	}
}

// countViews counts the situations of views that an iteration shows.
func (c *cluster) countViews(s *hosted, now *replica.State) {
	was := &s.seen
	switch {
	case now.Role.Serving && c.views[s.shard] > now.LastNormal:
		c.situations[viewDeposed]++
	case was.Role.Serving && !now.Role.Leads && now.Status == paxos.Normal && now.Promised == was.LastNormal:
		c.situations[viewSilent]++
	case now.Status == paxos.Recovering && was.Status != paxos.Recovering && c.recovering(s):
		c.situations[recoveryTogether]++
	}
	if s.offload != nil {
		if s.offload.found && was.Status == paxos.Normal && now.Status == paxos.Changing {
			c.situations[viewVoteFound]++
		}
		s.offload.found = false
	}
}

// recovering reports whether another replica of the shard is recovering.
func (c *cluster) recovering(s *hosted) bool {
	return slices.ContainsFunc(running(c.shards[s.shard]), func(other *hosted) bool {
		return other != s && other.seen.Status == paxos.Recovering
	})
}
