package membership

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/cmd/anode/internal/overview"
	"github.com/anodekv/anode/internal/feature"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/shard/status"
	"github.com/anodekv/anode/txn/metadata"
	"github.com/anodekv/anode/txn/topology"
)

// world is a cluster whose nodes are named by letters. The first member of a shard that runs leads
// it. Each shard has 100 MB of data.
type world struct {
	metadata.Metadata
	silent string
	// edit changes the reports of nodes.
	edit map[string]func(*client.NodeStatus)
}

func newWorld(nodes string, shards ...string) *world {
	top := topology.Topology{Cluster: 1, Map: topology.NewMap(uint32(len(shards)))}
	for _, name := range strings.Split(nodes, "") {
		top.Nodes = append(top.Nodes, topology.Node{Name: name, Host: name, Port: 7000})
	}
	for _, members := range shards {
		top.Groups = append(top.Groups, topology.Shard{Members: strings.Split(members, "")})
	}
	return &world{Metadata: metadata.New(&top), edit: map[string]func(*client.NodeStatus){}}
}

// oldLevel puts the shards of a node below the level at which leaders gather.
func oldLevel(n *client.NodeStatus) {
	for i := range n.Replicas {
		n.Replicas[i].Level = uint32(feature.Shared - 1)
	}
}

func (w *world) down(nodes string) *world { w.silent = nodes; return w }

func (w *world) reports(nodes string, edit func(*client.NodeStatus)) *world {
	for _, name := range strings.Split(nodes, "") {
		w.edit[name] = edit
	}
	return w
}

// zones gives each node the zone at its place in a text.
func (w *world) zones(text string) *world {
	for i := range text {
		w.Nodes[i].Zone = text[i : i+1]
	}
	return w
}

// after publishes the plan for a request.
func (w *world) after(q Request) *world {
	p, err := Propose(w.state(), q)
	if err != nil {
		panic(err)
	}
	w.Plan = p.Plan
	w.Plan.Counter++
	return w
}

// step lets a shard take its next step.
func (w *world) step(g wire.ShardID) *world {
	w.Shards[g].Members = metadata.Step(w.Shards[g].Members, w.Wanted(g), strings.Split(w.silent, ""))
	return w
}

func (w *world) state() State {
	s := client.ClusterStatus{Topology: w.Topology()}
	for _, n := range s.Topology.Nodes {
		r := client.NodeStatus{Err: client.ErrSilent}
		if !strings.Contains(w.silent, n.Name) {
			r = client.NodeStatus{Node: w.report(n.Name)}
		}
		if edit := w.edit[n.Name]; edit != nil && r.Err == nil {
			edit(&r)
		}
		s.Nodes = append(s.Nodes, r)
	}
	return State{Metadata: &w.Metadata, Cluster: overview.New(&s)}
}

func (w *world) report(name string) *status.Node {
	n := &status.Node{Name: name, Durability: "async", Level: uint32(feature.Newest), AllowedLevel: uint32(feature.Newest), MemoryLimit: 8 << 30, DiskFree: 1 << 40,
		Plan: w.Plan.Counter, Drained: w.Plan.Drained, RingFree: -1, Shares: w.shares()}
	for entry := range w.Live() {
		if !slices.Contains(entry.Members, name) {
			continue
		}
		up := except(entry.Members, strings.Split(w.silent, ""))
		r := status.Replica{Shard: uint32(entry.ID), Status: "normal", Level: n.Level, Members: entry.Members, Bytes: 100e6, Memory: 150e6}
		if len(up) >= wire.Majority(len(entry.Members)) {
			r.Led, r.Serving, r.Leader = true, up[0] == name, uint8(slices.Index(entry.Members, up[0]))
		}
		if wanted := w.Wanted(entry.ID); !metadata.SameMembers(entry.Members, wanted) {
			r.Change = status.Change{Wanted: wanted, Waits: status.WaitCopy, Nodes: except(wanted, entry.Members)}
		}
		n.Replicas, n.Data = append(n.Replicas, r), n.Data+r.Memory
	}
	return n
}

func request(action Action, nodes string) Request {
	return Request{Action: action, Nodes: strings.Fields(nodes)}
}

func replicas(n int) Request { return Request{Action: Rebalance, Replicas: n} }

// manyShards returns a world whose metadata fits into a frame with three replicas, but not with
// five.
func manyShards() *world {
	w := newWorld("abcde", slices.Repeat([]string{"abc"}, 8)...)
	for f := (metadata.File{Metadata: w.Metadata}); len(f.Encode()) < wire.MaxBody-2*metadata.NewsBytes-100; {
		w.Nodes[0].Host += strings.Repeat("h", 20)
	}
	return w
}

