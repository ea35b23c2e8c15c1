package health

import (
	"fmt"
	"strings"
	"time"

	"github.com/anodekv/anode/paxos"
	"github.com/anodekv/anode/shard/admin"
	"github.com/anodekv/anode/shard/status"
)

// changeStalls is how long a change of members may wait for a node or a feature level before that
// is a problem. A restart of a node takes less.
const changeStalls = 10 * time.Second

// changing reports whether the members of the shard change. Its leader then transfers leadership,
// or stops serving for a moment, and that is no problem unless it lasts.
func (s *diagnosis) changing() bool { return len(s.Change.Wanted) > 0 }

// OfLearner returns the problem that a new member hears none of the present ones, or that its copy
// has stalled, although its node has the plan. port is that of its replica.
func OfLearner(r *Replica, c *paxos.Change, stalled bool, port uint16) (p admin.Problem, found bool) {
	p = admin.Problem{Cause: admin.CauseChangeWaits, Severity: admin.Warning, Shard: new(r.Group), Resolved: "the copy goes on"}
	switch waited := time.Duration(r.Change.For); {
	case c.Ready:
	case c.Waits == paxos.WaitsForLeader && waited >= changeStalls:
		p.Text = fmt.Sprintf("this node is to copy the shard, and no member answers: if they run, open port %d of this node for UDP and TCP, "+
			"and the shard's ports at the members", port)
	case stalled:
		p.Text = fmt.Sprintf("this node's copy of the shard stands still at %d MB: look at its disk, and probe the network from the members to port %d with `anode doctor`", c.Copied/1e6, port)
	}
	return p, p.Text != ""
}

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
		p = s.problem(admin.CauseChangeWaits, admin.Warning, "the change of members waits for a higher feature level: upgrade and start all nodes, and remove feature-level from their config files")
	case status.WaitSwitch:
		p = s.problem(admin.CauseChangeWaits, admin.Warning, "the change of members does not take its next step: look at the disks of the members, or plan again with `anode rebalance`")
	default:
		return admin.Problem{}
	}
	p.Since, p.Resolved = s.now.Add(-time.Duration(c.For)).Round(time.Second), "the change of members no longer waits"
	return p
}
