package sim

import (
	"net/netip"
	"slices"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/slots"
	"github.com/anodekv/anode/txn/topology"
)

// layout is what a driver knows about the nodes.
type layout struct {
	known txn.TopologyReply
	addrs [][]wire.Addr // by shard and replica
}

func (l *layout) set(known txn.TopologyReply) {
	l.known, l.addrs = known, make([][]wire.Addr, len(known.Topology.Groups))
	for g, shard := range known.Topology.Groups {
		for r := range shard.Members {
			ip, port, _ := known.Topology.Endpoint(topology.ReplicaRef{Group: topology.ID(g), Replica: uint16(r)})
			addr, _ := netip.ParseAddr(ip) // a node that has lost its address to another one has none
			l.addrs[g] = append(l.addrs[g], netip.AddrPortFrom(addr, port))
		}
	}
}

func (l *layout) replicas(g wire.ShardID) int {
	if int(g) >= len(l.addrs) {
		return 0
	}
	return len(l.addrs[g])
}

// sameSlots reports whether another layout has the same shards, with the same slots.
func (l *layout) sameSlots(other *layout) bool {
	return len(l.addrs) == len(other.addrs) && slices.EqualFunc(l.known.Slots, other.known.Slots, func(a, b slots.Entry) bool {
		return a.Shard == b.Shard && a.Version == b.Version && a.Removed == b.Removed
	})
}

// differs reports whether another layout has other members or addresses for a shard.
func (l *layout) differs(other *layout, g wire.ShardID) bool {
	if l.replicas(g) == 0 || other.replicas(g) == 0 {
		return false // see sameSlots
	}
	return l.known.Epoch(g).Configuration() != other.known.Epoch(g).Configuration() || !slices.Equal(l.addrs[g], other.addrs[g])
}

// keepUp gives a driver the present credential and layout. One that does not follow changes may not
// find a leader any more, so an operator restarts it. During the faults that takes a second on
// average.
func (d *driver) keepUp() {
	c := d.s.c
	if d.ticket.credential != c.credentialOf(d.user) {
		d.restart()
	}
	if c.changes == nil {
		return
	}
	present := &c.changes.present
	sameSlots := d.layout.sameSlots(present)
	relocated := slices.DeleteFunc(c.shardIDs(), func(g wire.ShardID) bool { return !d.layout.differs(present, g) })
	switch {
	case sameSlots && len(relocated) == 0:
	case d.follows:
		d.layout = *present
		if !sameSlots {
			d.coord.SetLayout(d.now(), d.layout.known.Layout())
			d.record.noteLayout(d.coord.Layout())
		}
		for _, g := range relocated {
			d.coord.Relocate(d.now(), g)
		}
		d.plan()
	case d.s.healed || (d.misled || len(relocated) > 0) && c.w.chance(float64(driverTick)/float64(wire.Second)):
		d.layout = *present
		d.restart()
	}
}
