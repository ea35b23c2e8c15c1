package client_test

import (
	"context"
	"flag"
	"fmt"
	"net/netip"
	"runtime/debug"
	"sync"
	"testing"
	"time"

	"go.uber.org/goleak"

	"github.com/anodekv/anode/bench/launch"
	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/internal/feature"
	"github.com/anodekv/anode/internal/transport"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/shard/status"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/leader"
	"github.com/anodekv/anode/txn/participant"
	"github.com/anodekv/anode/txn/topology"
	"github.com/anodekv/anode/txn/twopc"
)

func TestMain(m *testing.M) {
	flag.Parse()
	if !*inCluster {
		launch.ForgetShell()
	}
	debug.SetGCPercent(400) // the tests create much more garbage than they hold
	goleak.VerifyTestMain(m)
}

var testKey = [wire.KeySize]byte{1, 2, 3}

// fake is a cluster inside the test: real participants behind a network in memory, without logs
// between them. A shard is one participant that three replicas take turns to stand for.
//
//	clients ── memory network ──┬─ shard 0: replica 0 1 2 ── participant
//	                            ├─ shard 1: ...
//	                            └─ shard 2: ...
type fake struct {
	t         testing.TB
	net       *transport.Network
	topology  topology.Topology
	level     wire.Level
	shards    []*fakeShard
	discovery transport.Conn
	wg        sync.WaitGroup
}

type fakeShard struct {
	id    wire.ShardID
	mu    sync.Mutex
	state *participant.State
	*leader.Leader
	view  wire.View
	conns []transport.Conn
	// filter, if set, sees each request and says whether it arrives.
	filter func(wire.Kind) bool
	// drop, if set, says whether a request is lost.
	drop func(wire.Frame) bool
	// watch, if set, sees each request that arrives at the leader.
	watch func(wire.Frame)
	// mute, if set, says whether an answer is lost.
	mute func(wire.Kind) bool
	// confirmed counts the rounds by which the leader made sure that it still leads.
	confirmed int
	// ahead is how far the shard's wall clocks are ahead.
	ahead time.Duration
	// timeless is how many of the next answers lack the time.
	timeless int
}

const fakeReplicas = 3

// patience is for what takes milliseconds on a machine that is not busy.
const patience = time.Minute

// theBootstrap is the bootstrap number of the clusters in these tests.
const theBootstrap = 4711

// discoveryAddr is the base port of the first node.
const discoveryAddr = "10.0.0.1:7000"

// newFake starts a cluster that runs until the test ends.
func newFake(t testing.TB, shards int) *fake {
	return newFakeAt(t, shards, feature.Newest)
}

// newFakeAt is newFake for a cluster with an older feature level.
func newFakeAt(t testing.TB, shards int, level wire.Level) *fake {
	f := &fake{t: t, net: transport.NewNetwork(), level: level}
	var nodes []topology.Node
	for i := range fakeReplicas {
		nodes = append(nodes, topology.Node{Name: fmt.Sprint("n", i), Host: fmt.Sprintf("10.0.0.%d", i+1), Port: 7000})
	}
	f.topology = topology.Topology{
		Cluster: 77, Map: topology.NewMap(uint32(shards)),
		Nodes: nodes, Groups: topology.Place(nodes, shards, fakeReplicas),
	}
	f.openDiscovery()
	for g := range shards {
		f.startShard(wire.ShardID(g))
	}
	t.Cleanup(f.stop)
	return f
}

// openDiscovery answers clients who look for the cluster.
func (f *fake) openDiscovery() {
	conn, err := f.net.Listen(netip.MustParseAddrPort(discoveryAddr))
	if err != nil {
		f.t.Fatal(err)
	}
	f.discovery = conn
	key, out, in := wire.NewKey(testKey), transport.NewOutbox(0), make([]transport.Datagram, 1)
	f.wg.Go(func() {
		for {
			n, err := conn.Recv(in, time.Second)
			if err != nil {
				return
			}
			for _, d := range in[:n] {
				transport.Each(d.Data, wire.Keys{Client: key}, func(fr wire.Frame) {
					reply := wire.Frame{Header: wire.Header{View: fr.View, Op: theBootstrap}}
					switch fr.Kind {
					case wire.KindTopology:
						reply.Kind, reply.Body = wire.KindTopologyReply, txn.TopologyReplyBody.Append(nil, &txn.TopologyReply{Topology: f.topology})
					case wire.KindStatus:
						parts := status.Split(&status.Node{Name: f.topology.Nodes[0].Name}, 1200)
						reply.Kind, reply.Body = wire.KindStatusReply, status.ReplyBody.Append(nil, &parts[0])
					default:
						return
					}
					_ = out.Put(d.Addr, &reply, key)
				})
			}
			_ = out.Flush(conn)
		}
	})
}

func (f *fake) startShard(id wire.ShardID) {
	state := participant.New(participant.Config{Shard: id, Map: f.topology.Map})
	level := twopc.LevelBody.Append(nil, &twopc.Level{To: f.level})
	state.Apply(1, 1, [][]byte{participant.Encode(wire.KindLevel, level)}, nil)
	g := &fakeShard{id: id, state: state, Leader: leader.New(&state.Reader, leader.Config{})}
	g.Lead(0, 0)
	f.shards = append(f.shards, g)
	for r := range fakeReplicas {
		host, port, _ := f.topology.Endpoint(topology.ReplicaRef{Group: topology.ID(id), Replica: uint16(r)})
		conn, err := f.net.Listen(netip.AddrPortFrom(netip.MustParseAddr(host), port))
		if err != nil {
			f.t.Fatal(err)
		}
		g.conns = append(g.conns, conn)
		f.wg.Go(func() { f.serve(g, wire.ReplicaID(r), conn) })
	}
}

