package client

import (
	"context"
	"errors"
	"net/netip"
	"slices"

	"github.com/anodekv/anode/internal/hosts"
	"github.com/anodekv/anode/paxos/transport"
	"github.com/anodekv/anode/paxos/wire"
	"github.com/anodekv/anode/shard"
	"github.com/anodekv/anode/txn"
)

// A client belongs to one founding of its cluster. The replicas of another one ignore it, so that
// it sees only silence. While calls go unanswered, it therefore asks the base ports of the nodes
// for their founding number. If they have another one, it ends as a whole: nothing that it knows of
// the layout, of sessions, versions and stamps holds there.

// ErrRefounded means that the nodes now belong to another founding of the cluster: they were
// started with empty data directories, or with those of another cluster. The client has closed
// itself, and the error is an [ErrClosed] too, or an [ErrOutcomeUnknown]. That of a watch is also
// an [ErrTooOld]. See [Client.Reopen].
var ErrRefounded = errors.New("the cluster was founded again since this client was opened, and has other data: open the client again")

const (
	// slowAfter is how long a call may be under way before the client asks the nodes. askEvery is
	// the least time that a round of questions takes.
	slowAfter = 250 * wire.Millisecond
	askEvery  = wire.Second
	// aloneRounds is for how many rounds only a cluster with other nodes must answer before it
	// counts as the successor.
	aloneRounds = 3
)

// Ping returns when a node of the cluster has answered. It needs no shard that serves. It fails
// with [ErrRefounded] if the cluster was founded again. A client that makes no calls does not
// notice that.
func (c *Client) Ping(ctx context.Context) error {
	l := c.loop
	l.mu.Lock()
	if l.probe.answered == nil {
		l.probe.answered = make(chan struct{})
	}
	answered := l.probe.answered
	l.probe.lookAt, l.probe.pinged = 0, true
	l.mu.Unlock()
	l.wake()
	select {
	case <-answered:
		return nil
	case <-l.stopped:
		return l.closed("ping", "")
	case <-ctx.Done():
		return &Error{Op: "ping", Shard: -1, Kind: contextKind(ctx.Err()), Cause: errNoAnswer, Context: ctx.Err()}
	}
}

// Reopen opens another client with the configuration of this one, which stays as it is. It fails
// with [ErrInvalid] if the configuration has a Conn.
func (c *Client) Reopen(ctx context.Context) (*Client, error) {
	if c.config.Conn != nil {
		return nil, newError("open", "", ErrInvalid, errors.New("a client with a Conn of its own cannot be reopened: call Open with a new one"))
	}
	return Open(ctx, c.config)
}

// probe asks the nodes for their founding number, in rounds.
type probe struct {
	keys     wire.Keys // from the configuration
	founding uint64
	members  []shard.Node // of the client's topology
	servers  []string     // from the configuration
	family   hosts.Family // of the nodes
	nodes    []*probed    // those that have a replica, then the leads
	nonce    wire.View    // of the present round

	lookAt, askAt wire.Time
	// token is that of the last call before the last look. cancelled: a call was cancelled since
	// the last round. pinged: Ping was called since the last look.
	token             uint64
	cancelled, pinged bool
	// silent counts the last rounds in which no node with a replica has answered for this founding,
	// and alone those in which only another cluster has.
	silent, alone int
	// answered is closed at the next answer of this founding. It is nil if nobody waits.
	answered chan struct{}
}

// probed is a base port, and its answer in the present round.
type probed struct {
	host           string
	port           uint16
	group, replica int   // one of its replicas, for the address
	lead           *lead // in place of a replica
	proof          wire.Op

	founding uint64       // 0 if there is no answer
	members  []shard.Node // of its cluster, if that is of another founding
}

func newProbe(d *discovery) probe {
	p := probe{keys: d.keys, founding: d.founding, nonce: d.nonce, members: d.topology.Nodes, servers: slices.Clone(d.cfg.Servers),
		family: d.family}
	for _, node := range d.topology.Nodes {
		for g := range d.topology.Groups {
			if r := slices.Index(d.topology.Groups[g].Members, node.Name); r >= 0 {
				p.nodes = append(p.nodes, &probed{host: node.Host, port: node.Port, group: g, replica: r, proof: d.proof})
				break
			}
		}
	}
	return p
}

// most reports whether more than half of some nodes have answered with a founding number in this
// round.
func (p *probe) most(members []shard.Node, founding uint64) bool {
	votes := 0
	for _, m := range members {
		if slices.ContainsFunc(p.nodes, func(n *probed) bool { return n.founding == founding && n.port == m.Port && n.host == m.Host }) {
			votes++
		}
	}
	return 2*votes > len(members)
}

