package conn

import (
	"context"
	"errors"
	"slices"

	"github.com/anodekv/anode/internal/env"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/coordinator/times"
	"github.com/anodekv/anode/txn/topology"
)

// A client belongs to one bootstrap of its cluster. The replicas of another one ignore it, so that
// it sees only silence. While calls go unanswered, it therefore asks the base ports of the nodes
// for their bootstrap number. If they have another one, it ends as a whole: nothing that it knows
// of the layout, of sessions, versions and stamps holds there.

// ErrRefounded is the cause of such an end.
var ErrRefounded = errors.New("the cluster was founded again since this client was opened, and has other data: open the client again")

// aloneRounds is for how many rounds only a cluster with other nodes must answer before it
// counts as the successor.
const aloneRounds = 3

// Ping returns nil when a node of the cluster has answered, or else [ErrClosed] or [ErrNoAnswer].
func (c *Conn) Ping(ctx context.Context) error {
	if !c.env.Wait(ctx, c.ping(), env.Forever) {
		return ErrNoAnswer
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.over {
		return ErrClosed
	}
	return nil
}

// ping asks the nodes. The result is closed when one has answered, or the loop has ended.
func (c *Conn) ping() <-chan struct{} {
	defer c.wake()
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.over {
		return c.stopped
	}
	if c.probe.answered == nil {
		c.probe.answered = make(chan struct{})
	}
	c.probe.lookAt, c.probe.pinged = 0, true
	return c.probe.answered
}

// probe asks the nodes for their bootstrap number, in rounds.
type probe struct {
	nonce wire.View // of the present round

	lookAt, askAt wire.Time
	// token is that of the last call before the last look. cancelled: a call was cancelled since
	// the last round. pinged: Ping was called since the last look.
	token             uint64
	cancelled, pinged bool
	// silent: in the last round no node with a replica has answered for this bootstrap. alone
	// counts the last rounds in which only another cluster has answered.
	silent bool
	alone  int
	// answered is closed at the next answer of this bootstrap. It is nil if nobody waits.
	answered chan struct{}
}

// endPings lets the calls of Ping return.
func (p *probe) endPings() {
	if p.answered != nil {
		close(p.answered)
		p.answered = nil
	}
}

// most reports whether more than half of some nodes have answered with a bootstrap number in this
// round.
func (all basePorts) most(members []topology.Node, bootstrap uint64) bool {
	votes := 0
	for _, m := range members {
		if n := all.find(m.Host, m.Port); n != nil && n.bootstrap == bootstrap {
			votes++
		}
	}
	return 2*votes > len(members)
}

// endRound forgets the answers. It reports whether a cluster with other nodes has taken the place
// of the client's. The successor of a silent cluster need not have the old addresses, so the next
// round also asks the nodes of the other bootstraps that have answered.
func (p *probe) endRound(f *follower) bool {
	own := func(n *basePort) bool { return n.bootstrap == f.bootstrap }
	other := slices.ContainsFunc(f.ports, func(n *basePort) bool { return f.ports.most(n.members, n.bootstrap) })
	if p.alone++; !other || slices.ContainsFunc(f.ports, own) {
		p.alone = 0
	}
	p.silent = p.askAt != 0 && !slices.ContainsFunc(f.ports, func(n *basePort) bool { return own(n) && n.roles&roleMember != 0 })
	if !p.silent {
		f.ports.assign(roleLead, func() {})
	}
	for _, n := range f.ports {
		for i := 0; p.silent && i < len(n.members); i++ {
			f.ports.add(n.members[i].Host, n.members[i].Port, roleLead)
		}
		n.bootstrap, n.members = 0, nil
	}
	p.nonce++
	return p.alone >= aloneRounds
}

// tickProbe begins a round if there is a reason. A Ping only retransmits the questions of a young
// round, whose answers may be on their way.
func (c *Conn) tickProbe(now wire.Time) {
	p := &c.probe
	slow := p.cancelled || p.answered != nil || p.alone > 0
	for _, token := range c.pending.Numbers() {
		if slow = slow || token <= p.token; slow {
			break
		}
	}
	pinged := p.pinged
	p.token, p.lookAt, p.pinged = c.token, now.Add(times.BootstrapAfter+2*c.coord.Congestion()), false
	if !slow || now < p.askAt && !pinged || c.closing.Load() {
		return
	}
	if now >= p.askAt {
		if p.endRound(&c.follower) {
			c.rebootstrap()
			return
		}
		p.cancelled, p.askAt = false, now.Add(times.BootstrapEvery)
	}
	for _, n := range c.follower.ports {
		if p.silent || n.roles&roleMember != 0 {
			c.ask(now, n)
		}
	}
}

// countAnswer takes the answer of a node in the present round. A single node with the data
// directory of another cluster does not end the client.
func (c *Conn) countAnswer(n *basePort, bootstrap uint64, topology []byte) {
	f := &c.follower
	if n.bootstrap, n.members = bootstrap, nil; bootstrap == f.bootstrap {
		return
	}
	var r txn.TopologyReply
	if txn.TopologyReplyBody.Decode(topology, &r) == nil {
		n.members = r.Topology.Nodes
	}
	if f.ports.most(f.known.Topology.Nodes, bootstrap) {
		c.rebootstrap()
	}
}

// rebootstrap ends the loop.
func (c *Conn) rebootstrap() { c.endWith(ErrRefounded) }
