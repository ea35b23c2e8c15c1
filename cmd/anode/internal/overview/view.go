package overview

import (
	"cmp"
	"errors"
	"math"
	"slices"
	"time"

	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/paxos/wire"
	"github.com/anodekv/anode/shard"
	"github.com/anodekv/anode/shard/admin"
	"github.com/anodekv/anode/shard/status"
)

// State says whether a shard serves.
type State string

const (
	// OK: it serves, and all of its replicas take part.
	OK State = "ok"
	// Degraded: it serves, and some of its replicas do not take part.
	Degraded State = "degraded"
	// Down: it does not serve, or none of its nodes answers.
	Down State = "down"
	// Unknown: the nodes with its replicas answer, and cannot report them.
	Unknown State = "unknown"
)

// Cluster is the view of a cluster. Its JSON is the output of `anode status -o json`.
type Cluster struct {
	Cluster uint64 `json:"cluster"`
	// OK: every node answers and is ready, and every shard serves. There may be warnings.
	OK       bool      `json:"ok"`
	Shards   []Shard   `json:"shards"`
	Nodes    []Node    `json:"nodes"`
	Problems []Problem `json:"problems"`
}

// Shard is the state of one shard.
type Shard struct {
	Shard    uint32    `json:"shard"`
	State    State     `json:"state"`
	Leader   string    `json:"leader,omitempty"`
	Replicas []Replica `json:"replicas"`
	Keys     int64     `json:"keys"`
	Bytes    int64     `json:"bytes"`
	// Survives is how many more replicas may fail while the shard serves.
	Survives int `json:"survives"`
	// Cause is why the shard does not serve, and Seconds is for how long.
	Cause   string   `json:"cause,omitempty"`
	Seconds float64  `json:"seconds,omitempty"`
	Traffic *Traffic `json:"traffic,omitempty"`

	// leading is what the leader reports, or nil.
	leading *status.Replica
}

// Replica is a replica of a shard. Its status is ok, silent, or why it does not take part.
type Replica struct {
	Node   string `json:"node"`
	Status string `json:"status"`
}

// Node is the state of a node.
type Node struct {
	Node string `json:"node"`
	// Ready is what `anode health` answers.
	Ready bool `json:"ready"`
	// Error is why there is no report of the node.
	Error      string `json:"error,omitempty"`
	Durability string `json:"durability,omitempty"`
	Data       int64  `json:"data_bytes"`
	DataLimit  int64  `json:"data_limit_bytes"`

	// report has an empty Node if there is none.
	report client.NodeStatus
}

// Statuses of replicas, besides those that nodes report.
const (
	takesPart = "ok"
	silent    = "silent"  // its node does not answer this program
	cutOff    = "cut off" // its node answers, but not to the leader
	badDisk   = "disk"    // its disk fails or is too slow, so that it acknowledges nothing
	starting  = "starting"
	unknown   = "unknown"
)

// New judges the reports of the nodes.
func New(s *client.ClusterStatus) *Cluster {
	c := &Cluster{Cluster: s.Topology.Cluster, OK: true}
	for i := range s.Nodes {
		n := newNode(s.Topology.Nodes[i].Name, s.Nodes[i])
		c.OK = c.OK && n.Ready
		c.Nodes = append(c.Nodes, n)
	}
	for g := range s.Topology.Groups {
		one := c.shard(shard.ID(g), s.Topology.Groups[g].Members)
		c.OK = c.OK && (one.State == OK || one.State == Degraded)
		c.Shards = append(c.Shards, one)
	}
	c.Problems = c.problems()
	return c
}

func newNode(name string, r client.NodeStatus) Node {
	r.Node = cmp.Or(r.Node, &status.Node{})
	n := Node{Node: name, report: r}
	if r.Err != nil {
		n.Error = r.Err.Error()
		return n
	}
	n.Ready = !r.Starting && !slices.ContainsFunc(r.Problems, func(p status.Problem) bool {
		return p.Severity != string(admin.Warning)
	})
	n.Durability, n.Data, n.DataLimit = r.Durability, r.Data, r.DataLimit
	return n
}

func (c *Cluster) node(name string) *Node {
	return &c.Nodes[slices.IndexFunc(c.Nodes, func(n Node) bool { return n.Node == name })]
}

// replica returns what a node reports about its replica of a shard, or nil.
func (n *Node) replica(g shard.ID) *status.Replica {
	i := slices.IndexFunc(n.report.Replicas, func(r status.Replica) bool {
		return r.Shard == uint32(g)
	})
	if i < 0 {
		return nil
	}
	return &n.report.Replicas[i]
}