func (f *fake) stop() {
	f.discovery.Close()
	for _, g := range f.shards {
		for _, conn := range g.conns {
			conn.Close()
		}
	}
	f.wg.Wait()
}

func clock() wire.Time { return wire.Time(time.Now().UnixNano()) }

// serve is one replica.
func (f *fake) serve(g *fakeShard, self wire.ReplicaID, conn transport.Conn) {
	keys := wire.Keys{Client: wire.NewKey(testKey)}.Bootstrapped(theBootstrap)
	out := transport.NewOutbox(0)
	in := make([]transport.Datagram, 64)
	for {
		n, err := conn.Recv(in, 2*time.Millisecond)
		if err != nil {
			return
		}
		g.mu.Lock()
		g.SetTime(clock(), g.wall())
		for _, d := range in[:n] {
			transport.Each(d.Data, keys, func(fr wire.Frame) {
				if (g.filter == nil || g.filter(fr.Kind)) && (g.drop == nil || !g.drop(fr)) {
					f.arrive(g, self, d.Addr, fr, out)
				}
			})
		}
		if g.leader() == self {
			g.Tick(clock())
			f.apply(g, out)
		}
		g.mu.Unlock()
		_ = out.Flush(conn)
	}
}

func (g *fakeShard) wall() txn.Timestamp { return txn.Timestamp(clock()) + txn.Timestamp(g.ahead) }

func (g *fakeShard) leader() wire.ReplicaID { return wire.ReplicaID(g.view % fakeReplicas) }

func (f *fake) arrive(g *fakeShard, self wire.ReplicaID, from wire.Addr, fr wire.Frame, out *transport.Outbox) {
	switch {
	case g.leader() == self:
		if g.watch != nil {
			g.watch(fr)
		}
		g.Request(clock(), from, fr.Kind, fr.Body)
	default:
		p := leader.New(&g.state.Reader, leader.Config{})
		p.Follow(g.view)
		p.Request(clock(), from, fr.Kind, fr.Body)
		for _, r := range p.Ready().Replies {
			f.reply(g, self, out, r)
		}
	}
}

// apply makes entries of what the participant proposes, as a log would.
func (f *fake) apply(g *fakeShard, out *transport.Outbox) {
	for {
		r := g.Ready()
		for _, a := range r.Replies {
			f.reply(g, g.leader(), out, a)
		}
		g.confirmed += r.Confirm.Reads
		g.Confirmed(r.Confirm.Number)
		if len(r.Propose) > 0 {
			g.Applied(g.state.Apply(g.state.Applied()+1, g.wall(), r.Propose, g.Decoded(r.Propose)))
		} else if r.Confirm.Reads == 0 {
			return
		}
	}
}

func (f *fake) reply(g *fakeShard, self wire.ReplicaID, out *transport.Outbox, r leader.Reply) {
	if g.mute != nil && g.mute(r.Kind) {
		return
	}
	frame := wire.Frame{Header: wire.Header{Kind: r.Kind, Cluster: wire.ClusterID(f.topology.Cluster), Shard: g.id, Sender: self, Op: wire.Op(g.wall())}, Body: r.Body}
	if g.timeless > 0 {
		g.timeless, frame.Op = g.timeless-1, 0
	}
	if err := out.Put(r.To, &frame, wire.NewKey(testKey).Derive("frames", theBootstrap)); err != nil {
		f.t.Error(err)
	}
}

// on changes one shard between two iterations.
func (f *fake) on(g int, fn func(*fakeShard)) {
	f.shards[g].mu.Lock()
	defer f.shards[g].mu.Unlock()
	fn(f.shards[g])
}

// elect moves a shard's leadership to the next replica.
func (f *fake) elect(g int) {
	f.on(g, func(g *fakeShard) {
		g.view++
		g.Follow(g.view)
		g.Ready()
		g.Lead(clock(), g.view)
	})
}

// prepared counts the transactions that are open anywhere.
func (f *fake) prepared() (n int) {
	for i := range f.shards {
		f.on(i, func(g *fakeShard) { n += len(g.state.Prepared()) })
	}
	return n
}

func (f *fake) config() client.Config {
	conn, err := f.net.Listen(netip.MustParseAddrPort("10.0.1.1:0"))
	if err != nil {
		f.t.Fatal(err)
	}
	return client.Config{Servers: []string{discoveryAddr}, Key: testKey[:], Conn: conn}
}

// open returns a client of the cluster that the test closes at its end.
func (f *fake) open() *client.Client {
	c, err := client.Open(f.t.Context(), f.config())
	if err != nil {
		f.t.Fatal(err)
	}
	f.t.Cleanup(func() {
		if err := c.Close(); err != nil {
			f.t.Error(err)
		}
	})
	return c
}

// keyAt returns a key of that shard.
func (f *fake) keyAt(g int, name string) string {
	for i := 0; ; i++ {
		key := fmt.Sprint(name, i)
		if f.topology.Map.Of([]byte(key)) == topology.ID(g) {
			return key
		}
	}
}

func within(t testing.TB, d time.Duration) context.Context {
	ctx, cancel := context.WithTimeout(t.Context(), d)
	t.Cleanup(cancel)
	return ctx
}

// eventually waits until a condition holds.
func eventually(t testing.TB, what string, holds func() bool) {
	t.Helper()
	for deadline := time.Now().Add(patience); !holds(); time.Sleep(time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatalf("not within %v: %s", patience, what)
		}
	}
}
