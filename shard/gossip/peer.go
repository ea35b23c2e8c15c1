package gossip

import (
	"slices"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn/metadata"
	"github.com/anodekv/anode/txn/topology"
)

// callerMissed is after how many questions without an answer a caller is forgotten.
const callerMissed = 20

// Peer is what a node knows of another one.
type Peer struct {
	// Node has the host and the port that its entry names.
	topology.Node
	// Addr is its base port in the view. called is where it has asked from, if that counts instead.
	Addr, called wire.Addr
	// Caller: it is not in the view, but has this node in its metadata. See [Core.meet].
	Caller bool
	// Informs: it has answered with the bootstrap number of this node, so its entries are known.
	Informs bool
	// Missed counts the questions since its last answer.
	Missed int
	// Heard is when it last sent a message; at first, when this node learned of it. ForeignAt is
	// when it last had another bootstrap number than this node.
	Heard, ForeignAt wire.Time
	// Number and Foreign are set only by [Core.Peers]. See [Core.numberOf] and [Core.foreign].
	Number  uint64
	Foreign bool

	// often: it is asked as often as a silent node. See [metadata.Node.Bootstraps].
	often bool
	// proof is what it wants to see before it gives its metadata.
	proof wire.Op
	// These are from its last answer.
	disk, digest, layout uint64
	// told is the digest that this node had when it last asked.
	told                uint64
	askedAt, answeredAt wire.Time
}

// At returns where the node is asked.
func (p *Peer) At() wire.Addr {
	if p.called.IsValid() {
		return p.called
	}
	return p.Addr
}

// Peers describes the other nodes.
func (c *Core) Peers() []Peer {
	all := slices.Clone(c.peers)
	for i := range all {
		all[i].Number, all[i].Foreign = c.numberOf(i), c.foreign(i)
	}
	return all
}

// Silent returns the nodes of the view that have sent nothing for a while.
func (c *Core) Silent() (names []string) {
	for i := range c.peers {
		if p := &c.peers[i]; !p.Caller && c.now.Sub(p.Heard) > AnswerValidity {
			names = append(names, p.Name)
		}
	}
	return names
}

// sender returns the index of the node that has sent a message, or -1.
func (c *Core) sender(m *Message) int {
	return slices.IndexFunc(c.peers, func(p Peer) bool { return p.At() == m.Addr && (m.News.Name == "" || m.News.Name == p.Name) })
}

func (c *Core) find(name string) int {
	return slices.IndexFunc(c.peers, func(p Peer) bool { return p.Name == name })
}

// addPeer returns the index of a node, which it adds if it is new.
func (c *Core) addPeer(name string) int {
	if i := c.find(name); i >= 0 {
		return i
	}
	c.peers = append(c.peers, Peer{Node: topology.Node{Name: name}, Caller: true, Heard: c.now, ForeignAt: never, askedAt: never, answeredAt: never})
	c.bootstrap.others = append(c.bootstrap.others, counterpart{nonce: c.cfg.Draw()})
	return len(c.peers) - 1
}

// follow makes the nodes of the latest view the peers, and forgets callers that have gone.
func (c *Core) follow() {
	if v := c.view; v != c.followed {
		c.followed = v
		for _, node := range v.Topology.Nodes {
			if node.Name == c.claim.Self.Name {
				continue
			}
			i := c.addPeer(node.Name)
			p := &c.peers[i]
			if addr := v.Bases[node.Name]; p.Addr != addr {
				p.Addr, p.called, p.proof = addr, wire.Addr{}, 0
			}
			entry, _ := v.Metadata.Node(node.Name)
			p.Host, p.Port = entry.Host, entry.Port
			p.Caller, p.often = false, entry.Bootstraps && !v.Metadata.BootstrapNode(c.claim.Self.Disk)
		}
	}
	for i := len(c.peers) - 1; i >= 0; i-- {
		p := &c.peers[i]
		if p.Missed > callerMissed {
			p.called = wire.Addr{}
		}
		if _, listed := c.view.Bases[p.Name]; !listed && (!p.Caller || !p.called.IsValid()) {
			c.ready.Gone = append(c.ready.Gone, p.Name)
			c.peers, c.bootstrap.others = slices.Delete(c.peers, i, i+1), slices.Delete(c.bootstrap.others, i, i+1)
		}
	}
}

