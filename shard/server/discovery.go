package server

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/anodekv/anode/paxos/transport"
	"github.com/anodekv/anode/paxos/wire"
	"github.com/anodekv/anode/shard"
	"github.com/anodekv/anode/shard/admin"
	"github.com/anodekv/anode/shard/replica"
	"github.com/anodekv/anode/shard/status"
	"github.com/anodekv/anode/txn"
)

const (
	// foundingEvery is how often a node that waits for the founding number asks the others for it.
	// comparedEvery is how often a node that has it asks, to compare it with theirs and to notice
	// when they fall silent.
	foundingEvery = 50 * time.Millisecond
	comparedEvery = time.Second
)

// discovery is the discovery endpoint. At the node's base port it tells clients the layout of the
// cluster, and other nodes the founding number and the directory. It is the only place that uses
// the keys of the key file as they are.
type discovery struct {
	keys wire.Keys
	conn transport.Conn
	// gateway serves the clients that use only TCP, for this port and for those of the replicas.
	gateway *transport.Gateway
	out     *transport.Outbox
	reply   wire.Frame // to clients
	// proofs are for clients' addresses: the layout is sent only to an address that has proved
	// itself.
	proofs wire.AddressProofs
	// summary returns the node's latest status.
	summary     func() summary
	statusLimit statusLimit

	// nodes are the other nodes, in the order of founding.others.
	nodes   []shard.Node
	addr    func(shard.Node) wire.Addr // of a node's base port; not valid while it is not known
	report  func(*discovery)           // is called now and then to report the state of the founding
	founded chan uint64                // receives the number when it is known
	founder string                     // name of the node that draws the number
	facts   *facts

	openedAt time.Time

	mu         sync.Mutex
	founding   *founding
	peers      []peer // by node
	oldFounder oldFounder
	unnumbered bool      // another node has reported [facts.unnumbered]
	askedAt    time.Time // when others were asked last
	published  bool      // the number was sent to founded
	askAt      time.Time // when others are to be asked again
	counters   admin.DiscoveryStatus
	badFrames  [transport.Rejects]uint64
}

// openDiscovery opens the base port. number is the founding number on the disk, or 0.
func (n *Node) openDiscovery(run context.Context, number uint64) error {
	self, _ := n.cfg.Topology.Node(n.cfg.Name)
	addr := n.names.addr(self)
	n.cfg.sizes(addr)
	d := &discovery{
		keys: n.cfg.Keys, out: transport.NewOutbox(n.cfg.DatagramBytes), proofs: wire.NewAddressProofs(n.proofKey),
		addr: n.names.addr, report: n.reportFounding, founded: make(chan uint64, 1), founder: self.Name, facts: &n.facts,
	}
	n.summary.CompareAndSwap(nil,
		&summary{at: time.Now(), Node: status.Node{Name: n.cfg.Name, Starting: true}})
	d.summary = func() summary { return *n.summary.Load() }
	for _, other := range n.cfg.Topology.Nodes {
		if other.Name != self.Name {
			d.nodes = append(d.nodes, other)
			d.founder = min(d.founder, other.Name)
		}
	}
	d.openedAt = time.Now()
	d.peers = slices.Repeat([]peer{{heard: d.openedAt}}, len(d.nodes))
	d.founding = newFounding(number, d.founder == self.Name, len(d.nodes), drawNumber)
	if d.founding.number != number { // there is no other node
		d.beginDirectory(true)
	}
	d.reply.Kind, d.reply.Cluster = wire.KindTopologyReply, wire.ClusterID(n.cfg.Topology.Cluster)
	d.reply.Body = txn.TopologyReplyBody.Append(nil, &txn.TopologyReply{Topology: n.cfg.Topology})
	if len(d.reply.Body) > wire.MaxBody {
		return fmt.Errorf("the topology takes %d bytes, more than the %d of one frame: use fewer shards or shorter names", len(d.reply.Body), wire.MaxBody)
	}
	var err error
	if d.conn, err = transport.ListenDatagrams(addr, transport.Options{}); err != nil {
		return err
	}
	if d.gateway, err = transport.ListenGateway(addr, n.cfg.Keys); err != nil {
		_ = d.conn.Close()
		return err
	}
	d.conn = d.gateway.Attach(d.conn)
	n.discovery.Store(d)
	n.cfg.Log.Info("the node listens", "address", addr.String())
	n.reportFounding(d)
	n.goWithDisk(run, func(run context.Context) { n.keepDirectory(run, d) })
	n.wg.Go(func() {
		if err := d.serve(run); err != nil {
			n.cfg.Log.Error("the node's base port has closed", "error", err)
		}
	})
	return nil
}

