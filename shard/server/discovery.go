package server

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/anodekv/anode/internal/auth/login"
	"github.com/anodekv/anode/internal/transport"
	"github.com/anodekv/anode/internal/wait"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/internal/wire/seal"
	"github.com/anodekv/anode/shard/admin"
	"github.com/anodekv/anode/shard/gossip"
	"github.com/anodekv/anode/shard/health"
	"github.com/anodekv/anode/shard/replica"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/metadata"
)

// comparedEvery is how often nodes compare their entries.
const comparedEvery = time.Duration(gossip.AskEvery)

// discovery is the discovery endpoint. At the node's base port it tells clients the layout of the
// cluster, and other nodes the bootstrap number and the metadata. It is the only place that uses
// the keys of the key file as they are.
type discovery struct {
	node *Node
	keys wire.Keys
	mode wire.Encryption
	// cipher is nil without keys.
	cipher *seal.Cipher
	logins *loginService
	conn   transport.Conn
	// gateway serves the clients that use only TCP, for this port and for those of the replicas.
	gateway *transport.Gateway
	out     *transport.Outbox
	cluster wire.ClusterID
	// proofs are for clients' addresses: the layout is sent only to an address that has proved
	// itself.
	proofs      wire.AddressProofs
	statusLimit statusLimit
	entries     *entries
	records     recordsReader
	reply       topologyReply

	// mu protects the fields below. Only the goroutine of the port changes them.
	mu sync.Mutex
	// rejected has the base ports of other nodes whose last datagram was rejected.
	rejected  map[wire.Addr]health.Rejected
	stranger  health.Stranger
	counters  admin.DiscoveryStatus
	badFrames [transport.Rejects]uint64
}

// openDiscovery opens the base port.
func (n *Node) openDiscovery(run context.Context) error {
	addr, stored := n.entries.ownAddr(), &n.view().Metadata
	if err := n.cfg.checkReach(addr.Addr()); err != nil {
		return err
	}
	n.cfg.sizes(addr)
	d := &discovery{
		keys: n.cfg.Keys, out: transport.NewOutbox(n.cfg.DatagramBytes), proofs: wire.NewAddressProofs(n.proofKey), cluster: wire.ClusterID(stored.Cluster),
		entries: &n.entries, rejected: map[wire.Addr]health.Rejected{},
	}
	d.node, d.mode, d.cipher, d.logins = n, n.cfg.Encryption, seal.NewCipher(n.secrets, nil), newLoginService(n)
	d.out.SetCipher(d.cipher)
	var err error
	if d.conn, err = transport.ListenDatagrams(addr, transport.Options{PacketBytes: n.packetBytes}); err != nil {
		return err
	}
	if d.gateway, err = transport.ListenGateway(addr, n.cfg.Keys); err != nil {
		_ = d.conn.Close()
		return err
	}
	d.gateway.SetUsers(func(id wire.CredentialID) (psk [32]byte, ok bool) {
		if record, _ := d.logins.find(id); record != nil {
			return record.PSK, true
		}
		return psk, false
	})
	d.conn = d.gateway.Attach(d.conn)
	d.entries.use(func(c *gossip.Core) {
		d.entries.wake = d.conn.Wake
		c.Start(d.entries.now())
	})
	n.discovery.Store(d)
	n.cfg.Log.Info("the node listens", "address", addr.String())
	d.gossip()
	n.goWithDisk(run, d.entries.keep)
	n.wg.Go(func() { d.logins.run(run, d.conn.Wake) })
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
		pause := d.gossip()
		d.askRecords(time.Now())
		d.logins.flush(d.conn)
		if err := d.out.Flush(d.conn); err != nil && !errors.Is(err, transport.ErrAddress) {
			return err
		}
		n, err := d.conn.Recv(in, pause)
		if err != nil {
			return err
		}
		for i := range in[:n] {
			d.answer(&in[i])
		}
	}
	return nil
}

// gossip carries out what the core has ready, and returns the time until its next tick.
func (d *discovery) gossip() (pause time.Duration) {
	f := d.entries
	ready := query(f, func(c *gossip.Core) gossip.Ready {
		pause = time.Duration(c.Tick(f.now()))
		return c.Ready()
	})
	for _, m := range ready.Send {
		frame := wire.Frame{Header: m.Header}
		frame.Cluster = d.cluster
		if m.Kind == wire.KindBootstrapReply {
			login.SetMode(&frame.Header, d.mode)
		}
		if m.News != nil {
			frame.Body = wire.AppendValue(nil, m.News)
		}
		_ = d.out.Put(m.Addr, &frame, d.keys.Replica) // what is lost is asked again
	}
	if ready.Save {
		wait.Wake(f.changed)
	}
	for _, from := range ready.Commands {
		d.auditCommand("by", "replica key", "from", from.String())
	}
	for _, name := range ready.Gone {
		f.problems.Remove(admin.Problem{Cause: admin.CauseOtherBootstrap, Member: name})
	}
	if ready.Report {
		d.reportBootstrap()
	}
	if ready.Named {
		close(f.named)
	}
	if ready.Refusal != nil {
		f.refusal = refusal(ready.Refusal, f.cfg.dataPath())
		close(f.refused)
	}
	return pause
}

