package overview

import (
	"cmp"
	"errors"
	"math"
	"net"
	"slices"
	"strconv"
	"time"

	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/shard/admin"
	"github.com/anodekv/anode/shard/status"
	"github.com/anodekv/anode/txn/metadata"
	"github.com/anodekv/anode/txn/topology"
)

// State says whether a shard serves.
type State string

const (
	// OK: it serves, and all of its replicas take part.
	OK State = "ok"
	// Degraded: it serves, and some of its replicas do not take part.
	Degraded State = "degraded"
	// Restoring: all of its replicas take part, and it serves only a restore.
	Restoring State = "restoring"
	// Down: it does not serve, or none of its nodes answers.
	Down State = "down"
	// Unknown: the nodes with its replicas answer, and cannot report them.
	Unknown State = "unknown"
)

// Cluster is the view of a cluster. Its JSON is the output of `anode status -o json`.
type Cluster struct {
	Cluster uint64 `json:"cluster"`
	// OK: every shard serves and takes writes, unless it is new, and every node answers and is
	// ready, unless it is drained and has no replicas. There may be warnings.
	OK       bool      `json:"ok"`
	Shards   []Shard   `json:"shards"`
	Nodes    []Node    `json:"nodes"`
	Problems []Problem `json:"problems"`
	Zones    []Zone    `json:"zones,omitempty"`
	// UsersDiffer: not all shards have the same user records.
	UsersDiffer bool `json:"users_differ,omitempty"`
	// SlotsAwaited counts the hash slots that have yet to move.
	SlotsAwaited int `json:"slots_awaited,omitempty"`
	// Handovers are the recent changes of leader that the load has caused.
	Handovers []Handover `json:"handovers,omitempty"`
	// Load is set only for `anode top`.
	Load *Load `json:"load,omitempty"`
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
	// Full: it refuses writes that add data.
	Full bool `json:"full,omitempty"`
	// Restoring: a restore has closed it to other clients.
	Restoring bool `json:"restoring,omitempty"`
	// Cause is why the shard does not serve, and Seconds is for how long.
	Cause   string   `json:"cause,omitempty"`
	Seconds float64  `json:"seconds,omitempty"`
	Traffic *Traffic `json:"traffic,omitempty"`
	Change  *Change  `json:"change,omitempty"`
	// Slots is nil while all shards have the slots of the bootstrap, and are to keep them.
	Slots *Slots `json:"slots,omitempty"`
	Move  *Move  `json:"move,omitempty"`

	// leading is what the leader reports, or nil. While a new leader takes over it is the latest
	// report of another member, and is not Serving.
	leading *status.Replica
}

// Serves reports whether the shard serves.
func (s *Shard) Serves() bool { return s.Whole() || s.State == Degraded }

// Whole reports whether the shard serves, and all of its replicas take part.
func (s *Shard) Whole() bool { return s.State == OK || s.State == Restoring }

// Report returns the latest report about a shard that serves, or else nil.
func (s *Shard) Report() *status.Replica { return s.leading }

// Members returns the nodes of the replicas.
func (s *Shard) Members() (names []string) {
	for _, r := range s.Replicas {
		names = append(names, r.Node)
	}
	return names
}

// Replica is a replica of a shard. Its status is ok, silent, or why it does not take part.
type Replica struct {
	Node   string `json:"node"`
	Status string `json:"status"`
}

// TakesPart reports whether the replica counts for a majority.
func (r Replica) TakesPart() bool { return r.Status == takesPart }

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
	// Address is that of the base port. It is empty if another node has got it.
	Address string `json:"address,omitempty"`
	Zone    string `json:"zone,omitempty"`
	// Drained: the plan gives the node no replicas.
	Drained bool `json:"drained,omitempty"`
	// Replicas counts the shards of which it is a member, and Leads those that it leads.
	Replicas int    `json:"replicas"`
	Leads    int    `json:"leads"`
	DiskFree *int64 `json:"disk_free_bytes,omitempty"`
	// Access is nil if the node has not reported it yet.
	Access *admin.AccessStatus `json:"access,omitempty"`

	// report has an empty Node if there is none.
	report client.NodeStatus
}

// Report returns what the node has reported. It has an empty Node if there is an error.
func (n *Node) Report() client.NodeStatus { return n.report }

// Statuses of replicas, besides those that nodes report.
const (
	takesPart = "ok"
	silent    = "silent"  // its node does not answer this program
	cutOff    = "cut off" // its node answers, but it and the leader do not hear each other
	badDisk   = "disk"    // its disk fails or is too slow, so that it acknowledges nothing
	starting  = "starting"
	unknown   = "unknown"
	// recovering is reported by nodes.
	recovering = "recovering"
)

