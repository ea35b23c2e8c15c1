package server

import (
	"slices"
	"time"

	"github.com/anodekv/anode/internal/directory"
	"github.com/anodekv/anode/paxos/wire"
	"github.com/anodekv/anode/shard"
	"github.com/anodekv/anode/shard/admin"
	"github.com/anodekv/anode/shard/internal/health"
	"github.com/anodekv/anode/shard/replica"
)

// callerMissed is after how many questions without an answer a caller is forgotten.
const callerMissed = 20

// peer is what the discovery endpoint knows of another node.
type peer struct {
	shard.Node
	// addr is its base port in the view. called is where it has asked from, if that counts instead.
	addr, called wire.Addr
	// caller: it is not in the view, but has this node in its directory. See [discovery.meet].
	caller bool
	// often: it is asked as often as a silent node. See [directory.Node.Founds].
	often bool
	// proof is what it wants to see before it gives its directory.
	proof wire.Op
	// These are from its last answer, and 0 if it runs a version that lacks them.
	disk, digest, earlierDigest, layout uint64
	// told is the digest that this node had when it last asked.
	told uint64
	// informs: it has answered with the founding number of this node, so its facts are known.
	informs             bool
	askedAt, answeredAt time.Time
	missed              int // questions since then
	// foreignAt is when it last had another founding number than this node.
	foreignAt time.Time
	// heard is when it last sent a valid frame; at first, when this node learned of it.
	heard    time.Time
	rejected health.Rejected
}

// at returns where the node is asked.
func (p *peer) at() wire.Addr {
	if p.called.IsValid() {
		return p.called
	}
	return p.addr
}

func (d *discovery) find(name string) int {
	return slices.IndexFunc(d.peers, func(p peer) bool { return p.Name == name })
}

// addPeer returns the index of a node, which it adds if it is new.
func (d *discovery) addPeer(name string) int {
	if i := d.find(name); i >= 0 {
		return i
	}
	d.peers = append(d.peers, peer{Node: shard.Node{Name: name}, caller: true, heard: time.Now()})
	d.founding.others = append(d.founding.others, counterpart{nonce: drawNumber()})
	return len(d.peers) - 1
}

// follow makes the nodes of the latest view the peers, and forgets callers that have gone.
func (d *discovery) follow() {
	if v := d.facts.latest.Load(); v != d.view {
		d.view = v
		for _, node := range v.topology.Nodes {
			if node.Name == d.claim.Self.Name {
				continue
			}
			i := d.addPeer(node.Name)
			p := &d.peers[i]
			if addr := v.bases[node.Name]; p.addr != addr {
				p.addr, p.called, p.proof = addr, wire.Addr{}, 0
			}
			fact, _ := v.directory.Node(node.Name)
			p.Node, p.caller, p.often = node, false, fact.Founds && !v.directory.Founder(d.facts.disk)
		}
	}
	for i := len(d.peers) - 1; i >= 0; i-- {
		p := &d.peers[i]
		if p.missed > callerMissed {
			p.called = wire.Addr{}
		}
		if _, listed := d.view.bases[p.Name]; !listed && (!p.caller || !p.called.IsValid()) {
			d.solved(admin.Problem{Cause: admin.CauseOtherFounding, Member: p.Name})
			d.peers, d.founding.others = slices.Delete(d.peers, i, i+1), slices.Delete(d.founding.others, i, i+1)
		}
	}
}

// meet makes a peer of a node that belongs to a founding which this one does not know. The
// configuration may be out of date, and lack that node or its address. If this node is empty, it
// must not found a cluster then, but join that one. If it has founded one already, it must say so.
// The frame may be a recorded one, so only the answer to a question counts.
func (d *discovery) meet(from wire.Addr, got *directory.News) {
	own, theirs := d.founding.number, got.Directory.Founding
	if got.Name == "" || got.Name == d.claim.Self.Name || theirs == 0 || theirs == own {
		return
	}
	if own != 0 && (got.To != d.claim.Self.Name || d.find(got.Name) >= 0) {
		return
	}
	d.listenUntil = time.Time{}
	i := d.addPeer(got.Name)
	if p := &d.peers[i]; p.at() != from {
		p.called, p.missed, p.proof = from, 0, 0
	}
}

// silent returns the nodes that do not answer. Any goroutine may call it.
func (d *discovery) silent() (nodes []shard.Node) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for i := range d.peers {
		if p := &d.peers[i]; p.missed > 1 && !p.caller {
			fact, _ := d.view.directory.Node(p.Name)
			nodes = append(nodes, shard.Node{Name: p.Name, Host: fact.Host, Port: fact.Port})
		}
	}
	return nodes
}

// judge records a datagram from the base port of another node, and why it was rejected if it was.
// name is that of the sender, if it has told it.
func (d *discovery) judge(from wire.Addr, name string, why replica.Rejection) {
	for i := range d.peers {
		p := &d.peers[i]
		if p.at() != from || name != "" && name != p.Name {
			continue
		}
		now := time.Now()
		if p.rejected.Add(now, why); why == 0 {
			p.heard = now
		}
	}
}

// describePeers returns what is known of the other nodes. Any goroutine may call it.
func (d *discovery) describePeers() (all []health.Peer) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for i, p := range d.peers {
		if !p.caller {
			all = append(all, health.Peer{
				Name: p.Name, Heard: p.heard, Rejected: p.rejected,
				Foreign: d.foreign(i), WasForeign: time.Since(p.foreignAt) < health.RejectionTime+answerValidity,
			})
		}
	}
	return all
}
