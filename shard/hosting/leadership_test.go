package hosting

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/anodekv/anode/internal/feature"
	"github.com/anodekv/anode/internal/testutil/mutant"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/paxos/fitness"
	"github.com/anodekv/anode/txn/metadata"
)

// cluster is a model of the nodes a, b and c, which are members of all shards.
type cluster struct {
	now      wire.Time
	metadata metadata.Metadata
	level    wire.Level
	// leaders has the letter of a node for each shard, and costs what leading it takes.
	leaders []byte
	costs   []fitness.Millicores
	nodes   map[byte]*node
	// oneMachine: the nodes share the one core that others leave. Otherwise each has one.
	oneMachine bool
	// following is what each node takes besides.
	following fitness.Millicores
	moved     []Handover
}

type node struct {
	Leadership
	host            metadata.Host
	unfit, linkFull bool
	// left, if not 0, is the time that other processes leave it. They take all that is free.
	left fitness.Millicores
}

func newCluster(leaders string, cost fitness.Millicores) *cluster {
	c := &cluster{
		now: wire.Time(wire.Second), level: feature.Shared, leaders: []byte(leaders),
		costs: slices.Repeat([]fitness.Millicores{cost}, len(leaders)), nodes: map[byte]*node{},
	}
	for g := range leaders {
		c.metadata.AddShard(metadata.Shard{ID: wire.ShardID(g), Members: []string{"a", "b", "c"}, Served: true})
	}
	for _, name := range []byte("abc") {
		c.nodes[name] = &node{Leadership: Leadership{Name: string(name), Processor: new(Processor)}, host: metadata.Host{Name: string(name)}}
	}
	return c
}

// bootstrap lets the nodes begin before the shards serve.
func (c *cluster) bootstrap(places bool) {
	unserved := metadata.Metadata{Shards: slices.Clone(c.metadata.Shards)}
	for g := range unserved.Shards {
		unserved.Shards[g].Served = false
	}
	for _, n := range c.nodes {
		n.host.PlacesFirstLeaders = places
		n.host.Duties(c.now, &unserved, nil)
	}
}

func (c *cluster) rebalance() { c.metadata.Plan.Counter++ }

func (c *cluster) measure() {
	used, all := map[byte]fitness.Millicores{}, fitness.Millicores(0)
	for g, name := range c.leaders {
		used[name], all = used[name]+c.costs[g], all+c.costs[g]
	}
	for name, n := range c.nodes {
		used[name] += c.following
		load := fitness.Load{Cores: 1000, Used: min(used[name], 1000), Spare: max(1000-used[name], 0)}
		var waited fitness.Millicores
		if c.oneMachine {
			load.Cores = 2000
			load.Spare = max(1000-all, 0) + 10*fitness.Millicores(name-'a') // measurements differ a little
			waited = max(all-1000, 0)
		}
		if n.left > 0 {
			load.Used, load.Spare, waited = min(used[name], n.left), 0, max(used[name]-n.left, 0)
		}
		n.Processor.Add(Sample{load, waited})
	}
}

func (c *cluster) ledBy(name byte) (led []*Led) {
	for g, leader := range c.leaders {
		if leader != name {
			continue
		}
		s := &Led{Shard: wire.ShardID(g), Level: c.level, Cost: c.costs[g], LinkFull: c.nodes[name].linkFull, Fit: map[string]fitness.Load{}}
		for other, n := range c.nodes {
			if other != name && !n.unfit {
				s.Fit[n.Name] = n.Load()
			}
		}
		led = append(led, s)
	}
	return led
}

