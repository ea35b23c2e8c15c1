package engine_test

import (
	"math/rand"
	"net/netip"
	"slices"
	"testing"

	"github.com/anodekv/anode/internal/feature"
	"github.com/anodekv/anode/internal/transport"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/internal/wire/seal"
	"github.com/anodekv/anode/paxos"
	"github.com/anodekv/anode/shard/engine"
	"github.com/anodekv/anode/shard/replica"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/leader"
	"github.com/anodekv/anode/txn/participant"
	"github.com/anodekv/anode/txn/topology"
)

const (
	theCluster wire.ClusterID = 7
	theShard   wire.ShardID   = 0
	members                   = 3
	iteration                 = 2 * wire.Millisecond
)

var (
	bothKeys = wire.Keys{
		Replica: wire.NewKey([wire.KeySize]byte{1}),
		Client:  wire.NewKey([wire.KeySize]byte{2}),
	}
	proofKey   = wire.NewKey([wire.KeySize]byte{3})
	clientAddr = netip.MustParseAddrPort("10.0.0.100:5000")
)

func addrOf(r int) wire.Addr {
	return netip.AddrPortFrom(netip.AddrFrom4([4]byte{10, 0, 0, byte(1 + r)}), 7001)
}

// shard is three replicas in one goroutine, with a network that loses nothing and a clock that the
// test sets.
//
//	10.0.0.1:7001   10.0.0.2:7001   10.0.0.3:7001      10.0.0.100:5000
//	replica 0       replica 1       replica 2          the client, or another sender
type shard struct {
	tb      testing.TB
	keys    wire.Keys
	now     wire.Time
	members [members]*member
	levels  [members]paxos.Levels // with which the members start
	limits  paxos.Limits
	// journals, if set, give the members durability sync.
	journals [members]replica.Journal
	answers  []transport.Datagram // to addresses that are no member's
	early    bool                 // leaders reply early
	secrets  *seal.Keys           // with which the members start
	tap      func(to *member, d transport.Datagram)
	// skew is how wrong the wall clocks of the members are, and proofSkew that of the client's
	// proofs.
	skew      [members]wire.Duration
	proofSkew wire.Duration
	// lag is how much longer datagrams take from one member to another. underWay has them.
	lag      [members][members]wire.Duration
	underWay []lagging
}

type lagging struct {
	transport.Datagram
	to      int
	arrives wire.Time
}

type member struct {
	g       *shard
	addr    wire.Addr
	replica *replica.Replica
	engine  *engine.Engine
	disk    replica.Disk
	inbox   []transport.Datagram
	calls   calls
}

func newShard(tb testing.TB, keys wire.Keys) *shard {
	return newShardWithin(tb, keys, paxos.DefaultLimits())
}

func newShardWithin(tb testing.TB, keys wire.Keys, limits paxos.Limits) *shard {
	g := &shard{tb: tb, keys: keys, now: 1, limits: limits}
	for r := range g.levels {
		g.levels[r] = paxos.Levels{Known: feature.Newest, Allowed: feature.Newest}
	}
	for r := range g.members {
		g.members[r] = g.boot(wire.ReplicaID(r), &replica.MemoryDisk{}, replica.UserSpace{})
	}
	return g
}

// boot starts a replica from its disk.
func (g *shard) boot(self wire.ReplicaID, disk replica.Disk, offload replica.Offload) *member {
	g.tb.Helper()
	peers := make([]wire.Addr, members)
	for r := range peers {
		peers[r] = addrOf(r)
	}
	m := &member{g: g, addr: peers[self], disk: disk}
	promise, err := replica.Boot(disk, paxos.Promise{Cluster: theCluster, Group: theShard, Replica: self})
	if err != nil {
		g.tb.Fatal(err)
	}
	cfg := replica.Config{
		Cluster: theCluster, Shard: theShard, Self: self, Peers: peers, Keys: g.keys, ProofKey: proofKey, DatagramBytes: 1400, Secrets: g.secrets,
	}
	if g.journals[self] != nil {
		cfg.Durability, cfg.Journal = replica.Sync, g.journals[self]
	}
	m.replica, err = engine.NewReplica(engine.Parts{
		Config: cfg, Disk: disk, Promise: promise,
		Configure: func() engine.Config { return g.engineConfig(self) },
		Started: func(e *engine.Engine, _ paxos.Promise) replica.Engine {
			m.engine = e
			return counted{e, &m.calls}
		},
		OpenOffload: func(replica.Config) (replica.Offload, error) { return offload, nil },
	})
	if err != nil {
		g.tb.Fatal(err)
	}
	return m
}

func (g *shard) engineConfig(self wire.ReplicaID) engine.Config {
	return engine.Config{
		Paxos:  paxos.Config{Timing: paxos.DefaultTiming(), Limits: g.limits, Levels: g.levels[self], Rand: rand.New(rand.NewSource(int64(self)))},
		Shard:  participant.Config{Map: topology.NewMap(1)},
		Leader: leader.Config{Early: func() bool { return g.early }},
		Now:    g.now,
	}
}

