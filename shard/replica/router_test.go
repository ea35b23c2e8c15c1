package replica

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"testing"

	"github.com/anodekv/anode/internal/feature"
	"github.com/anodekv/anode/internal/testutil/mutant"
	"github.com/anodekv/anode/internal/transport"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/paxos"
)

// script is an engine that does what a test has put into next.
type script struct {
	NoopEngine
	level wire.Level
	next  Ready
}

func (e *script) Level() wire.Level { return e.level }

func (e *script) Ready(Instant) (r Ready) {
	r, e.next = e.next, Ready{}
	return r
}

// portOf returns the port of a shard on a node. Node 0 is the one under test.
func portOf(node int, shard wire.ShardID) wire.Addr {
	return netip.AddrPortFrom(netip.AddrFrom4([4]byte{10, 0, 0, byte(node)}), uint16(7001+shard))
}

var someClient = netip.MustParseAddrPort("10.0.1.1:5000")

// sharer is a node with the replicas of three shards in one loop, without sockets.
type sharer struct {
	replicas [3]*Replica
	engines  [3]*script
	in       [3][]transport.Datagram
	out      *Outboxes
	now      wire.Time
	sent     []string
}

// sharerPort describes each datagram: the shards of its two ports, and those of its frames.
type sharerPort struct {
	n     *sharer
	shard wire.ShardID
}

func (p sharerPort) Send(batch []transport.Datagram) error {
	for _, d := range batch {
		text := fmt.Sprintf("%d to %d:", p.shard, d.Addr.Port()-7001)
		if d.Addr == someClient {
			text = fmt.Sprintf("%d to client:", p.shard)
		}
		transport.Each(d.Data, wire.Keys{}, func(f wire.Frame) { text += fmt.Sprintf(" %v %d", f.Kind, f.Shard) })
		p.n.sent = append(p.n.sent, text)
	}
	return nil
}

const sharerPatience = 20 * wire.Millisecond

func newSharer(level wire.Level, durability Durability) *sharer {
	n := &sharer{now: wire.Time(wire.Second)}
	n.out = NewOutboxes(func(g wire.ShardID) transport.Sender { return sharerPort{n, g} }, sharerPatience)
	for g := range wire.ShardID(len(n.replicas)) {
		n.engines[g] = &script{level: level}
		n.replicas[g] = New(Config{Shard: g, Peers: []wire.Addr{portOf(0, g), portOf(1, g)}, Durability: durability, Journal: NoopJournal{}},
			n.engines[g], &MemoryDisk{}, UserSpace{})
	}
	return n
}

// arrive lets a frame of node 1 or of the client arrive at a port.
func (n *sharer) arrive(port wire.ShardID, kind wire.Kind, shard wire.ShardID, op wire.Op) {
	from, f := portOf(1, port), wire.Frame{Header: wire.Header{Kind: kind, Shard: shard, Sender: 1, Op: op}}
	if kind.FromClient() {
		from, f.Chosen = someClient, n.replicas[shard].proofs.For(someClient, 0)
	}
	data, _ := f.Append(nil)
	transport.Sort(transport.Datagram{Addr: from, Data: data}, port, func(g wire.ShardID, d transport.Datagram) { n.in[g] = append(n.in[g], d) })
}

// iterate lets each replica send a frame of a kind, and checks the datagrams.
func (n *sharer) iterate(kind wire.Kind, want ...string) {
	n.sent = nil
	for g, r := range n.replicas {
		switch {
		case kind.ToClient():
			n.engines[g].next.Replies = []Reply{{To: someClient, Kind: kind}}
		case kind != 0:
			n.engines[g].next.Send = []paxos.Envelope{{To: paxos.Everyone, Frame: wire.Frame{Header: wire.Header{Kind: kind, Shard: wire.ShardID(g), Op: 1}}}}
		}
		if err := r.StepWith(Instant{Now: n.now}, n.in[g], sharerPort{n, wire.ShardID(g)}, n.out); err != nil {
			panic(err)
		}
		n.in[g] = nil
	}
	n.out.Flush()
	slices.Sort(n.sent)
	if !slices.Equal(n.sent, want) {
		panic(fmt.Sprintf("%v: %s; want %s", kind, strings.Join(n.sent, ", "), strings.Join(want, ", ")))
	}
}

func (n *sharer) sendsApart(kind wire.Kind) {
	n.iterate(kind, fmt.Sprintf("0 to 0: %v 0", kind), fmt.Sprintf("1 to 1: %v 1", kind), fmt.Sprintf("2 to 2: %v 2", kind))
}

func (n *sharer) sendsThrough1(kind wire.Kind) {
	n.iterate(kind, fmt.Sprintf("1 to 1: %v 0 %[1]v 1 %[1]v 2", kind))
}

// withCarrier returns a node that has had an echo at the port of shard 1.
func withCarrier(level wire.Level, durability Durability) *sharer {
	n := newSharer(level, durability)
	n.sendsApart(wire.KindHeartbeat)
	n.arrive(1, wire.KindEcho, 1, 0)
	n.iterate(0)
	return n
}

