package gossip

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"
	"testing"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/internal/wire/seal"
	"github.com/anodekv/anode/txn/metadata"
	"github.com/anodekv/anode/txn/topology"
)

// cluster runs cores on a network without loss, with disks that write at once.
type cluster struct {
	now   wire.Time
	drawn uint64
	top   topology.Topology
	runs  []*process

	overhead int      // of encryption
	founded  []string // the nodes that start with [Config.Founded]
	// delay is that of each message, and underWay has those that have not arrived.
	delay    wire.Duration
	underWay []letter
}

type letter struct {
	Message
	from wire.Addr
	due  wire.Time
}

type process struct {
	*Core
	addr    wire.Addr
	disk    metadata.File
	refusal *Refusal
}

// newCluster returns a cluster of the nodes a, b and c at 10.0.0.1 to 10.0.0.3. None of them runs.
func newCluster() *cluster {
	c := &cluster{top: topology.Topology{Cluster: 1, Map: topology.NewMap(1)}}
	for i, name := range []string{"a", "b", "c"} {
		c.top.Nodes = append(c.top.Nodes, topology.Node{Name: name, Host: fmt.Sprint("10.0.0.", i+1), Port: 7000})
	}
	c.top.Groups = topology.Place(c.top.Nodes, 1, 3)
	return c
}

func bootstrapped() *cluster {
	c := newCluster()
	for _, n := range c.top.Nodes {
		c.start(n.Name, n.Host, c.emptyDisk())
	}
	c.run(AskEvery)
	return c
}

func (c *cluster) draw() uint64 {
	c.drawn++
	return c.drawn
}

func (c *cluster) emptyDisk() metadata.File {
	return metadata.File{Disk: c.draw(), Metadata: metadata.New(&c.top)}
}

// start starts a process. It replaces the one at its host.
func (c *cluster) start(name, host string, disk metadata.File) *process {
	p := &process{addr: netip.MustParseAddrPort(host + ":7000"), Core: New(Config{
		Claim:  metadata.Claim{Self: metadata.Node{Name: name, Disk: disk.Disk, Host: host, Port: 7000, Bootstraps: name == "a"}, Held: disk.Name != ""},
		Listed: slices.Clone(c.top.Nodes), Seeds: slices.Clone(c.top.Nodes), Draw: c.draw, Overhead: c.overhead,
		Founded: slices.Contains(c.founded, name),
		Resolved: func(host string) netip.Addr {
			ip, _ := netip.ParseAddr(host)
			return ip
		},
	}, disk)}
	p.save()
	p.Start(c.now)
	c.runs = append(slices.DeleteFunc(c.runs, func(other *process) bool { return other.addr == p.addr }), p)
	return p
}

func (p *process) save() {
	file, digest := p.File()
	p.disk = file
	p.Stored(file.Metadata, digest)
}

func (c *cluster) run(d wire.Duration) {
	for end := c.now.Add(d); c.now < end; c.now = c.now.Add(wire.Millisecond) {
		for _, p := range c.runs {
			p.Tick(c.now)
			ready := p.Ready()
			p.refusal = cmp.Or(p.refusal, ready.Refusal)
			if ready.Save {
				p.save()
			}
			for _, m := range ready.Send {
				c.underWay = append(c.underWay, letter{m, p.addr, c.now.Add(c.delay)})
			}
			c.deliver()
		}
	}
}

func (c *cluster) deliver() {
	for ; len(c.underWay) > 0 && c.underWay[0].due <= c.now; c.underWay = c.underWay[1:] {
		m := &c.underWay[0]
		if i := slices.IndexFunc(c.runs, func(to *process) bool { return to.addr == m.Addr }); i >= 0 {
			body := wire.AppendValue(nil, m.News)
			c.runs[i].Step(c.now, 0, &Message{m.from, m.Header, new(metadata.ReadNews(body)), len(body)})
		}
	}
}

// discord says why the processes do not have their names and the same entries on disk, or returns
// "".
func (c *cluster) discord() string {
	for _, p := range c.runs {
		if p.refusal != nil || p.disk.Name != p.Name() || p.disk.Metadata.Digest() != c.runs[0].digest {
			return fmt.Sprintf("%s has %+v, and the refusal %+v", p.Name(), p.disk, p.refusal)
		}
	}
	return ""
}