// Send delivers datagrams. It makes a member the transport of its own replica.
func (m *member) Send(batch []transport.Datagram) error {
	for _, d := range batch {
		g, copied := m.g, transport.Datagram{Addr: m.addr, Data: slices.Clone(d.Data)}
		i := slices.IndexFunc(g.members[:], func(to *member) bool { return to.addr == d.Addr })
		if i < 0 {
			g.answers = append(g.answers, copied)
			continue
		}
		if lag := g.lag[g.indexOf(m)][i]; lag > 0 {
			g.underWay = append(g.underWay, lagging{copied, i, g.now.Add(lag)})
			continue
		}
		g.members[i].inbox = append(g.members[i].inbox, copied)
		if g.tap != nil {
			g.tap(g.members[i], copied)
		}
	}
	return nil
}

func (g *shard) instant() replica.Instant {
	return replica.Instant{Now: g.now, Wall: 1_700_000_000_000_000_000 + int64(g.now)}
}

func (g *shard) indexOf(m *member) int { return max(slices.Index(g.members[:], m), 0) }

// step gives one member an iteration with some datagrams.
func (g *shard) step(m *member, in ...transport.Datagram) {
	g.tb.Helper()
	t := g.instant()
	t.Wall += int64(g.skew[g.indexOf(m)])
	if err := m.replica.Step(t, in, m); err != nil {
		g.tb.Fatal(err)
	}
}

// run lets time pass.
func (g *shard) run(d wire.Duration) {
	g.tb.Helper()
	for end := g.now.Add(d); g.now < end; g.now = g.now.Add(iteration) {
		g.underWay = slices.DeleteFunc(g.underWay, func(d lagging) bool {
			if d.arrives <= g.now {
				g.members[d.to].inbox = append(g.members[d.to].inbox, d.Datagram)
			}
			return d.arrives <= g.now
		})
		for _, m := range g.members {
			in := m.inbox
			m.inbox = nil
			g.step(m, in...)
		}
	}
}

// leader waits for a replica that serves.
func (g *shard) leader() *member {
	g.tb.Helper()
	for range 1000 {
		for _, m := range g.members {
			if m.engine.State().Role.Serving && !m.engine.Raise().Raising {
				return m
			}
		}
		g.run(iteration)
	}
	g.tb.Fatal("no leader within two seconds")
	return nil
}

// ask sends a request to the leader and waits for the answer.
func (g *shard) ask(kind wire.Kind, body []byte) wire.Frame {
	g.tb.Helper()
	g.answers = nil
	g.step(g.leader(), g.datagram(clientAddr, g.client(kind, body), g.keys.Client))
	for range 1000 {
		for _, d := range g.answers {
			var answer wire.Frame
			transport.Each(d.Data, g.keys, func(f wire.Frame) { answer = f })
			return answer
		}
		g.run(iteration)
	}
	g.tb.Fatalf("no answer to a %v", kind)
	return wire.Frame{}
}

func (g *shard) client(kind wire.Kind, body []byte) wire.Frame {
	return wire.Frame{Header: wire.Header{Kind: kind, Cluster: theCluster, Shard: theShard, Sender: wire.ClientSender}, Body: body}
}

// datagram returns a signed frame from an address, with a proof of the address if it is a client's.
func (g *shard) datagram(from wire.Addr, f wire.Frame, key wire.Key) transport.Datagram {
	if f.Kind.FromClient() {
		proofs := wire.NewAddressProofs(proofKey)
		f.Chosen = proofs.For(from, g.instant().Wall+int64(g.proofSkew))
	}
	b, err := f.Append(nil)
	if err != nil {
		g.tb.Fatal(err)
	}
	key.Seal(b)
	return transport.Datagram{Addr: from, Data: b}
}

// put opens a session and writes one key, and waits until all members have applied it.
func (g *shard) put(client txn.ClientID, key, value string) {
	g.tb.Helper()
	var s txn.SessionReply
	answer := g.ask(wire.KindOpenSession, txn.OpenSessionBody.Append(nil, &txn.OpenSession{Client: client, First: 1}))
	if err := txn.SessionReplyBody.Decode(answer.Body, &s); err != nil {
		g.tb.Fatalf("%v: %v", answer.Kind, err)
	}
	var r txn.TxnReply
	answer = g.ask(wire.KindSubmit, g.submit(client, s.Session, key, value))
	if err := txn.TxnReplyBody.Decode(answer.Body, &r); err != nil || r.Status != txn.StatusCommitted {
		g.tb.Fatalf("%v: %+v, %v", answer.Kind, r, err)
	}
	g.run(50 * wire.Millisecond)
}

func (g *shard) submit(client txn.ClientID, session wire.Op, key, value string) []byte {
	return txn.SubmitBody.Append(nil, &txn.Submit{ID: txn.ID{Client: client, Seq: 1}, Session: session, Work: txn.Work{
		Writes: []txn.Write{{Key: []byte(key), Value: []byte(value)}},
	}})
}

// picture is the state that must not change if all frames were rejected.
type picture struct {
	hash  uint64
	state paxos.State
}

func (m *member) picture() picture { return picture{m.engine.Hash(), m.engine.State().State} }

// rejected counts the frames and datagrams that a replica did not give to its engine.
func (m *member) rejected() (n uint64) {
	c := m.replica.Counters()
	for _, bad := range c.BadFrames {
		n += bad
	}
	return n + c.NotForServers + c.WrongCluster + c.WrongShard + c.WrongSource
}
