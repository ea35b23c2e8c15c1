package server

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/anodekv/anode/internal/directory"
	"github.com/anodekv/anode/paxos"
	"github.com/anodekv/anode/paxos/wire"
	"github.com/anodekv/anode/shard"
	"github.com/anodekv/anode/shard/admin"
	"github.com/anodekv/anode/shard/internal/health"
	"github.com/anodekv/anode/shard/status"
)

// waits translates what a change of members waits for.
var waits = map[paxos.Wait]status.Wait{
	paxos.WaitsForLeader: status.WaitLeader, paxos.WaitsForLevel: status.WaitLevel, paxos.WaitsForAnswer: status.WaitAnswer,
	paxos.WaitsForCopy: status.WaitCopy, paxos.WaitsForPlan: status.WaitSwitch, paxos.WaitsForDisks: status.WaitSwitch,
	paxos.WaitsForEntry: status.WaitSwitch, paxos.WaitsForOperator: status.WaitSwitch,
}

// askMembers asks all replicas for their state, and sorts out the learners. It leaves out those
// that only wait until the shard can do without them, because they would report it as leaderless.
func (n *Node) askMembers(ctx context.Context) (members []health.Replica, learners []status.Learner, problems []admin.Problem) {
	all := n.askAll(ctx)
	for i := range all {
		r, c := &all[i].Replica, &all[i].change
		switch {
		case c.Waits == paxos.WaitsForRelease, n.members(r.Group) == nil:
		case c.Learner, r.Status == paxos.Learning, r.Replica >= shard.MaxReplicas:
			learners = append(learners, status.Learner{Shard: uint32(r.Group), Copied: c.Copied, Total: c.Total, Ready: c.Ready})
			if err := n.learnerFailure(r); err != nil {
				problems = append(problems, admin.Problem{Cause: admin.CauseStuck, Severity: admin.Warning, Shard: new(r.Group), Resolved: "the copy goes on",
					Text: fmt.Sprintf("the node's copy of the shard stands still, and the change of members waits for it: %v", err)})
			}
		default:
			r.Change, r.Unused = n.describeStep(r, c), n.view().directory.Unused(wire.GroupID(r.Group))
			members = append(members, *r)
		}
	}
	return members, learners, problems
}

// learnerFailure returns what keeps a learner from getting ready, or nil.
func (n *Node) learnerFailure(r *health.Replica) error {
	switch s := n.hosted.find(r.Group); {
	case s == nil || errors.Is(r.Err, health.ErrNotStarted):
		return nil
	case r.Err != nil:
		return r.Err
	case r.Journal.LastFailure != "" && time.Duration(r.Journal.Unsynced) > time.Second:
		return errors.New(r.Journal.LastFailure)
	default:
		return n.checkpointFailure(s)
	}
}

// describeStep returns the change of a member's shard. It lasts until the wanted members are
// published.
func (n *Node) describeStep(r *health.Replica, c *paxos.Change) status.Change {
	d, id := &n.view().directory, wire.GroupID(r.Group)
	if c.Waits == paxos.WaitsForNothing && directory.SameMembers(d.Shard(id).Members, d.Wanted(id)) {
		return status.Change{}
	}
	out := status.Change{Wanted: d.Wanted(id), Waits: waits[c.Waits], Nodes: c.Nodes, For: r.Change.For}
	if out.Waits != status.WaitAnswer {
		return out
	}
	// A new member that runs and has no replica yet copies another shard first, unless it reports a
	// problem of its own.
	silent := n.silentNodes()
	if !slices.ContainsFunc(c.Nodes, func(name string) bool { return slices.Contains(r.Members, name) || slices.Contains(silent, name) }) {
		out.Waits = status.WaitCopy
	}
	return out
}

// silentNodes returns the other nodes whose base ports have not answered for a while.
func (n *Node) silentNodes() (names []string) {
	for _, p := range n.discovery.Load().describePeers() {
		if time.Since(p.Heard) > answerValidity {
			names = append(names, p.Name)
		}
	}
	return names
}

// changeClock measures for how long a change of members has waited for the same thing. Only the
// replica's goroutine uses it.
type changeClock struct {
	waits paxos.Wait
	nodes []string
	began time.Time
}

// since takes the present state of the change.
func (c *changeClock) since(now time.Time, change *paxos.Change) time.Duration {
	if c.began.IsZero() || c.waits != change.Waits || !slices.Equal(c.nodes, change.Nodes) {
		*c = changeClock{change.Waits, change.Nodes, now}
	}
	return now.Sub(c.began)
}