// meet makes a peer of a node that belongs to a bootstrap which this one does not know. The
// configuration may be out of date, and lack that node or its address. If this node is empty, it
// must not found a cluster then, but join that one. If it has bootstrapped one already, it must say
// so. The frame may be a recorded one, so only the answer to a question counts.
func (c *Core) meet(from wire.Addr, got *metadata.News) {
	own, theirs := c.bootstrap.number, got.Metadata.Bootstrap
	if got.Name == "" || got.Name == c.claim.Self.Name || theirs == 0 || theirs == own {
		return
	}
	if own != 0 && (got.To != c.claim.Self.Name || c.find(got.Name) >= 0) {
		return
	}
	c.listenUntil = never
	i := c.addPeer(got.Name)
	if p := &c.peers[i]; p.At() != from {
		p.called, p.Missed, p.proof = from, 0, 0
	}
}

// Standing compares the bootstrap number of a node with those of the others.
type Standing struct {
	// Number is that of the node, and Majority that of more than half of all nodes. Each may be 0.
	Number, Majority uint64
	// See [Core.outvoted] and [Core.unconfirmed].
	Outvoted, Unconfirmed bool
	// Recalled is that of [Config]. BootstrapNode: the cluster was bootstrapped with this data
	// metadata. Unnumbered: it had served before, without a number.
	Recalled, BootstrapNode, Unnumbered bool
}

// Standing returns the present standing of the node.
func (c *Core) Standing() Standing {
	bootstrapNode := c.known.BootstrapNode(c.claim.Self.Disk)
	return Standing{
		Number: c.bootstrap.number, Majority: c.majority(), Outvoted: c.outvoted(), Unconfirmed: c.unconfirmed(),
		Recalled: c.cfg.Recalled, BootstrapNode: bootstrapNode, Unnumbered: c.cfg.Unnumbered || bootstrapNode && c.unnumbered,
	}
}

// numberOf returns the bootstrap number of another node, or 0 if it has none or is silent.
func (c *Core) numberOf(i int) uint64 {
	if c.now.Sub(c.peers[i].answeredAt) > AnswerValidity {
		return 0
	}
	return c.bootstrap.others[i].number
}

// foreign reports whether another node answers with another bootstrap number than this one has.
func (c *Core) foreign(i int) bool {
	own, theirs := c.bootstrap.number, c.numberOf(i)
	return own != 0 && theirs != 0 && theirs != own
}

// majority returns the bootstrap number that more than half of all nodes have, or 0.
func (c *Core) majority() uint64 {
	nodes := map[uint64]int{c.bootstrap.number: 1}
	for i := range c.peers {
		nodes[c.numberOf(i)]++
	}
	for number, count := range nodes {
		if 2*count > len(c.peers)+1 {
			return number
		}
	}
	return 0
}

// outvoted reports whether more than half of all nodes belong to one other bootstrap. A node that
// is a cluster of its own is outvoted by one other that counts it in.
func (c *Core) outvoted() bool {
	most := c.majority()
	if len(c.peers) == 1 && c.peers[0].Caller && c.foreign(0) {
		return true
	}
	return most != 0 && most != c.bootstrap.number
}

// doubtTime is for how long after its start a node waits for the others to confirm its number.
const doubtTime = 2 * wire.Second

// unconfirmed reports whether the node has just started with a stored number, and may yet turn out
// to differ from the majority.
func (c *Core) unconfirmed() bool {
	return c.cfg.Recalled && c.now.Sub(c.startedAt) < doubtTime && c.majority() == 0 &&
		slices.ContainsFunc(c.peers, func(p Peer) bool { return p.answeredAt == never })
}