// answer answers one datagram. Unless the sender's address is proved, the answer is no larger than
// the question.
func (d *discovery) answer(in *transport.Datagram) {
	d.mu.Lock()
	defer d.mu.Unlock()
	now := time.Now().UnixNano()
	if wire.KindOf(in.Data) == wire.KindLogin && d.cipher != nil {
		d.receiveLogin(in, now)
		return
	}
	var reply wire.Frame
	var why replica.Rejection
	good, bad := transport.EachWith(in.Data, d.keys, d.cipher, func(f wire.Frame) {
		switch {
		case f.Kind == wire.KindTopology, f.Kind == wire.KindStatus, f.Kind == wire.KindMetadata:
			// Only the last one counts: a client that asks for the layout before the status wants
			// to know whether this node can answer.
			reply = d.answerClient(in.Addr, &f, now)
		case (f.Kind == wire.KindRecords || f.Kind == wire.KindRecordsReply) && f.Cluster == d.cluster:
			d.exchangeRecords(in.Addr, &f)
		case (f.Kind == wire.KindBootstrap || f.Kind == wire.KindBootstrapReply) && f.Cluster == d.cluster:
			m := gossip.Message{Addr: in.Addr, Header: f.Header, News: new(metadata.ReadNews(f.Body)), Bytes: len(f.Body)}
			d.entries.use(func(c *gossip.Core) { c.Step(d.entries.now(), now, &m) })
		default:
			d.counters.WrongPort++
			if f.Cluster != d.cluster {
				why = replica.OtherCluster
			}
		}
	})
	if reply.Kind != 0 {
		reply.Chosen = d.proofs.For(in.Addr, now)
		_ = d.out.Put(in.Addr, &reply, d.keys.For(reply.Kind)) // if the outbox is full the answer is lost, and the question is retransmitted
	}
	if bad == transport.RejectMAC && good == 0 && d.cipher != nil && d.promptLogin(in, now) {
		return
	}
	if bad != transport.RejectNone {
		d.badFrames[bad]++
		why = replica.RejectionOf(bad)
	}
	if why == 0 {
		delete(d.rejected, in.Addr)
	} else if slices.ContainsFunc(d.entries.peers(), func(p gossip.Peer) bool { return p.At() == in.Addr }) {
		rejected := d.rejected[in.Addr]
		rejected.Add(time.Now(), why)
		d.rejected[in.Addr] = rejected
	} else if why == replica.WrongKey && wire.KindOf(in.Data) == wire.KindBootstrap {
		d.stranger.Addr = in.Addr
		d.stranger.Add(time.Now(), why)
	}
}

// describeStranger returns the last node with another key that has called, and that this node does
// not know. Any goroutine may call it.
func (d *discovery) describeStranger() health.Stranger {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.stranger
}

// describePeers returns what is known of the other nodes. Any goroutine may call it.
func (d *discovery) describePeers() (all []health.Peer) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, p := range d.entries.peers() {
		if !p.Caller {
			all = append(all, health.Peer{
				Name: p.Name, Heard: d.entries.startedAt.Add(time.Duration(p.Heard)), Rejected: d.rejected[p.At()],
				Foreign: p.Foreign, WasForeign: d.entries.now().Sub(p.ForeignAt) < wire.Duration(health.RejectionTime)+gossip.AnswerValidity,
			})
		}
	}
	return all
}

// topologyReply is the encoded answer to clients that ask for the layout.
type topologyReply struct {
	body   []byte
	digest uint64
	// view and entries, a digest, are what it was made from.
	view    *gossip.View
	entries uint64
}

// renew brings the reply up to date.
func (r *topologyReply) renew(v *gossip.View, f *entries) {
	if known, digest := f.file(); r.view != v || r.entries != digest {
		body := txn.TopologyReplyBody.Append(nil, new(v.TopologyReply(known.Metadata.Slots)))
		*r = topologyReply{body, txn.TopologyDigest(body), v, digest}
	}
}

// answerTopology returns the answer to a client's question for the layout, see [wire.KindTopology].
// A node that differs from the majority, or cannot tell yet, keeps its number to itself, so that no
// client takes it.
func (d *discovery) answerTopology(question *wire.Frame) wire.Frame {
	v, standing := d.entries.view(), d.entries.standing()
	d.reply.renew(v, d.entries)
	reply := wire.Frame{Header: wire.Header{Kind: wire.KindTopologyReply, Cluster: d.cluster, View: question.View}, Body: d.reply.body}
	// Until then the view and the mode may be only what the configuration says.
	if wait.Closed(d.entries.named) && !d.node.status.provisional.Load() {
		reply.Op = wire.Op(v.Metadata.Bootstrap)
	}
	var request txn.TopologyRequest
	_ = txn.TopologyRequestBody.Decode(question.Body, &request) // then the client knows nothing
	switch {
	case standing.Number != 0 && standing.Outvoted:
		reply.Op, reply.Incarnation = 0, 1
	case question.Op != 0 && question.Op == reply.Op && (request.Known == 0 || request.Known == d.reply.digest):
		reply.Body = nil
	case standing.Unconfirmed:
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
