package client_test

import (
	"context"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/internal/transport"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/shard/status"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/topology"
)

// changing is a cluster with one shard whose nodes come and go, behind a network in memory. Its
// leader answers reads with the name of its node.
type changing struct {
	t   *testing.T
	net *transport.Network
	wg  sync.WaitGroup

	mu    sync.Mutex
	known txn.TopologyReply
	view  wire.View
	nodes map[string]*changingNode
	// local is the address of the host "localhost".
	local netip.Addr
}

type changingNode struct {
	conns [2]transport.Conn // base port and replica
	// stale, if set, is what the node says in place of the metadata.
	stale *txn.TopologyReply
	// asked counts the questions for the metadata, and bodies the answers that had it.
	asked, bodies int
}

// newChanging starts the members. Node a has the port 7000 at a host, b 7010, and so on.
func newChanging(t *testing.T, host, members string) *changing {
	c := &changing{t: t, net: transport.NewNetwork(), nodes: map[string]*changingNode{}, local: netip.MustParseAddr("127.0.0.1")}
	c.known.Topology = topology.Topology{Cluster: 77, Map: topology.NewMap(1), Groups: []topology.Shard{{Members: strings.Split(members, "")}}}
	c.known.Epochs = []wire.Epoch{0}
	t.Cleanup(func() {
		for name := range c.nodes {
			c.stop(name)
		}
		c.wg.Wait()
	})
	c.start(host, members)
	return c
}

func portOf(name string) uint16 { return 7000 + 10*uint16(name[0]-'a') }

// start starts nodes, which may have run elsewhere.
func (c *changing) start(host, names string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	ip, err := netip.ParseAddr(host)
	if err != nil {
		ip = c.local
	}
	for name := range strings.SplitSeq(names, "") {
		top, n := &c.known.Topology, &changingNode{}
		i := slices.IndexFunc(top.Nodes, func(n topology.Node) bool { return n.Name == name })
		if i < 0 {
			i, top.Nodes, c.known.Versions = len(top.Nodes), append(top.Nodes, topology.Node{}), append(c.known.Versions, txn.NodeVersion{})
		}
		top.Nodes[i], c.nodes[name] = topology.Node{Name: name, Host: host, Port: portOf(name)}, n
		c.known.Versions[i].Starts++
		for offset := range n.conns {
			conn, err := c.net.Listen(netip.AddrPortFrom(ip, portOf(name)+uint16(offset)))
			must(c.t, err)
			n.conns[offset] = conn
			c.wg.Go(func() { c.serve(name, n, conn, offset == 0) })
		}
	}
}

func (c *changing) stop(names string) {
	for name := range strings.SplitSeq(names, "") {
		for _, conn := range c.nodes[name].conns {
			conn.Close()
		}
	}
}

// change begins the next configuration. Its last member leads.
func (c *changing) change(members string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.known.Epochs = []wire.Epoch{c.known.Epochs[0] + 1}
	c.known.Topology.Groups = []topology.Shard{{Members: strings.Split(members, "")}}
	for c.view = c.known.Epochs[0].First(); (int(c.view % wire.View(len(members)))) != len(members)-1; {
		c.view++
	}
}

func (c *changing) serve(name string, n *changingNode, conn transport.Conn, base bool) {
	keys, out, in := wire.Keys{Client: wire.NewKey(testKey)}, transport.NewOutbox(0), make([]transport.Datagram, 16)
	if !base {
		keys = keys.Bootstrapped(theBootstrap)
	}
	for {
		count, err := conn.Recv(in, time.Second)
		if err != nil {
			return
		}
		c.mu.Lock()
		for _, d := range in[:count] {
			var last wire.Frame // a base port answers one question of a datagram
			transport.Each(d.Data, keys, func(f wire.Frame) { last = c.answer(name, n, &f) })
			if last.Cluster = 77; last.Kind != 0 {
				_ = out.Put(d.Addr, &last, keys.Client)
			}
		}
		c.mu.Unlock()
		_ = out.Flush(conn)
	}
}

