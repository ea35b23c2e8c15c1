package server_test

import (
	"net/netip"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/anodekv/anode/internal/transport"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/shard/server"
	"github.com/anodekv/anode/txn/topology"
)

// oldNode is a port of a node without keys, of a version that has no metadata and no labels.
type oldNode struct {
	c    *cluster
	conn transport.Conn
	// sending is held during Send, which the test and the receiver both call.
	sending sync.Mutex
	// number is its bootstrap number. It is silent while that is 0, unless blank is set.
	number atomic.Uint64
	blank  atomic.Bool
	// restarts counts the runs of its process.
	restarts atomic.Uint64
	// answered is the nonce of its last question that was answered.
	answered atomic.Uint64
}

func (c *cluster) portOf(name string, offset uint16) wire.Addr {
	n, _ := c.topology.Node(name)
	return netip.AddrPortFrom(netip.MustParseAddr(n.Host), n.Port+offset)
}

func (c *cluster) startOld(at wire.Addr) *oldNode {
	conn, err := transport.ListenUDP(at, transport.Options{})
	c.must(err)
	o := &oldNode{c: c, conn: conn}
	var wg sync.WaitGroup
	c.tb.Cleanup(func() { conn.Close(); wg.Wait() })
	wg.Go(func() {
		for in := make([]transport.Datagram, 1); ; {
			n, err := conn.Recv(in, time.Second)
			if err != nil {
				return
			}
			for _, d := range in[:n] {
				transport.Each(d.Data, wire.Keys{}, func(f wire.Frame) { o.receive(d.Addr, &f) })
			}
		}
	})
	return o
}

func (o *oldNode) receive(from wire.Addr, f *wire.Frame) {
	switch number := o.number.Load(); {
	case f.Kind == wire.KindBootstrapReply:
		o.answered.Store(uint64(f.Op))
	case f.Kind == wire.KindBootstrap && (number != 0 || o.blank.Load()):
		o.send(from, wire.Header{Kind: wire.KindBootstrapReply, View: wire.View(1 + o.restarts.Load()), Op: f.Op, Chosen: wire.Op(number)})
	}
}

func (o *oldNode) send(to wire.Addr, h wire.Header) {
	o.sending.Lock()
	defer o.sending.Unlock()
	h.Cluster = wire.ClusterID(o.c.topology.Cluster)
	_ = o.conn.Send([]transport.Datagram{{Addr: to, Data: (&wire.Frame{Header: h}).AppendHeader(nil)}})
}

// The first node runs an earlier version, and cannot say whether the shard of the second one has
// served. It has not if the two found the cluster together.
func TestSlowABootstrapNodeOfAnEarlierVersion(t *testing.T) {
	t.Parallel()
	for _, founds := range []bool{true, false} {
		top := layOut(2, 1, 1)
		top.Groups[0].Members = []string{"n1"}
		c := newBriskCluster(t, top, wire.Keys{}, server.Memory)
		old := c.startOld(c.portOf("n0", 0))
		c.start("n1")
		if !founds {
			old.number.Store(7)
			c.awaitDataLoss()
			continue
		}
		old.blank.Store(true)
		for _, nonce := range []uint64{1, 2} {
			c.eventually("n1 answers", func() bool {
				old.send(c.portOf("n1", 0), wire.Header{Kind: wire.KindBootstrap, Op: wire.Op(nonce)})
				return old.answered.Load() == nonce
			})
		}
		old.number.Store(7)
		c.leader(0)
	}
}

// Without keys, the frames of an earlier version count as long as its base port reports the same
// bootstrap.
func TestSlowAnEarlierVersionOfAnotherBootstrapIsShunned(t *testing.T) {
	t.Parallel()
	c := newBriskCluster(t, layOut(3, 1, 3), wire.Keys{}, server.Memory)
	c.startAll()
	c.leader(0)
	c.stop("n2")
	_, port, _ := c.topology.Endpoint(topology.ReplicaRef{Replica: 2})
	base := c.startOld(c.portOf("n2", 0))
	member := c.startOld(netip.AddrPortFrom(c.portOf("n2", 0).Addr(), port))
	rejected := func() bool {
		before := c.status("n0", 0).Counters
		member.send(c.portOf("n0", 1), wire.Header{Kind: wire.KindReadIndexReply, Sender: 2})
		time.Sleep(50 * time.Millisecond)
		return c.status("n0", 0).Counters.WrongSource > before.WrongSource
	}
	base.number.Store(c.nodes["n0"].Bootstrap() ^ 2)
	c.eventually("n0 rejects n2", rejected)
	base.number.Store(c.nodes["n0"].Bootstrap())
	accepted := 0
	c.eventually("n0 accepts n2 several times in a row", func() bool {
		if accepted++; rejected() {
			accepted = 0
		}
		return accepted == 3
	})
}
