package health

import (
	"strings"
	"time"

	"github.com/anodekv/anode/shard/admin"
	"github.com/anodekv/anode/shard/status"
)

// changeStalls is how long a change of members may wait for a node or a feature level before that
// is a problem. A restart of a node takes less.
const changeStalls = 10 * time.Second

// changing reports whether the members of the shard change. Its leader then hands over, or stops
// serving for a moment, and that is no problem unless it lasts.
func (s *diagnosis) changing() bool { return len(s.Change.Wanted) > 0 }

// ofChange returns the problem that a change of members needs an operator. A copy may take long,
// and a shard without a leader has a problem of its own.
func (s *diagnosis) ofChange() admin.Problem {
	c := &s.Change
	if !s.changing() || !s.Role.Serving || time.Duration(c.For) < changeStalls {
		return admin.Problem{}
	}
	var p admin.Problem
	switch c.Waits {
	case status.WaitAnswer:
		p = s.problem(admin.CauseChangeWaits, admin.Warning, "the change of members waits for %s, because all of the next members must take part: start what is "+
			"down, or plan without it with `anode node drain`, or end the change with `anode rebalance --cancel`", strings.Join(c.Nodes, ", "))
	case status.WaitLevel:
		p = s.problem(admin.CauseChangeWaits, admin.Warning, "the change of members waits for a higher feature level: `anode rebalance --dry-run` says which node holds it back")
	default:
		return admin.Problem{}
	}
	p.Since, p.Resolved = s.now.Add(-time.Duration(c.For)).Round(time.Second), "the change of members no longer waits"
	return p
}