// New judges the reports of the nodes.
func New(s *client.ClusterStatus) *Cluster {
	c := &Cluster{Cluster: s.Topology.Cluster}
	for i := range s.Nodes {
		c.Nodes = append(c.Nodes, newNode(s.Topology.Nodes[i], s.Nodes[i]))
	}
	for g, group := range s.Topology.Groups {
		if len(group.Members) > 0 { // or it is removed
			c.Shards = append(c.Shards, c.shard(topology.ID(g), group.Members))
		}
	}
	c.place(c.latest())
	c.Handovers = c.handovers()
	c.share(c.latest())
	c.OK = !slices.ContainsFunc(c.Shards, func(s Shard) bool { return (!s.Serves() || s.Full || s.Restoring) && !s.forms() })
	for i := range c.Nodes {
		n := &c.Nodes[i]
		c.OK = c.OK && (n.Ready || n.retired() && c.silent(n.Node))
	}
	c.Problems, c.Zones, c.UsersDiffer = c.problems(), c.zones(), c.usersLine() != ""
	return c
}

// Elects reports whether a shard elects a leader, which takes less time than the next reports.
func (c *Cluster) Elects() bool {
	return slices.ContainsFunc(c.Shards, func(s Shard) bool { return s.Cause == causes[admin.CauseElecting] }) ||
		slices.ContainsFunc(c.Problems, func(p Problem) bool { return p.Cause == admin.CauseElecting })
}

// staleAge is the age from which on a report says nothing about the present. A process that has
// stood still first answers with one from before its pause.
const staleAge = 2 * wire.Duration(admin.LookTime)

func newNode(at topology.Node, r client.NodeStatus) Node {
	if r.Node != nil && !r.Starting && r.Age > staleAge {
		r = client.NodeStatus{Err: client.ErrSilent}
	}
	r.Node = cmp.Or(r.Node, &status.Node{})
	n := Node{Node: at.Name, report: r}
	if at.Host != (metadata.Node{Name: at.Name, Displaced: true}).Node().Host {
		n.Address = net.JoinHostPort(at.Host, strconv.Itoa(int(at.Port)))
	}
	if r.Err != nil {
		n.Error = r.Err.Error()
		return n
	}
	n.Ready = !r.Starting && !slices.ContainsFunc(r.Problems, func(p status.Problem) bool {
		return p.Severity != string(admin.Warning)
	})
	n.Durability, n.Data, n.DataLimit = r.Durability, r.Data, r.DataLimit
	if !r.Starting {
		n.Access = accessOf(r.Node)
	}
	if r.Level != 0 && r.DiskFree >= 0 {
		n.DiskFree = &r.DiskFree
	}
	return n
}

// Node returns the node with that name, or nil.
func (c *Cluster) Node(name string) *Node {
	return find(c.Nodes, func(n Node) bool { return n.Node == name })
}

// find returns the first element that meets a condition, or nil.
func find[T any](all []T, meets func(T) bool) *T {
	if i := slices.IndexFunc(all, meets); i >= 0 {
		return &all[i]
	}
	return nil
}

// replica returns what a node reports about its replica of a shard, or nil.
func (n *Node) replica(g topology.ID) *status.Replica {
	return find(n.report.Replicas, func(r status.Replica) bool { return r.Shard == uint32(g) })
}

// newest returns the report about a shard with the latest view, or nil.
func (c *Cluster) newest(g topology.ID) (newest *status.Replica) {
	for i := range c.Nodes {
		r := c.Nodes[i].replica(g)
		if r != nil && (newest == nil || r.View > newest.View || r.View == newest.View && r.Serving) {
			newest = r
		}
	}
	return newest
}