// scenarios are named after the mutants that they catch. Each returns what is wrong, or "".
var scenarios = map[string]func() string{
	"founder-does-not-wait": func() string {
		c := newCluster()
		a := c.start("a", "10.0.0.1", c.emptyDisk())
		c.start("b", "10.0.0.2", c.emptyDisk())
		c.run(2 * SilentAfter)
		if a.Standing().Number != 0 {
			return "the cluster is bootstrapped without c"
		}
		c.start("c", "10.0.0.3", c.emptyDisk())
		c.run(AskEvery)
		return c.discord()
	},
	"any-question-voids": func() string {
		for _, delay := range []wire.Duration{50 * wire.Millisecond, 150 * wire.Millisecond} {
			c := newCluster()
			c.delay = delay
			for _, empty := range [][]int{{0, 1, 2}, {2}, {0}, {1, 2}, {0, 1}} {
				for _, i := range empty {
					c.start(c.top.Nodes[i].Name, c.top.Nodes[i].Host, c.emptyDisk())
				}
				c.run(SilentAfter / 2)
				if wrong := c.discord(); wrong != "" {
					return fmt.Sprintf("%v apart, with the new disks %v: %s", 2*delay, empty, wrong)
				}
			}
		}
		return ""
	},
	"founder-voids-nothing": func() string {
		c := newCluster()
		c.delay = AskSoon
		c.start("a", "10.0.0.1", c.emptyDisk())
		b := c.start("b", "10.0.0.2", c.emptyDisk())
		toC := b.bootstrap.others[1].nonce
		c.run(AskSoon * 3 / 2)
		if b.bootstrap.others[1].nonce == toC {
			return "b has told the founder that it knows no number, and would take one from a late answer"
		}
		return ""
	},
	"new-disk-is-founder": func() string {
		c := bootstrapped()
		for _, n := range c.top.Nodes {
			if c.runs[0].MayHaveServed(0, c.top.Groups[0].Members) {
				return "a shard cannot form, although a disk of the bootstrap knows that it has not served"
			}
			c.start(n.Name, n.Host, c.emptyDisk())
			c.run(AskEvery)
		}
		if !c.runs[0].MayHaveServed(0, c.top.Groups[0].Members) {
			return "a shard can form on three new disks"
		}
		return c.discord()
	},
	"news-wait-for-the-round": func() string {
		c := bootstrapped()
		c.run(AskEvery / 2)
		c.runs[1].Update(func(d *metadata.Metadata) bool { return d.AddPlan(metadata.Plan{Counter: 1}) })
		c.run(AskSoon / 5)
		return c.discord()
	},
	"seeds-not-greeted": func() string {
		c := bootstrapped()
		before := c.runs
		c.runs, c.top.Nodes[0].Host = nil, "10.0.1.1"
		for i, p := range before {
			c.start(p.Name(), fmt.Sprint("10.0.1.", i+1), p.disk)
		}
		c.run(3 * HolderPatience)
		return c.discord()
	},
	"holder-not-heard": func() string {
		c := bootstrapped()
		twin := c.start("b", "10.0.0.9", c.emptyDisk())
		c.run(3 * HolderPatience)
		if twin.refusal == nil || twin.refusal.Verdict != metadata.NameInUse {
			return fmt.Sprintf("a second process with a name gets the refusal %+v", twin.refusal)
		}
		c.runs = c.runs[:3]
		return c.discord()
	},
	"unproved-gets-directory": func() string {
		c := bootstrapped()
		ask := func(proof wire.Op, bytes int) *metadata.News {
			c.runs[0].Ready()
			c.runs[0].Step(c.now, 0, &Message{netip.MustParseAddrPort("10.0.0.9:1"), wire.Header{Kind: wire.KindBootstrap, Chosen: proof}, &metadata.News{}, bytes})
			return c.runs[0].Ready().Send[0].News
		}
		if got := ask(0, 100); ask(0, 1) != nil || got.Metadata.Complete() || !ask(got.Proof, 100).Metadata.Complete() {
			return "the directory must go to an address if it is proved, and only then"
		}
		return ""
	},
}

func TestScenarios(t *testing.T) {
	for name, play := range scenarios {
		if wrong := play(); wrong != "" {
			t.Errorf("%s: %s", name, wrong)
		}
	}
}

func TestCommandsLearnTheHighestBallot(t *testing.T) {
	c := bootstrapped()
	high := metadata.Ballot{Counter: 2, ID: 1}
	for _, b := range []metadata.Ballot{high, {Counter: 1, ID: 9}, {}} {
		if answer, news := c.runs[0].Command(c.now, &metadata.News{Ballot: b}); news || answer.Ballot != high {
			t.Errorf("after the ballot %v: got %v, and news is %v", b, answer.Ballot, news)
		}
	}
}

// The file of c lists a and b for a bootstrap, but they are an encrypted cluster already.
func TestAListedNodeJoinsTheClusterOfTheOthers(t *testing.T) {
	c := newCluster()
	three := c.top
	c.overhead, c.top.Nodes, c.top.Groups = seal.NodeOverhead, three.Nodes[:2], topology.Place(three.Nodes[:2], 1, 1)
	for _, n := range c.top.Nodes {
		c.start(n.Name, n.Host, c.emptyDisk())
	}
	c.run(AskEvery)
	c.runs[0].Update(func(d *metadata.Metadata) bool { return d.AddShard(metadata.Shard{Served: true}) })
	c.run(AskEvery)
	c.top = three
	c.start("c", "10.0.0.3", c.emptyDisk())
	c.run(3 * HolderPatience)
	if wrong := c.discord(); wrong != "" {
		t.Error(wrong)
	}
}

// All nodes have lost their volumes. One that knows of the cluster prevents a new one, whether or
// not it is the bootstrap node. When a volume is back, the other nodes take its number.
func TestAFoundedClusterIsNotBootstrappedAgain(t *testing.T) {
	for _, founded := range [][]string{{"a"}, {"c"}, {"a", "b", "c"}} {
		c := bootstrapped()
		volume := c.runs[1].disk
		c.founded = founded
		for _, n := range c.top.Nodes {
			c.start(n.Name, n.Host, c.emptyDisk())
		}
		c.run(2 * SilentAfter)
		for _, p := range c.runs {
			if p.Standing().Number != 0 {
				t.Fatalf("%s has a new cluster, although %v know of one", p.Name(), founded)
			}
		}
		c.start("b", "10.0.0.2", volume)
		c.run(3 * HolderPatience)
		if wrong := c.discord(); wrong != "" || c.runs[0].Standing().Number != volume.Metadata.Bootstrap {
			t.Errorf("%v know of the cluster, and it does not go on: %s", founded, wrong)
		}
	}
}
