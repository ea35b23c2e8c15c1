package overview

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/anodekv/anode/shard/status"
)

// Change is a change of a shard's members that is under way.
type Change struct {
	// Wanted are the members of the plan.
	Wanted []string `json:"wanted"`
	// Waits is what the present step waits for, and Nodes are those that it waits for.
	Waits status.Wait `json:"waits"`
	Nodes []string    `json:"waits_for,omitempty"`
	// Seconds is the time since the change last made progress.
	Seconds float64 `json:"seconds,omitempty"`
	Copies  []Copy  `json:"copies,omitempty"`
}

// Copy is a new member that copies a shard.
type Copy struct {
	Node string `json:"node"`
	// Done is the part that it has, from 0 to 1. It is 1 when the copy is on its disk.
	Done float64 `json:"done"`
}

// change returns the change of a shard, or nil. newest is the latest report about it.
func (c *Cluster) change(s *Shard, newest *status.Replica) *Change {
	r := cmp.Or(s.leading, newest)
	if r == nil || len(r.Change.Wanted) == 0 {
		return nil
	}
	out := &Change{Wanted: r.Change.Wanted, Waits: cmp.Or(r.Change.Waits, status.WaitLeader), Nodes: r.Change.Nodes, Seconds: seconds(r.Change.For)}
	for i := range c.Nodes {
		l := c.Nodes[i].learner(s.Shard)
		if l == nil || !slices.Contains(out.Wanted, c.Nodes[i].Node) {
			continue
		}
		one := Copy{Node: c.Nodes[i].Node, Done: 1}
		if !l.Ready {
			one.Done = min(0.99, float64(l.Copied)/float64(cmp.Or(l.Total, max(s.Bytes, 1))))
		}
		out.Copies = append(out.Copies, one)
	}
	return out
}

// learner returns what a node reports about its learner of a shard, or nil.
func (n *Node) learner(g uint32) *status.Learner {
	return find(n.report.Learners, func(l status.Learner) bool { return l.Shard == g })
}

// Words says what the change waits for.
func (c *Change) Words() string {
	var copying []string
	for _, one := range c.Copies {
		if one.Done < 1 {
			copying = append(copying, fmt.Sprintf("%s (%.0f %%)", one.Node, 100*one.Done))
		}
	}
	nodes := List(Sorted(c.Nodes))
	switch {
	case c.Waits == "":
		return "the members change"
	case c.Waits == status.WaitLeader:
		return "waits for a leader"
	case c.Waits == status.WaitLevel:
		return "waits for a higher feature level"
	case c.Waits == status.WaitSwitch && nodes == "":
		return "the next members take over"
	case c.Waits == status.WaitSwitch:
		return "waits for " + nodes + " to take over"
	case c.Waits == status.WaitAnswer:
		return "waits for an answer of " + cmp.Or(nodes, "the next members")
	case len(copying) > 0:
		return "copies to " + List(copying)
	case c.Waits == status.WaitCopy:
		return "waits for a copy at " + cmp.Or(nodes, "the new members")
	}
	return "waits for " + string(c.Waits)
}

// awaitsTurn corrects what the leader of a shard waits for. A node starts its learners one after
// the other, and the leader cannot tell one that has not started from a node that is down.
func (c *Cluster) awaitsTurn(s *Shard) {
	if ch := s.Change; ch != nil && ch.Waits == status.WaitAnswer && len(ch.Nodes) > 0 && !slices.ContainsFunc(ch.Nodes, func(name string) bool {
		n := c.Node(name)
		return n == nil || n.Error != "" || len(n.report.Learners) == 0 || n.learner(s.Shard) != nil || slices.Contains(s.Members(), name)
	}) {
		ch.Waits = status.WaitCopy
	}
}

// Difference names the nodes that join and leave a list of members: +n4 -n1.
func Difference(members, wanted []string) string {
	var all []string
	for _, name := range Sorted(wanted) {
		if !slices.Contains(members, name) {
			all = append(all, "+"+name)
		}
	}
	for _, name := range Sorted(members) {
		if !slices.Contains(wanted, name) {
			all = append(all, "-"+name)
		}
	}
	return strings.Join(all, " ")
}

// Changes says what the changes of members wait for. Shards that wait for the same are one entry.
func (c *Cluster) Changes() (lines []string) {
	var texts []string
	shards := map[string][]uint32{}
	for i := range c.Shards {
		if s := &c.Shards[i]; s.Change != nil {
			text := s.Change.Words()
			if shards[text] == nil {
				texts = append(texts, text)
			}
			shards[text] = append(shards[text], s.Shard)
		}
	}
	for _, text := range texts {
		lines = append(lines, ShardList(shards[text])+": "+text)
	}
	return lines
}
