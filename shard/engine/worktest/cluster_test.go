package worktest_test

import (
	"math/rand"
	"net/netip"
	"slices"
	"testing"

	"github.com/anodekv/anode/internal/feature"
	"github.com/anodekv/anode/internal/transport"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/paxos"
	"github.com/anodekv/anode/shard/engine"
	"github.com/anodekv/anode/shard/engine/worktest"
	"github.com/anodekv/anode/shard/replica"
	"github.com/anodekv/anode/txn/leader"
	"github.com/anodekv/anode/txn/metadata"
	"github.com/anodekv/anode/txn/participant"
	"github.com/anodekv/anode/txn/topology"
)

const (
	clusterID = 7
	// iteration is the time between two iterations of a replica.
	iteration      = 2 * wire.Millisecond
	retention      = 20 * wire.Second
	sessionTimeout = 24 * wire.Second
)

var (
	keys     = wire.Keys{Replica: wire.NewKey([wire.KeySize]byte{1}), Client: wire.NewKey([wire.KeySize]byte{2})}
	proofKey = wire.NewKey([wire.KeySize]byte{3})
	// addresses has three replicas for shard 0, and one for shard 1, which has no slots at first.
	addresses = [][]wire.Addr{{address(0), address(1), address(2)}, {address(3)}}
)

func address(host int) wire.Addr {
	return netip.AddrPortFrom(netip.AddrFrom4([4]byte{10, 0, byte(host >> 8), byte(host)}), 7000)
}

// cost is the work of some iterations.
type cost struct{ longest, total int }

func (c *cost) add(steps int) {
	c.longest = max(c.longest, steps)
	c.total += steps
}

// count counts a function as one iteration.
func (c *cost) count(iteration func()) {
	before := worktest.Steps
	iteration()
	c.add(worktest.Steps - before)
}

// cluster is two shards in one goroutine, on a network that loses nothing.
type cluster struct {
	t        *testing.T
	now      wire.Time
	metadata metadata.Metadata
	members  []*member
	answers  []wire.Frame // to clients
	cost     cost
}

type member struct {
	c       *cluster
	id      wire.ShardID
	self    wire.ReplicaID
	disk    replica.MemoryDisk
	replica *replica.Replica
	engine  *engine.Engine
	inbox   []transport.Datagram
}

func newCluster(t *testing.T) *cluster {
	c := &cluster{t: t, now: 1}
	names := []string{"a", "b", "c"}
	c.metadata = metadata.New(&topology.Topology{Cluster: clusterID, Map: topology.NewMap(1), Groups: []topology.Shard{{Members: names}}})
	for g, peers := range addresses {
		id := wire.ShardID(g)
		c.metadata.AddAddition(metadata.Addition{ID: id, Members: names[:len(peers)]})
		c.metadata.AddShard(metadata.Shard{ID: id, Served: true, Members: names[:len(peers)]})
		for r := range peers {
			m := &member{c: c, id: id, self: wire.ReplicaID(r)}
			m.boot()
			c.members = append(c.members, m)
		}
	}
	c.run(wire.Second)
	return c
}

// boot starts the replica without data.
func (m *member) boot() {
	c, peers := m.c, addresses[m.id]
	promise, err := replica.Boot(&m.disk, paxos.Promise{Cluster: clusterID, Group: m.id, Replica: m.self})
	must(c.t, err)
	m.replica, err = engine.NewReplica(engine.Parts{
		Config: replica.Config{
			Cluster: clusterID, Shard: m.id, Self: m.self, Peers: peers, Shards: addresses, Keys: keys, ProofKey: proofKey, DatagramBytes: 1400,
		},
		Disk: &m.disk, Promise: promise, Configure: m.engineConfig,
	})
	must(c.t, err)
	m.engine = m.replica.Engine().(*engine.Engine)
}

func (m *member) engineConfig() engine.Config {
	c, limits := m.c, paxos.DefaultLimits()
	limits.KeepBytes = 16 << 10
	return engine.Config{
		Paxos: paxos.Config{
			Timing: paxos.DefaultTiming(), Limits: limits,
			Levels: paxos.Levels{Known: feature.Newest, Allowed: feature.Newest}, Rand: rand.New(rand.NewSource(int64(m.self))),
		},
		Shard: m.shard(),
		Leader: leader.Config{
			Replicas: func(g wire.ShardID) int { return len(c.metadata.Shard(g).Members) },
			Metadata: func() *metadata.Metadata { return &c.metadata },
			Publish:  func(update func(*metadata.Metadata) bool) { update(&c.metadata) },
			// Old versions stay, as in a large shard.
			Retention: retention, GarbageBytes: 1 << 30, SessionTimeout: sessionTimeout, BatchBytes: 256 << 10,
		},
		Now: c.now,
	}
}

func (m *member) shard() participant.Config {
	return participant.Config{Shard: m.id, Map: topology.NewMap(1), HistoryBytes: 16 << 10}
}

// Send makes a member the transport of its replica.
func (m *member) Send(batch []transport.Datagram) error {
	c := m.c
	for _, d := range batch {
		data := slices.Clone(d.Data)
		i := slices.IndexFunc(c.members, func(to *member) bool { return addresses[to.id][to.self] == d.Addr })
		if i < 0 {
			transport.Each(data, keys, func(f wire.Frame) { c.answers = append(c.answers, f) })
			continue
		}
		c.members[i].inbox = append(c.members[i].inbox, transport.Datagram{Addr: addresses[m.id][m.self], Data: data})
	}
	return nil
}

// leader returns that of shard 0, and state its state.
func (c *cluster) leader() *member            { return c.members[0] }
func (c *cluster) state() *participant.Reader { return c.leader().engine.Participant() }

func (c *cluster) instant() replica.Instant {
	return replica.Instant{Now: c.now, Wall: 1_700_000_000_000_000_000 + int64(c.now)}
}

func (c *cluster) run(d wire.Duration) {
	for end := c.now.Add(d); c.now < end; c.now = c.now.Add(iteration) {
		for _, m := range c.members {
			in := m.inbox
			m.inbox = nil
			var err error
			c.cost.count(func() { err = m.replica.Step(c.instant(), in, m) })
			if err != nil {
				c.t.Fatal(err)
			}
		}
	}
}

func (c *cluster) await(what string, holds func() bool) {
	for end := c.now.Add(120 * wire.Second); !holds(); c.run(iteration) {
		if c.now > end {
			c.t.Fatalf("waited in vain until %s: %+v, %+v", what, c.state().Stats(), c.leader().engine.Slots())
		}
	}
}

// ask sends requests from a client's host to the leader, and returns their answers.
func (c *cluster) ask(host int, kind, answer wire.Kind, bodies ...[]byte) []wire.Frame {
	from := address(100 + host)
	proofs := wire.NewAddressProofs(proofKey)
	for _, body := range bodies {
		f := wire.Frame{Header: wire.Header{Kind: kind, Cluster: clusterID, Sender: wire.ClientSender, Chosen: proofs.For(from, c.instant().Wall)}, Body: body}
		data, err := f.Append(nil)
		must(c.t, err)
		keys.Client.Seal(data)
		c.leader().inbox = append(c.leader().inbox, transport.Datagram{Addr: from, Data: data})
	}
	c.answers = nil
	c.await("the leader answers", func() bool { return len(c.answers) >= len(bodies) })
	for _, f := range c.answers {
		if f.Kind != answer {
			c.t.Fatalf("a %v got a %v: %q", kind, f.Kind, f.Body)
		}
	}
	return c.answers
}