// shard judges a shard. The reports are from other moments than the topology. Those of the latest
// view name the members, because they refer to them by number.
func (c *Cluster) shard(g topology.ID, members []string) Shard {
	s, newest := Shard{Shard: uint32(g), State: Unknown}, c.newest(g)
	if newest != nil && len(newest.Members) > 0 && !slices.ContainsFunc(newest.Members, func(name string) bool { return c.Node(name) == nil }) {
		members = newest.Members
	}
	led := "" // the leader, as its followers know it
	for _, name := range members {
		n := c.Node(name)
		r := n.replica(g)
		s.Replicas = append(s.Replicas, Replica{name, n.statusOf(g)})
		switch {
		case n.report.Starting && n.statusOf(g) == starting:
			s.State, s.Cause = Down, "starts"
			continue
		case r == nil:
			continue
		case len(r.Members) > 0 && !slices.Equal(r.Members, members): // it is from before a change
		case r.Serving && (s.leading == nil || r.View > s.leading.View):
			s.leading, s.Leader = r, name
		case r.Led && int(r.Leader) < len(members):
			led = members[r.Leader]
		}
		s.Keys, s.Bytes = max(s.Keys, r.Keys), max(s.Bytes, r.Bytes)
		s.State = Down
	}
	switch worst := c.worst(g, members); {
	case worst != nil && (closes(worst) || c.leaderIsClosed(&s)):
		s.State = Down
		s.explain(worst)
	case s.leading != nil:
		s.serves(c)
		s.Full = c.Node(s.Leader).has(s.Shard, admin.CauseFull)
	case worst == nil && c.takesOver(&s, newest):
		s.leading = &status.Replica{Keys: newest.Keys, Bytes: newest.Bytes, Level: newest.Level, Memory: newest.Memory, Change: newest.Change}
		if newest.Led {
			s.Leader = members[newest.Leader]
		}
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
	s.Change = c.change(&s, newest)
	c.awaitsTurn(&s)
	return s
}

// takesOver reports whether a shard lacks the report of a leader only because a new one takes over:
// its members change, or the leader's report is older than the view that it leads.
func (c *Cluster) takesOver(s *Shard, newest *status.Replica) bool {
	if newest == nil || !s.servesWithout(nil) {
		return false
	}
	if !newest.Led {
		return len(newest.Change.Wanted) > 0
	}
	if int(newest.Leader) >= len(s.Replicas) || !s.Replicas[newest.Leader].TakesPart() {
		return false
	}
	own := c.Node(s.Replicas[newest.Leader].Node).replica(topology.ID(s.Shard))
	return own == nil || own.View < newest.View || len(newest.Change.Wanted) > 0
}

// statusOf returns the status of a replica by what its own node reports.
func (n *Node) statusOf(g topology.ID) string {
	r, l := n.replica(g), n.learner(uint32(g))
	switch {
	case errors.Is(n.report.Err, client.ErrSilent):
		return silent
	case n.report.Err != nil:
		return unknown
	case r == nil && n.report.Starting:
		return starting
	case r == nil && l != nil && l.Ready: // it has become a member since its report
		return takesPart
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
// whose node is silent or says that it takes no part: its leader notices that later than this
// program. A new leader at first counts on all members, so a member whose own node reports no
// leader does not count either.
func (s *Shard) serves(c *Cluster) {
	s.State, s.Keys, s.Bytes = OK, s.leading.Keys, s.leading.Bytes
	s.Survives = max(0, wire.MaxFailures(len(s.Replicas))-len(s.leading.Missing))
	for i := range s.Replicas {
		r := &s.Replicas[i]
		missing := slices.IndexFunc(s.leading.Missing, func(m status.Member) bool {
			return int(m.Replica) == i
		})
		switch {
		case (missing < 0 && r.Status == takesPart || r.Status == recovering) && c.Node(r.Node).has(s.Shard, admin.CauseDisk, admin.CauseDiskSpace, admin.CauseUnsynced):
			r.Status = badDisk
		case missing < 0 && r.Status == takesPart && c.Node(r.Node).missesLeader(s.Shard):
			r.Status = cutOff
		case missing < 0:
		case s.leading.Missing[missing].Status != silent:
			r.Status = s.leading.Missing[missing].Status
		case r.Status == takesPart:
			r.Status = cutOff
		}
		if missing >= 0 {
			s.State = Degraded
			s.Seconds = max(s.Seconds, seconds(s.leading.Missing[missing].For))
		} else if r.Status != takesPart && r.Status != unknown {
			s.State, s.Survives = Degraded, max(0, s.Survives-1)
		}
	}
	s.Restoring = slices.ContainsFunc(s.Replicas, func(r Replica) bool { return c.Node(r.Node).has(s.Shard, admin.CauseRestoring) })
	if s.Restoring && s.State == OK {
		s.State = Restoring
	}
}

// missesLeader reports whether the replica of a shard on this node has no leader. A pause for a
// change of members does not count.
func (n *Node) missesLeader(g uint32) bool {
	r := n.replica(topology.ID(g))
	return r != nil && !r.Led && n.has(g, admin.CauseElecting, admin.CauseNoLeader, admin.CauseNoQuorum, admin.CauseBadLink)
}

// has reports whether the replica of a shard on this node has a problem with one of some causes.
func (n *Node) has(g uint32, causes ...admin.Cause) bool {
	return slices.ContainsFunc(n.report.Problems, func(p status.Problem) bool {
		return p.Shard == int64(g) && slices.Contains(causes, admin.Cause(p.Cause))
	})
}

// closes reports whether a problem keeps a shard from serving although it has a leader.
func closes(p *status.Problem) bool {
	return slices.Contains([]admin.Cause{admin.CauseNoCommit, admin.CauseReclaiming, admin.CauseRollingBack}, admin.Cause(p.Cause))
}

// leaderIsClosed reports whether the leader itself has a failure for which shards do not serve.
func (c *Cluster) leaderIsClosed(s *Shard) bool {
	return s.leading != nil && slices.ContainsFunc(c.Node(s.Leader).report.Problems, func(p status.Problem) bool {
		return p.Shard == int64(s.Shard) && p.Member == "" && p.Severity == string(admin.Failure) && causes[admin.Cause(p.Cause)] != ""
	})
}

// worst returns the worst problem of a shard that its members report.
func (c *Cluster) worst(g topology.ID, members []string) (worst *status.Problem) {
	rank := func(p *status.Problem) int {
		if closes(p) {
			return math.MaxInt
		}
		return slices.Index([]admin.Severity{admin.Warning, admin.Passing, admin.Failure},
			admin.Severity(p.Severity))
	}
	for _, name := range members {
		n := c.Node(name)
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
	admin.CauseBootstrap:   "waits for the first start of all nodes",
	admin.CauseRecovering:  "recovers",
	admin.CauseRollingBack: "waits for other shards after a loss of data",
	admin.CauseReclaiming:  "asks other shards for its slots after a loss of data",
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