type answerCase struct {
	world   *world
	request Request
	// want is a part of the answer, with single spaces between words.
	want string
}

func refusals() map[string]answerCase {
	return map[string]answerCase{
		"an unknown name": {newWorld("abcd", "abc"), request(Drain, "x"), `the cluster has no node "x": its nodes are a, b, c and d`},
		"too few nodes": {newWorld("abc", "abc"), request(Remove, "a"),
			"3 replicas need 3 nodes, and the plan would have 2: b and c Hint: add a node with 'anode serve --join'"},
		"the spare node is down":       {newWorld("abcd", "abc").down("d"), request(Drain, "a"), "--join', or start d"},
		"the spare node is drained":    {newWorld("abcd", "abc").after(request(Drain, "d")), request(Drain, "a"), "or run `anode node undrain d`"},
		"fewer replicas would do":      {newWorld("abcde", "abcde"), request(Drain, "a"), "`anode node drain --replicas 3 a`"},
		"fewer replicas keep the dead": {newWorld("abcde", "abcde", "abcde").down("e"), replicas(3), "`anode node drain --replicas 3 e`"},
		"a weaker durability": {newWorld("abcd", "abc").reports("abc", func(r *client.NodeStatus) { r.Durability = "sync" }), request(Drain, "a"),
			"d has durability async, and the members of shard 0 have sync"},
		"the directory outgrows its frame": {manyShards(), replicas(5), "more than the"},
		"the only replica":                 {newWorld("abcd", "a"), request(Drain, "a"), "shard 0 has its only replica on a"},
		"the way out for the only replica": {newWorld("abcd", "a"), request(Drain, "a"), "run `anode node drain --replicas 3 a`"},
		"back to one":                      {newWorld("abc", "abc"), replicas(1), "a shard cannot go back to one replica"},
		"a dead member would stay": {newWorld("abcde", "abc").down("c"), request(Drain, "b"),
			"c does not take part in shard 0, and would be among the next members; the change could cost the quorum " +
				"Hint: start c, or move the replicas away with `anode node drain b c`"},
		"a member recovers": {newWorld("abcd", "abc").reports("c", func(r *client.NodeStatus) { r.Replicas[0].Status = "recovering" }),
			request(Drain, "b"), "Hint: wait until 'anode status' shows that all replicas take part"},
		"no quorum": {newWorld("abcde", "abc").down("bc"), request(Remove, "b c"), "shard 0 does not serve, and only a majority"},
		"no memory": {newWorld("abcd", "abc", "abc").reports("d", func(r *client.NodeStatus) { r.MemoryLimit = 450 << 20 }), request(Drain, "a"),
			"d has too little memory for shards 0-1: its data would take 300 MB, and there is room for"},
		"no disk": {newWorld("abcd", "abc").reports("d", func(r *client.NodeStatus) { r.DiskFree = 200e6 }), request(Drain, "a"),
			"d has too little disk for shard 0: checkpoints and journals would take 367 MB, and 200 MB are free"},
		"a node that reports nothing": {newWorld("abcd", "abc").reports("d", func(r *client.NodeStatus) { *r = client.NodeStatus{Err: errors.New("sends a damaged report")} }),
			replicas(0), "node d sends a damaged report"},
		"a node starts": {newWorld("abcd", "abc").reports("d", func(r *client.NodeStatus) { r.Starting = true }), request(Drain, "a"), "d still starts"},
	}
}

// wrong returns what is wrong with the answer to a request.
func (c answerCase) wrong(refused bool) string {
	p, err := Propose(c.world.state(), c.request)
	got := fmt.Sprint(err)
	if err == nil {
		got = strings.Join(append(p.Lines(), p.Outcome(c.request)), " | ")
	}
	if got = strings.Join(strings.Fields(got), " "); (err != nil) != refused || !strings.Contains(got, c.want) {
		return fmt.Sprintf("\n got %s\nwant %s", got, c.want)
	}
	return ""
}

func TestRefusals(t *testing.T) {
	for name, c := range refusals() {
		if why := c.wrong(true); why != "" {
			t.Errorf("%s:%s", name, why)
		}
	}
	c := refusals()["a node starts"]
	if _, err := Propose(c.world.state(), c.request); !errors.As(err, new(Passing)) {
		t.Errorf("the command would not wait for the node: %v", err)
	}
}