func (c *changing) answer(name string, n *changingNode, f *wire.Frame) (a wire.Frame) {
	members := c.known.Topology.Groups[0].Members
	self := slices.Index(members, name)
	var q txn.TopologyRequest
	var read txn.ReadRequest
	switch {
	case f.Kind == wire.KindTopology && txn.TopologyRequestBody.Decode(f.Body, &q) == nil:
		a.Kind, a.View, a.Op, a.Body = wire.KindTopologyReply, f.View, theBootstrap, txn.TopologyReplyBody.Append(nil, &c.known)
		if n.stale != nil {
			a.Body = txn.TopologyReplyBody.Append(nil, n.stale)
		}
		if n.asked++; f.Op == theBootstrap && (q.Known == 0 || q.Known == txn.TopologyDigest(a.Body)) {
			a.Body = nil
		} else {
			n.bodies++
		}
	case f.Kind == wire.KindStatus:
		a.Kind, a.View, a.Body = wire.KindStatusReply, f.View, status.ReplyBody.Append(nil, &status.Split(&status.Node{Name: name}, 1000)[0])
	case self >= 0 && f.Kind == wire.KindRead && txn.ReadRequestBody.Decode(f.Body, &read) == nil:
		a.View, a.Sender = c.view, wire.ReplicaID(self)
		a.Kind, a.Body = wire.KindRefusal, txn.RefusalBody.Append(nil, &txn.Refusal{Kind: f.Kind, Nonce: read.Nonce, Reason: txn.ReasonNotLeader, View: c.view})
		if int(c.view%wire.View(len(members))) == self {
			a.Kind, a.Body = wire.KindReadReply, txn.ReadReplyBody.Append(nil, &txn.ReadReply{Nonce: read.Nonce, Values: []txn.Value{{Found: true, Value: []byte(name)}}})
		}
	}
	return a
}

// config names only the server a.
func (c *changing) config() client.Config {
	conn, err := c.net.Listen(netip.MustParseAddrPort("10.0.1.1:0"))
	must(c.t, err)
	return client.Config{Servers: []string{c.known.Topology.Nodes[0].Host + ":7000"}, Key: testKey[:], Conn: conn}
}

// open returns a client. Unless it polls, only its calls can lead it to the metadata.
func (c *changing) open(polls bool) *client.Client {
	db, err := client.Open(within(c.t, patience), c.config())
	must(c.t, err)
	c.t.Cleanup(func() { db.Close() })
	db.Controls().ResolveBy(func(context.Context, string, string) ([]netip.Addr, error) {
		c.mu.Lock()
		defer c.mu.Unlock()
		return []netip.Addr{c.local}, nil
	})
	if !polls {
		db.Controls().AskOnlyForTheCoordinator()
	}
	return db
}

// reaches returns what is wrong unless a read is answered by a node.
func reaches(ctx context.Context, db *client.Client, leader string) string {
	if got, err := db.Get(ctx, "k"); err != nil || string(got) != leader {
		return fmt.Sprintf("%q has answered, want %s: %v\n", got, leader, err)
	}
	return ""
}

// holds waits until a condition holds, or the context ends.
func holds(ctx context.Context, condition func() bool) bool {
	for !condition() && ctx.Err() == nil {
		time.Sleep(time.Millisecond)
	}
	return condition()
}