func (c *Cluster) shard(g shard.ID, members []string) Shard {
	s := Shard{Shard: uint32(g), State: Unknown}
	led := "" // the leader, as its followers know it
	for _, name := range members {
		n := c.node(name)
		r := n.replica(g)
		s.Replicas = append(s.Replicas, Replica{name, n.statusOf(r)})
		switch {
		case n.report.Starting:
			s.State, s.Cause = Down, "starts"
			continue
		case r == nil:
			continue
		case r.Serving && (s.leading == nil || r.View > s.leading.View):
			s.leading, s.Leader = r, name
		case r.Led && int(r.Leader) < len(members):
			led = members[r.Leader]
		}
		s.Keys, s.Bytes = max(s.Keys, r.Keys), max(s.Bytes, r.Bytes)
		s.State = Down
	}
	switch worst := c.worst(g, members); {
	case worst != nil && worst.Cause == string(admin.CauseNoCommit):
		s.State = Down
		s.explain(worst)
	case s.leading != nil:
		s.serves(c)
	case s.State == Unknown &&
		slices.ContainsFunc(s.Replicas, func(r Replica) bool { return r.Status != silent }):
		s.Cause = "its nodes do not report it"
	case s.State == Unknown:
		s.State, s.Cause = Down, "no node with this shard answers"
	case led != "" && c.silent(led):
		s.Cause = "its leader " + led + " does not answer"
	case led != "": // the reports of the nodes are from different moments
		s.Cause = causes[admin.CauseElecting]
		s.explain(worst)
	default:
		s.explain(worst)
	}
	return s
}

// statusOf returns the status of a replica by what its own node reports.
func (n *Node) statusOf(r *status.Replica) string {
	switch {
	case errors.Is(n.report.Err, client.ErrSilent):
		return silent
	case n.report.Err != nil:
		return unknown
	case n.report.Starting:
		return starting
	case r == nil:
		return unknown
	// The state of the shard says that it has no leader.
	case r.Status == "normal", r.Status == "changing":
		return takesPart
	}
	return r.Status
}

// serves judges a shard that has a leader, by what the leader knows of the others. A replica whose
// disk does not keep up takes part, but does not help if another one fails. The same goes for one
// whose node is silent: its leader notices that later than this program.
func (s *Shard) serves(c *Cluster) {
	s.State, s.Keys, s.Bytes = OK, s.leading.Keys, s.leading.Bytes
	s.Survives = wire.MaxFailures(len(s.Replicas)) - len(s.leading.Missing)
	for i := range s.Replicas {
		r := &s.Replicas[i]
		missing := slices.IndexFunc(s.leading.Missing, func(m status.Member) bool {
			return int(m.Replica) == i
		})
		switch {
		case missing < 0 && r.Status == takesPart && c.node(r.Node).diskFails(s.Shard):
			r.Status = badDisk
			fallthrough
		case missing < 0 && r.Status == silent:
			s.State, s.Survives = Degraded, max(0, s.Survives-1)
		case missing < 0:
		case s.leading.Missing[missing].Status != silent:
			r.Status = s.leading.Missing[missing].Status
		case r.Status == takesPart:
			r.Status = cutOff
		}
		if missing >= 0 {
			s.State = Degraded
			s.Seconds = max(s.Seconds, seconds(s.leading.Missing[missing].For))
		}
	}
}

// diskFails reports whether the replica of a shard on this node waits for its disk.
func (n *Node) diskFails(g uint32) bool {
	return slices.ContainsFunc(n.report.Problems, func(p status.Problem) bool {
		return p.Shard == int64(g) &&
			(p.Cause == string(admin.CauseDisk) || p.Cause == string(admin.CauseUnsynced))
	})
}

// worst returns the worst problem of a shard that its members report.
func (c *Cluster) worst(g shard.ID, members []string) (worst *status.Problem) {
	rank := func(p *status.Problem) int {
		if p.Cause == string(admin.CauseNoCommit) { // it alone says that a shard with a leader is down
			return math.MaxInt
		}
		return slices.Index([]admin.Severity{admin.Warning, admin.Passing, admin.Failure},
			admin.Severity(p.Severity))
	}
	for _, name := range members {
		n := c.node(name)
		for i := range n.report.Problems {
			p := &n.report.Problems[i]
			if p.Severity == string(admin.Warning) || p.Shard != int64(g) && p.Shard >= 0 {
				continue
			}
			if worst == nil || cmp.Or(cmp.Compare(rank(p), rank(worst)), cmp.Compare(p.Shard, worst.Shard)) > 0 {
				worst = p
			}
		}
	}
	return worst
}

// causes are the words for the reasons for which a shard does not serve.
var causes = map[admin.Cause]string{
	admin.CauseDataLoss: "DATA LOSS", admin.CauseNoQuorum: "NO QUORUM",
	admin.CauseNoLeader: "NO LEADER", admin.CauseElecting: "elects a leader",
	admin.CauseNoCommit:    "CANNOT COMMIT",
	admin.CauseForming:     "forms when all of its nodes run",
	admin.CauseFounding:    "waits for the first start of all nodes",
	admin.CauseRecovering:  "recovers",
	admin.CauseRollingBack: "waits for other shards after a loss of data",
}

// explain says why a shard does not serve. p is its worst problem, or nil.
func (s *Shard) explain(p *status.Problem) {
	s.Cause = cmp.Or(s.Cause, causes[admin.CauseNoLeader])
	if p != nil {
		s.Cause, s.Seconds = cmp.Or(causes[admin.Cause(p.Cause)], p.Cause), seconds(p.For)
	}
}

func seconds(d wire.Duration) float64 {
	return time.Duration(d).Round(100 * time.Millisecond).Seconds()
}