func TestProposals(t *testing.T) {
	removed := newWorld("abcd", "abc")
	removed.AddNode(removed.Nodes[3].Removal())
	displaced := newWorld("abcd", "abc").down("c")
	displaced.Nodes[2].Displaced = true
	for name, c := range map[string]answerCase{
		"a drain": {newWorld("abcd", "abc", "bcd"), request(Drain, "a a"), "SHARD MEMBERS CHANGE SIZE | 0 a b c +d -a 100 MB | | NODE ZONE REPLICAS | a - 1 -> 0 | " +
			"b - 2 | c - 2 | d - 1 -> 2 | | plan: change the members of 1 shard, copy 1 replica (100 MB), give a no replicas | a has no replicas"},
		"a dead node leaves":              {newWorld("abcd", "abc").down("c"), request(Remove, "c"), "+d -c"},
		"another node has its address":    {displaced, request(Remove, "c"), "remove c from the cluster"},
		"a dead and a running node leave": {newWorld("abcde", "abc").down("c"), request(Drain, "b c"), "+d +e -b -c"},
		"no disk is needed": {newWorld("abcd", "abc").reports("abcd", func(r *client.NodeStatus) { r.DiskFree, r.Durability = 0, "memory" }),
			request(Drain, "a"), "+d -a"},
		"one of five replicas is dead": {newWorld("abcde", "abcde").down("e"), Request{Action: Remove, Nodes: []string{"e"}, Replicas: 3}, "remove e from the cluster"},
		"one grows to five":            {newWorld("abcde", "a"), replicas(5), "copy 4 replicas (400 MB)"},
		"single replicas stay":         {newWorld("abc", "a"), replicas(0), "add --replicas 3 | no replica has to move"},
		"fewer replicas":               {newWorld("abcde", "abcde"), replicas(3), "note: shard 0 will survive only 1 failure"},
		"three zones":                  {newWorld("abcd", "abc").zones("xxyz"), replicas(0), "+d -"},
		"two zones":                    {newWorld("abc", "abc").zones("xxy"), replicas(0), "note: the loss of zone x would stop shard 0"},
		"one node leads all":           {newWorld("abc", "abc", "abc", "abc"), replicas(0), "no replica has to move"},
		"a group has three leaders":    {newWorld("abc", "abc", "bca", "cab"), replicas(0), "plan: place the leaders anew"},
		"an old level spreads":         {newWorld("abc", "abc", "abc", "abc").reports("abc", oldLevel), replicas(0), "plan: place the leaders anew"},
		"an old level is even":         {newWorld("abc", "abc", "bca", "cab").reports("abc", oldLevel), replicas(0), "no replica has to move"},
		"one node leads two groups":    {newWorld("abcd", "abc", "abd", "cad", "dbc"), replicas(0), "plan: place the leaders anew"},
		"a drained node is left":       {newWorld("abcd", "abc", "acb").after(request(Drain, "d")), replicas(0), "note: d is drained, and gets no replicas | no replica has to move"},
		"a repeated command":           {newWorld("abcde", "a", "a").after(replicas(5)).step(0), replicas(5), "under way: change the members of 2 shards, copy 6 replicas"},
		"a removal is repeated":        {removed, request(Remove, "d"), "d is removed"},
		"a cancel":                     {newWorld("abcd", "abc").after(request(Drain, "a")).down("bc"), request(Cancel, ""), "| the change is cancelled"},
		"nothing to cancel":            {newWorld("abcd", "abc").after(request(Drain, "a")).step(0), request(Cancel, ""), "no change is under way"},
		"an undrain":                   {newWorld("abcd", "abc").after(request(Drain, "d")), request(Undrain, "d"), "plan: let later plans give replicas to d"},
	} {
		if why := c.wrong(false); why != "" {
			t.Errorf("%s:%s", name, why)
		}
		p, _ := Propose(c.world.state(), c.request)
		if b, err := json.Marshal(p); err != nil || strings.Contains(string(b), "null") {
			t.Errorf("%s: %s, %v", name, b, err)
		}
	}
}

func TestNoStepGivesAZoneAMajority(t *testing.T) {
	for _, zones := range []string{"xyzxy", "xyzyx"} {
		w := newWorld("abcde", "abc", "bca", "cba").zones(zones).after(request(Drain, "a b"))
		for _, entry := range w.Shards {
			for _, step := range metadata.Steps(entry.Members, w.Wanted(entry.ID), nil) {
				seen := map[byte]bool{}
				for _, name := range step {
					seen[zones[name[0]-'a']] = true
				}
				if len(seen) != 3 {
					t.Errorf("zones %s: %v goes by way of %v", zones, entry.Members, step)
				}
			}
		}
	}
}

