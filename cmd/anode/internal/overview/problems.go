package overview

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/internal/printable"
	"github.com/anodekv/anode/shard/admin"
	"github.com/anodekv/anode/shard/status"
	"github.com/anodekv/anode/txn/topology"
)

// Problem is a problem that nodes report, or that a node does not answer.
type Problem struct {
	Severity admin.Severity `json:"severity"`
	Cause    admin.Cause    `json:"cause"`
	// Nodes are those that report it, and Shards the affected ones, if it does not concern whole
	// nodes.
	Nodes   []string `json:"nodes,omitempty"`
	Shards  []uint32 `json:"shards,omitempty"`
	Member  string   `json:"member,omitempty"`
	Seconds float64  `json:"seconds,omitempty"`
	Text    string   `json:"text"`
}

// problems returns the problems of all nodes, the worst first. What several nodes or shards have in
// common is one problem, for example that the disk of a node is full. That a node is silent is said
// once.
func (c *Cluster) problems() []Problem {
	all := c.silentNodes()
	for i := range c.Nodes {
		n := &c.Nodes[i]
		for _, p := range n.report.Problems {
			if c.silent(p.Member) &&
				(p.Cause == string(admin.CauseSilent) || p.Cause == string(admin.CauseWrongKey)) {
				continue // see silentNode
			}
			if p.Cause == string(admin.CauseSilent) && c.differs(p.Member, topology.ID(p.Shard)) {
				continue // it is silent on purpose, and says so
			}
			if p.Cause == string(admin.CauseNoQuorum) && c.allSilent(n, topology.ID(p.Shard)) {
				continue // the table says it, and why
			}
			cause := admin.Cause(p.Cause)
			at := slices.IndexFunc(all, func(o Problem) bool {
				return o.Text == p.Text || o.Cause == cause && o.Member == p.Member &&
					slices.Equal(o.Nodes, []string{n.Node}) && !slices.Contains(ofShards, cause)
			})
			if at < 0 {
				at = len(all)
				all = append(all, Problem{Severity: admin.Severity(p.Severity), Cause: cause,
					Member: p.Member, Text: p.Text})
			}
			one := &all[at]
			one.Seconds = max(one.Seconds, seconds(p.For))
			if !slices.Contains(one.Nodes, n.Node) {
				one.Nodes = append(one.Nodes, n.Node)
			}
			if id := uint32(p.Shard); p.Shard >= 0 && !slices.Contains(one.Shards, id) {
				one.Shards = append(one.Shards, id)
				slices.Sort(one.Shards)
			}
		}
	}
	all = append(all, c.backupProblems()...)
	order := []admin.Severity{admin.Failure, admin.Passing, admin.Warning}
	slices.SortStableFunc(all, func(a, b Problem) int {
		return slices.Index(order, a.Severity) - slices.Index(order, b.Severity)
	})
	return all
}

func (c *Cluster) silent(name string) bool {
	n := c.Node(name)
	return n != nil && errors.Is(n.report.Err, client.ErrSilent)
}

// differs reports whether a node says that its replica of a shard has other data than the others.
func (c *Cluster) differs(name string, g topology.ID) bool {
	n := c.Node(name)
	return n != nil && n.statusOf(g) == "differs"
}

// allSilent reports whether nobody answers from the nodes that a replica misses.
func (c *Cluster) allSilent(n *Node, g topology.ID) bool {
	r := n.replica(g)
	if r == nil {
		return false
	}
	members := r.Members
	if len(members) == 0 {
		members = c.Shard(uint32(g)).Members()
	}
	return !slices.ContainsFunc(r.Missing, func(m status.Member) bool {
		return int(m.Replica) >= len(members) || !c.silent(members[m.Replica])
	})
}

// silentNodes returns a problem for each node that does not answer, or answers something else than
// a report.
func (c *Cluster) silentNodes() []Problem {
	all := []Problem{}
	for _, n := range c.Nodes {
		if c.silent(n.Node) {
			all = append(all, c.silentNode(n.Node))
			continue
		}
		if n.Error == "" {
			continue
		}
		at := slices.IndexFunc(all, func(o Problem) bool { return o.Text == n.Error })
		if at < 0 {
			at = len(all)
			all = append(all, Problem{Severity: admin.Failure, Cause: admin.CauseOtherVersion,
				Text: n.Error})
		}
		all[at].Nodes = append(all[at].Nodes, n.Node)
	}
	return all
}