// routingRules have the names of the mutants that they find.
var routingRules = map[string]func(){
	"old-members-get-shared": func() {
		n := withCarrier(feature.Shared-1, Sync)
		n.sendsApart(wire.KindHeartbeat)
		n.arrive(1, wire.KindRead, 1, wire.AsksToShare)
		n.iterate(0)
	},
	"kernel-entries-share": func() {
		n := withCarrier(feature.Shared, Async)
		n.sendsThrough1(wire.KindHeartbeat)
		n.sendsApart(wire.KindAccept)
		n = withCarrier(feature.Shared, Sync)
		n.sendsThrough1(wire.KindAccept)
		n.sendsApart(wire.KindViewChange)
	},
	"kernel-keeps-carrier": func() {
		n := withCarrier(feature.Shared, Async)
		for range 3 { // echoes for any shard keep it
			n.sendsThrough1(wire.KindHeartbeat)
			n.now = n.now.Add(sharerPatience)
			n.arrive(1, wire.KindEcho, 2, 0)
			n.iterate(0)
		}
		n.sendsThrough1(wire.KindHeartbeat)
		n.now = n.now.Add(sharerPatience)
		n.arrive(1, wire.KindAccepted, 1, 0)
		n.iterate(0)
		n.sendsApart(wire.KindHeartbeat)
	},
	"answer-from-own-port": func() {
		n := newSharer(feature.Shared, Sync)
		n.arrive(1, wire.KindRead, 1, wire.AsksToShare)
		n.iterate(0, "1 to client: Sharing 1")
		for g := range wire.ShardID(3) {
			n.arrive(1, wire.KindRead, g, 0)
			n.arrive(1, wire.KindHeartbeat, g, 0)
		}
		n.sendsThrough1(wire.KindEcho)
		n.iterate(wire.KindReadReply, "1 to client: ReadReply 0 ReadReply 1 ReadReply 2")
	},
	"detour-stays": func() {
		n := newSharer(feature.Shared, Sync)
		n.arrive(1, wire.KindRead, 0, 0)
		n.iterate(wire.KindReadReply, "1 to client: ReadReply 0 ReadReply 1", "2 to client: ReadReply 2")
		n.arrive(0, wire.KindRead, 0, 0)
		n.iterate(wire.KindReadReply, "0 to client: ReadReply 0", "1 to client: ReadReply 1", "2 to client: ReadReply 2")
	},
	"backlog-unfair": func() {
		var arrived intake
		var b backlog
		request, _ := (&wire.Frame{Header: wire.Header{Kind: wire.KindSubmit}}).Append(nil)
		flood := slices.Repeat([]transport.Datagram{{Data: request}}, recvBatch)
		for i := range 2 * fullIterations {
			arrived.add(flood) // at the carrier; each of 16 shards gets a part
			if taken := len(b.next(flood[:recvBatch/16], arrived.allow(16))); i >= fullIterations && taken != 1 {
				panic(fmt.Sprintf("one of 16 shards takes %d requests while the socket is full", taken))
			}
		}
	},
	"requests-fill-mailbox": func() {
		var m mailbox
		request, _ := (&wire.Frame{Header: wire.Header{Kind: wire.KindSubmit}}).Append(nil)
		heartbeat, _ := (&wire.Frame{Header: wire.Header{Kind: wire.KindHeartbeat}}).Append(nil)
		for m.dropped.Load() == 0 {
			m.put(transport.Datagram{Data: request})
		}
		m.put(transport.Datagram{Data: heartbeat})
		if all := m.take(); wire.KindOf(all[len(all)-1].Data) != wire.KindHeartbeat {
			panic("a flood of requests keeps out a heartbeat")
		}
	},
	"leader-ignores-its-disk": func() {
		for _, c := range []struct {
			acks   []wire.Op
			awaits bool
		}{{nil, true}, {[]wire.Op{0, 0, 0}, false}, {[]wire.Op{0, 5, 0}, true}, {[]wire.Op{0}, true}} {
			r := New(Config{Durability: Sync, Journal: NoopJournal{}}, &acknowledged{acks: c.acks}, &MemoryDisk{}, UserSpace{})
			if r.AwaitsDisk() != c.awaits {
				panic(fmt.Sprintf("with the acknowledgements %d, the replica awaits its disk: %v", c.acks, !c.awaits))
			}
		}
	},
}

// acknowledged is an engine whose log ends at op 5. Without acks it follows.
type acknowledged struct {
	NoopEngine
	acks []wire.Op
}

func (e *acknowledged) Acks(to []wire.Op) (wire.Op, []wire.Op) { return 5, append(to, e.acks...) }

func TestRoutingRules(t *testing.T) {
	for name, rule := range routingRules {
		if wrong := mutant.Complaint(rule); wrong != "" {
			t.Errorf("%s: %s", name, wrong)
		}
	}
}