// Two removals at the same time can leave a removed node in the plan.
func TestARemovedNodeIsNoLongerDrained(t *testing.T) {
	w := newWorld("abcd", "abc").after(request(Drain, "d"))
	w.AddNode(w.Nodes[3].Removal())
	if p, err := Propose(w.state(), request(Remove, "d")); err != nil || !p.New || len(p.Plan.Drained) > 0 {
		t.Errorf("%+v, %v", p, err)
	}
}

// cancelled returns what is wrong after a cancel, if a step was decided before it.
func cancelled() string {
	w := newWorld("abcde", "abc").after(request(Drain, "a e"))
	decided := metadata.Step(w.Shards[0].Members, w.Wanted(0), nil)
	w.after(request(Cancel, "")).Shards[0].Members = decided
	if !slices.Equal(w.Wanted(0), decided) || !slices.Equal(w.Plan.Drained, []string{"e"}) {
		return fmt.Sprintf("the shard has %v, and the plan is %+v", decided, w.Plan)
	}
	return ""
}

func TestACancelTakesNoStepBack(t *testing.T) {
	if why := cancelled(); why != "" {
		t.Error(why)
	}
}

func TestALaterPlanReplacesAnEarlierOne(t *testing.T) {
	for name, c := range map[string]struct {
		first, second Request
		replaced      bool
	}{
		"another drain":            {request(Remove, "a"), request(Drain, "b"), false},
		"a cancel":                 {request(Remove, "a"), request(Cancel, ""), true},
		"an undrain":               {request(Remove, "a"), request(Undrain, "a"), true},
		"other numbers":            {replicas(5), replicas(3), true},
		"the same again":           {replicas(5), replicas(5), false},
		"a cancel of more members": {replicas(5), request(Cancel, ""), true},
	} {
		w := newWorld("abcde", "abc")
		p, err := Propose(w.state(), c.first)
		if err != nil {
			t.Fatal(err)
		}
		if got := p.Replaced(&w.after(c.first).after(c.second).Metadata); got != c.replaced {
			t.Errorf("%s: replaced is %v", name, got)
		}
	}
}

// watched follows a drain of two shards, and returns the first line of progress that is wrong.
func watched() string {
	w := newWorld("abcd", "abc", "cab")
	p, _ := Propose(w.state(), request(Drain, "a"))
	meter, began := NewMeter(p), time.Unix(1000, 0)
	w.after(request(Drain, "a"))
	learns := func(l ...status.Learner) { w.reports("d", func(r *client.NodeStatus) { r.Learners = l }) }
	for _, c := range []struct {
		second   time.Duration
		happens  func()
		want     string
		complete bool
	}{
		{0, func() {}, "[--------------------]   0 %  0 of 2 shards; shards 0-1: waits for a copy at d", false},
		{5, func() { learns(status.Learner{Copied: 50, Total: 100}) }, "[####----------------]  24 %  0 of 2 shards, 16 s left; shard 0: copies to d (50 %); shard 1: w", false},
		{10, func() { learns(); w.step(0) }, "[##########----------]  50 %  1 of 2 shards, 10 s left; shard 1: waits for a copy at d", false},
		{30, func() {}, "[##########----------]  50 %  1 of 2 shards; shard 1: waits for a copy at d", false},
		// A majority has entered, but not the new member.
		{31, func() { w.step(1).reports("d", func(r *client.NodeStatus) { r.Replicas[1].Status = "recovering" }) }, "[###################-]  98 %  1 of 2 shards, 1 s left", false},
		{32, func() { learns() }, "[####################] 100 %  2 of 2 shards", true},
	} {
		c.happens()
		got := meter.Measure(began.Add(c.second*time.Second), w.state())
		if got.Bar(96) != c.want || got.Complete != c.complete {
			return fmt.Sprintf("after %d s: complete is %v\n got %s\nwant %s", c.second, got.Complete, got.Bar(96), c.want)
		}
	}
	return ""
}

func TestProgress(t *testing.T) {
	if why := watched(); why != "" {
		t.Error(why)
	}
}

func TestRebalanceSaysWhyALeaderStays(t *testing.T) {
	w := newWorld("abc", "cab", "bca").reports("b", func(n *client.NodeStatus) {
		for i := range n.Replicas {
			n.Replicas[i].Far = []string{"c"}
		}
	})
	p, err := Propose(w.state(), Request{Action: Rebalance})
	if err != nil || p.New || len(p.Notes) != 1 || !strings.Contains(p.Notes[0], "keeps its leader b: c is far from the other members") {
		t.Errorf("%+v, %v", p, err)
	}
}