// expect passes some seconds, and checks who leads then, and how many leaders have moved in all.
func (c *cluster) expect(seconds int, leaders string, moves int) {
	for range 2 * seconds {
		c.now = c.now.Add(wire.Second / 2)
		c.measure()
		for _, name := range []byte("abc") {
			n := c.nodes[name]
			n.host.Duties(c.now, &c.metadata, nil)
			c.moved = append(c.moved, n.Decide(c.now, &n.host, &c.metadata, c.ledBy(name))...)
		}
		for g, name := range c.leaders {
			news := News{Shard: wire.ShardID(g)}
			c.nodes[name].Inform(&news)
			if news.Leader != "" {
				c.leaders[g] = news.Leader[0]
			}
		}
	}
	if string(c.leaders) != leaders || len(c.moved) != moves {
		panic(fmt.Sprintf("%s lead after %d moves; want %s after %d", c.leaders, len(c.moved), leaders, moves))
	}
}

// stories have the names of the mutants that they find.
var stories = map[string]func(){
	"leaders-begin-apart": func() {
		c := newCluster("abca", 100)
		c.bootstrap(true)
		c.expect(60, "aaaa", 2)
	},
	"placement-is-overruled": func() {
		c := newCluster("abca", 100)
		c.bootstrap(false)
		c.expect(60, "abca", 0)
	},
	"old-nodes-gather": func() {
		c := newCluster("aaa", 1)
		c.level = feature.Shared - 1
		c.expect(5, "aaa", 0)
		c.rebalance()
		c.expect(60, "abc", 2) // as the last release would have it
	},
	"gathers-without-room": func() {
		c := newCluster("abcabc", 200)
		c.expect(5, "abcabc", 0)
		c.rebalance()
		c.nodes['c'].unfit, c.costs[2], c.costs[5] = true, 400, 400
		c.expect(60, "aacabc", 1)
	},
	"gathers-at-degraded": func() {
		c := newCluster("bbc", 1)
		c.nodes['a'].unfit = true
		c.expect(5, "bbc", 0)
		c.rebalance()
		c.expect(60, "bbc", 0)
		c.nodes['a'].unfit = false
		c.expect(60, "bbc", 0) // nothing gathers by itself
		c.rebalance()
		c.expect(60, "aaa", 3)
	},
	"busy-node-keeps-all": func() {
		c := newCluster(strings.Repeat("a", 6), 400)
		c.expect(1, "aaaaaa", 0)
		c.expect(1, "baaaaa", 1)
		c.expect(1, "bcaaaa", 2)
		c.expect(60, "bcbcaa", 4)
		c.costs = slices.Repeat([]fitness.Millicores{1}, 6)
		c.expect(60, "bcbcaa", 4)
		if c.moved[0].Why != ShortOfCPU {
			panic(c.moved[0].Why)
		}
	},
	"busy-followers-get-nothing": func() {
		c := newCluster("aaaab", 100)
		c.following, c.costs[4] = 1000, 900
		c.expect(60, "ccaab", 2) // b has a hot shard
	},
	"hot-shard-wanders": func() {
		c := newCluster("aaaa", 10)
		c.costs[0] = 1000
		c.expect(60, "abca", 2)
	},
	"spreads-on-one-machine": func() {
		c := newCluster("aaaaaa", 250)
		c.oneMachine = true
		c.expect(60, "aaaaaa", 0)
	},
	"idle-node-flees-neighbours": func() {
		c := newCluster("aaaa", 10)
		c.nodes['a'].left = 300
		c.expect(60, "aaaa", 0)
		c.costs = slices.Repeat([]fitness.Millicores{200}, 4)
		c.expect(60, "bcaa", 2)
	},
	"small-node-gets-shards": func() {
		c := newCluster("aaaa", 300)
		c.following, c.nodes['b'].left, c.nodes['c'].left = 1000, 400, 700
		c.expect(60, "ccaa", 2)
	},
	"full-link-keeps-all": func() {
		c := newCluster("aaa", 10)
		c.nodes['a'].linkFull = true
		c.expect(60, "bca", 2)
	},
}

func TestLeadership(t *testing.T) {
	for name, story := range stories {
		if wrong := mutant.Complaint(story); wrong != "" {
			t.Errorf("%s: %s", name, wrong)
		}
	}
}