// serve answers until the context ends. The port is free again when it returns, so that the node
// can be started again at once.
func (d *discovery) serve(run context.Context) error {
	defer func() { _ = d.conn.Close() }()
	defer d.gateway.Close()
	stop := context.AfterFunc(run, d.conn.Wake)
	defer stop()
	in := make([]transport.Datagram, 16)
	for run.Err() == nil {
		wait := d.ask(time.Now())
		if err := d.out.Flush(d.conn); err != nil && !errors.Is(err, transport.ErrAddress) {
			return err
		}
		n, err := d.conn.Recv(in, wait)
		if err != nil {
			return err
		}
		for i := range in[:n] {
			d.answer(&in[i])
		}
	}
	return nil
}

// answer answers one datagram. Unless the sender's address is proved, the answer is no larger than
// the question.
func (d *discovery) answer(in *transport.Datagram) {
	d.mu.Lock()
	defer d.mu.Unlock()
	now := time.Now().UnixNano()
	var reply wire.Frame
	var why replica.Rejection
	_, bad := transport.Each(in.Data, d.keys, func(f wire.Frame) {
		switch {
		case f.Kind == wire.KindTopology && d.proofs.Valid(in.Addr, now, f.Chosen):
			d.counters.Answered++
			reply = d.answerTopology(&f)
		case f.Kind == wire.KindStatus && d.proofs.Valid(in.Addr, now, f.Chosen):
			// A client that asks for the layout, too, wants to know whether this node can answer.
			reply = wire.Frame{}
			d.answerStatus(in.Addr, &f, d.proofs.For(in.Addr, now))
		case f.Kind == wire.KindTopology, f.Kind == wire.KindStatus:
			d.counters.Challenged++
			reply = wire.Frame{Header: wire.Header{Kind: wire.KindChallenge, Cluster: d.reply.Cluster}}
		case f.Kind == wire.KindFounding && f.Cluster == d.reply.Cluster:
			reply = d.answerNode(in.Addr, &f)
		case f.Kind == wire.KindFoundingReply && f.Cluster == d.reply.Cluster:
			d.learn(&f)
		default:
			d.counters.WrongPort++
			if f.Cluster != d.reply.Cluster {
				why = replica.OtherCluster
			}
		}
	})
	if reply.Kind != 0 {
		if !reply.Kind.FromReplica() {
			reply.Chosen = d.proofs.For(in.Addr, now)
		}
		_ = d.out.Put(in.Addr, &reply, d.keys.For(reply.Kind)) // if the outbox is full the answer is lost, and the question is repeated
	}
	if bad != transport.RejectNone {
		d.badFrames[bad]++
		why = replica.RejectionOf(bad)
	}
	d.judge(in.Addr, why)
}

// answerTopology returns the answer to a client's question for the layout, see [wire.KindTopology].
// A node that differs from the majority, or cannot tell yet, keeps its number to itself, so that no
// client takes it.
func (d *discovery) answerTopology(question *wire.Frame) wire.Frame {
	reply := d.reply
	reply.View, reply.Op = question.View, wire.Op(d.founding.number)
	switch {
	case d.founding.number != 0 && d.outvoted():
		reply.Op, reply.Incarnation = 0, 1
	case question.Op != 0 && question.Op == reply.Op:
		reply.Body = nil
	case d.unconfirmed():
		reply.Op = 0
	}
	return reply
}

// Discovery counts the questions at the node's base port.
func (n *Node) Discovery() admin.DiscoveryStatus {
	d := n.discovery.Load()
	if d == nil {
		return admin.DiscoveryStatus{}
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	out := d.counters
	out.Rejected = byReason[transport.Reject](d.badFrames[:])
	out.Tunnels = d.gateway.Stats()
	return out
}