// endRound forgets the answers. It reports whether a cluster with other nodes has taken the place
// of the client's.
func (p *probe) endRound() bool {
	own := func(n *probed) bool { return n.founding == p.founding }
	other := slices.ContainsFunc(p.nodes, func(n *probed) bool { return p.most(n.members, n.founding) })
	if p.alone++; !other || slices.ContainsFunc(p.nodes, own) {
		p.alone = 0
	}
	if p.askAt == 0 || slices.ContainsFunc(p.nodes, func(n *probed) bool { return own(n) && n.lead == nil }) {
		p.silent, p.nodes = 0, slices.DeleteFunc(p.nodes, func(n *probed) bool { return n.lead != nil })
	} else {
		p.silent++
		p.addLeads()
	}
	for _, n := range p.nodes {
		n.founding, n.members = 0, nil
	}
	p.nonce++
	return p.alone >= aloneRounds
}

func (l *loop) baseAddr(n *probed) wire.Addr {
	if n.lead != nil {
		return n.lead.addr
	}
	return netip.AddrPortFrom(l.addrs[n.group][n.replica].Addr(), n.port)
}

// tickProbe begins a round if there is a reason. A Ping only repeats the questions of a young
// round, whose answers may be on their way. The next flush sends the questions.
func (l *loop) tickProbe(now wire.Time) {
	p := &l.probe
	slow := p.cancelled || p.answered != nil || p.alone > 0
	for token := range l.pending {
		if slow = slow || token <= p.token; slow {
			break
		}
	}
	pinged := p.pinged
	p.token, p.lookAt, p.pinged = l.token, now.Add(slowAfter), false
	if !slow || now < p.askAt && !pinged || l.closing.Load() {
		return
	}
	if now >= p.askAt {
		if p.endRound() {
			l.refound()
			return
		}
		p.cancelled, p.askAt = false, now.Add(askEvery)
		l.lookUpLeads()
	}
	asked := map[wire.Addr]bool{}
	for _, n := range p.nodes {
		if to := l.baseAddr(n); !asked[to] {
			asked[to] = true
			l.askNode(n)
		}
	}
}

func (l *loop) askNode(n *probed) {
	f := topologyRequest(l.probe.nonce, n.proof)
	f.Op = wire.Op(l.probe.founding)
	if to := l.baseAddr(n); to.IsValid() {
		_ = l.out.Put(to, &f, l.probe.keys.Client) // the next round asks again
	}
}

// receiveProbe handles a datagram if it comes from a base port, and reports whether it does. One
// port may be known under several names.
func (l *loop) receiveProbe(in *transport.Datagram) (known bool) {
	p := &l.probe
	for _, n := range p.nodes {
		if l.baseAddr(n) != in.Addr {
			continue
		}
		transport.Each(in.Data, p.keys, func(f wire.Frame) {
			switch {
			case f.Kind == wire.KindChallenge && f.Chosen != n.proof:
				if n.proof = f.Chosen; !known {
					l.askNode(n)
				}
			case f.Kind == wire.KindTopologyReply && f.View == p.nonce && f.Op != 0:
				n.proof = f.Chosen
				l.countAnswer(n, uint64(f.Op), f.Body)
			}
		})
		known = true
	}
	return known
}

// countAnswer takes the answer of a node. A single node with the data directory of another cluster
// does not end the client.
func (l *loop) countAnswer(n *probed, founding uint64, topology []byte) {
	p := &l.probe
	if n.founding, n.members = founding, nil; founding == p.founding {
		if p.answered != nil && n.lead == nil {
			close(p.answered)
			p.answered = nil
		}
		return
	}
	var r txn.TopologyReply
	if txn.TopologyReplyBody.Decode(topology, &r) == nil {
		n.members = r.Topology.Nodes
	}
	if p.most(p.members, founding) {
		l.refound()
	}
}

// refound ends the loop. This turn may be made by the goroutine of a call.
func (l *loop) refound() {
	l.refounded.Store(true)
	l.wake()
}

// closed returns the error of a call that a client refuses because it has ended.
func (l *loop) closed(op, key string) *Error {
	if l.refounded.Load() {
		return newError(op, key, ErrClosed, ErrRefounded)
	}
	return newError(op, key, ErrClosed, nil)
}

// blameFounding gives the true cause to the error of a call that the end of the loop has cancelled.
func (l *loop) blameFounding(e *Error) *Error {
	if !l.refounded.Load() || !hasKind(e, ErrUnavailable, ErrOverloaded, ErrOutcomeUnknown) {
		return e
	}
	if e.Cause, e.Shard = ErrRefounded, -1; !hasKind(e, ErrOutcomeUnknown) {
		e.Kind = ErrClosed
	}
	return e
}