// silentNode returns the problem that a node does not answer. It lasts for the longest time that
// another node reports, because a node that was restarted knows less.
func (c *Cluster) silentNode(name string) Problem {
	p := Problem{Severity: admin.Failure, Cause: admin.CauseSilent, Member: name,
		Text: name + " does not answer: start it, or look at the network"}
	switch n := c.Node(name); {
	case n.retired():
		p.Severity, p.Text = admin.Warning, name+" is drained, and does not answer: if it is gone for good, run `anode node remove "+printable.Operands(name)+"`"
	case n.Address == "":
		p.Text = name + " does not answer, and another node has its address: start it elsewhere, or run `anode node remove " + printable.Operands(name) + "`"
	}
	var rejecting []string
	for _, n := range c.Nodes {
		for _, s := range n.report.Silences {
			if s.Member == name {
				p.Seconds = max(p.Seconds, seconds(s.For))
			}
		}
		if slices.ContainsFunc(n.report.Problems, func(o status.Problem) bool {
			return o.Member == name && o.Cause == string(admin.CauseWrongKey)
		}) {
			rejecting = append(rejecting, n.Node)
		}
	}
	if len(rejecting) > 0 {
		p.Cause = admin.CauseWrongKey
		p.Text = fmt.Sprintf("%s does not answer: its frames have a wrong MAC: "+
			"it runs with another key file than %s", name, List(rejecting))
	}
	return p
}

// ofShards are the causes that concern a shard, and not the node that reports them.
var ofShards = []admin.Cause{
	admin.CauseDataLoss, admin.CauseNoQuorum, admin.CauseNoLeader, admin.CauseElecting,
	admin.CauseForming, admin.CauseRollingBack, admin.CauseNoCommit, admin.CauseReclaiming, admin.CauseMoveWaits, admin.CauseRestoring,
}

// String returns the problem as a line of text.
func (p *Problem) String() string {
	text := p.Text
	if len(p.Shards) > 0 {
		text = ShardList(p.Shards) + ": " + text
	}
	if len(p.Nodes) > 0 && (p.Member == "" || strings.Contains(p.Text, "this node")) && !slices.Contains(ofShards, p.Cause) {
		text = strings.Join(p.Nodes, ",") + ": " + text
	}
	if p.Seconds > 0 {
		text += " (for " + Duration(p.Seconds) + ")"
	}
	return text
}

// Duration formats a time with one or two units.
func Duration(seconds float64) string {
	d := time.Duration(seconds * float64(time.Second))
	switch {
	case d < time.Minute:
		return fmt.Sprintf("%d s", int(d.Seconds()))
	case d < time.Hour:
		return fmt.Sprintf("%d min", int(d.Minutes()))
	case d < 48*time.Hour:
		return fmt.Sprintf("%d h %d min", int(d.Hours()), int(d.Minutes())%60)
	}
	return fmt.Sprintf("%d days", int(d.Hours())/24)
}

// Plural returns the word that fits a number.
func Plural(n int, one, more string) string {
	if n == 1 {
		return one
	}
	return more
}

// List joins names as in a sentence.
func List(names []string) string {
	if len(names) < 2 {
		return strings.Join(names, "")
	}
	last := len(names) - 1
	return strings.Join(names[:last], ", ") + " and " + names[last]
}

// ShardList names sorted shards: shards 0-3,5.
func ShardList(ids []uint32) string { return Plural(len(ids), "shard ", "shards ") + ranges(ids) }

// ranges formats sorted numbers: 0-3,5.
func ranges(numbers []uint32) string {
	var out []string
	for i := 0; i < len(numbers); {
		end := i + 1
		for end < len(numbers) && numbers[end] == numbers[end-1]+1 {
			end++
		}
		one := fmt.Sprint(numbers[i])
		if end > i+1 {
			one += fmt.Sprintf("-%d", numbers[end-1])
		}
		out = append(out, one)
		i = end
	}
	return strings.Join(out, ",")
}