// followScenarios have the names of their mutants.
var followScenarios = map[string]func(context.Context, *testing.T) string{
	"directory-unasked": func(ctx context.Context, t *testing.T) (wrong string) {
		c := newChanging(t, "10.0.0.1", "a")
		db := c.open(false)
		c.start("10.0.0.2", "bcdef")
		for _, members := range []string{"abc", "abcde", "ade", "fde", "fbe"} {
			c.change(members)
			if wrong += reaches(ctx, db, members[len(members)-1:]); members == "abcde" && db.Replicas() != 5 {
				wrong += fmt.Sprint(db.Replicas(), " replicas")
			}
		}
		c.stop("e") // the leader is replaced at another address
		c.start("10.0.0.3", "e")
		return wrong + reaches(ctx, db, "e")
	},
	// The leader stays, so no call is refused. Proposals must reach the new members.
	"header-view-unseen": func(ctx context.Context, t *testing.T) string {
		c := newChanging(t, "10.0.0.1", "a")
		db := c.open(false)
		c.start("10.0.0.2", "bc")
		c.change("bca")
		if wrong := reaches(ctx, db, "a"); wrong != "" || !holds(ctx, func() bool { return db.Replicas() == 3 }) {
			return "the client knows one replica " + wrong
		}
		return ""
	},
	"idle-client-unasking": func(ctx context.Context, t *testing.T) string {
		c := newChanging(t, "10.0.0.1", "a")
		db := c.open(true)
		c.start("10.0.0.2", "bcd")
		if !holds(ctx, func() bool { c.mu.Lock(); defer c.mu.Unlock(); return c.nodes["d"].asked > 0 }) {
			return "the client has not found the new nodes"
		}
		c.change("bcd")
		c.stop("a")
		return reaches(ctx, db, "d")
	},
	"names-resolved-once": func(ctx context.Context, t *testing.T) string {
		c := newChanging(t, "localhost", "abc")
		db := c.open(false)
		c.stop("abc")
		c.mu.Lock()
		c.local = netip.MustParseAddr("10.0.0.2")
		c.mu.Unlock()
		c.start("localhost", "abc")
		return reaches(ctx, db, "a")
	},
	// The nodes have addresses, and only the server has a name.
	"servers-forgotten": func(ctx context.Context, t *testing.T) string {
		c := newChanging(t, "127.0.0.1", "abc")
		cfg := c.config()
		cfg.Servers = []string{"localhost:7010"}
		db, err := client.Open(ctx, cfg)
		must(t, err)
		defer db.Close()
		db.Controls().ResolveBy(func(context.Context, string, string) ([]netip.Addr, error) { // the first one is dead
			return []netip.Addr{netip.MustParseAddr("10.0.0.1"), netip.MustParseAddr("10.0.0.2")}, nil
		})
		db.Controls().AskOnlyForTheCoordinator()
		c.stop("abc")
		c.start("10.0.0.2", "abc")
		return reaches(ctx, db, "a")
	},
	"monitor-stands-still": func(ctx context.Context, t *testing.T) string {
		c := newChanging(t, "10.0.0.1", "a")
		m, err := client.OpenMonitor(ctx, c.config())
		must(t, err)
		defer m.Close()
		c.start("10.0.0.2", "bc")
		c.change("abc")
		if !holds(ctx, func() bool {
			s, err := m.Status(ctx)
			return err == nil && s.Topology.Replicas(0) == 3 && len(s.Nodes) == 3 && s.Nodes[2].Err == nil && s.Nodes[2].Name == "c"
		}) {
			return "the monitor does not report the new nodes"
		}
		return ""
	},
}

func TestClientsFollow(t *testing.T) {
	t.Parallel()
	for name, play := range followScenarios {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			if why := play(within(t, patience), t); why != "" {
				t.Error(why)
			}
		})
	}
}

// Only a node that has missed the change answers. It need not send the same metadata again.
func TestAStaleNodeTakesNoClientBack(t *testing.T) {
	t.Parallel()
	c := newChanging(t, "10.0.0.1", "a")
	db, ctx, stale := c.open(true), within(t, patience), c.known
	stale.Topology.Nodes, stale.Versions = slices.Clone(stale.Topology.Nodes), slices.Clone(stale.Versions)
	c.start("10.0.0.2", "bc")
	c.change("abc")
	if why := reaches(ctx, db, "c"); why != "" {
		t.Fatal(why)
	}
	c.nodes["b"].conns[0].Close()
	c.nodes["c"].conns[0].Close()
	c.mu.Lock()
	a := c.nodes["a"]
	a.stale, a.bodies, a.asked = &stale, 0, 0
	c.mu.Unlock()
	eventually(t, "the client has taken the stale directory", func() bool {
		must(t, db.Ping(ctx))
		c.mu.Lock()
		defer c.mu.Unlock()
		return a.bodies > 0 && a.asked > a.bodies+10
	})
	if db.Replicas() != 3 {
		t.Errorf("%d replicas", db.Replicas())
	}
	if why := reaches(ctx, db, "c"); why != "" {
		t.Error(why)
	}
}
