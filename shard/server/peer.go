package server

import (
	"time"

	"github.com/anodekv/anode/paxos/wire"
	"github.com/anodekv/anode/shard/internal/health"
	"github.com/anodekv/anode/shard/replica"
)

// peer is what the discovery endpoint knows of another node.
type peer struct {
	// disk, digest and layout are those of its last answer, and 0 if it runs an earlier version.
	disk, digest, layout uint64
	answeredAt           time.Time
	missed               int // questions since then
	// foreignAt is when it last had another founding number than this node.
	foreignAt time.Time
	// heard is when it last sent a valid frame; at first, when this node started.
	heard    time.Time
	rejected health.Rejected
}

// judge records a datagram from the base port of another node, and why it was rejected if it was.
func (d *discovery) judge(from wire.Addr, why replica.Rejection) {
	for i, other := range d.nodes {
		if d.addr(other) != from {
			continue
		}
		now := time.Now()
		if d.peers[i].rejected.Add(now, why); why == 0 {
			d.peers[i].heard = now
		}
	}
}

// describePeers returns what is known of the other nodes. Any goroutine may call it.
func (d *discovery) describePeers() (all []health.Peer) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for i, p := range d.peers {
		all = append(all, health.Peer{
			Name: d.nodes[i].Name, Heard: p.heard, Rejected: p.rejected,
			Foreign: d.foreign(i), WasForeign: time.Since(p.foreignAt) < health.RejectionTime+answerValidity,
		})
	}
	return all
}
