package membership

import (
	"errors"
	"math"
	"net/netip"
	"slices"

	"github.com/anodekv/anode/cmd/anode/internal/overview"
	"github.com/anodekv/anode/internal/printable"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/shard/server"
	"github.com/anodekv/anode/txn/metadata"
	"github.com/anodekv/anode/txn/slots"
	"github.com/anodekv/anode/txn/topology"
)

const (
	// moveRoom is the divisor of the room for data for the part that must be free while slots move,
	// because their keys are in memory twice.
	moveRoom = 8
	// replicaMemory is the least that a node's memory limit must have for each replica: its buffers
	// and its log take half of that.
	replicaMemory = 32 << 20
)

// checkSlots refuses a plan whose slots could not move.
func (s State) checkSlots(p *Proposal) error {
	next := p.applied(s.Metadata)
	if p.Resharding == nil || SameSlots(&p.Plan, &s.Metadata.Plan) {
		return nil
	}
	if err := s.checkNodes(); err != nil {
		return err
	}
	var closed []uint32
	for _, one := range p.Resharding.Shares {
		if !s.forms(one.Shard) && !s.Cluster.Shard(one.Shard).Serves() {
			closed = append(closed, one.Shard)
		}
	}
	if len(closed) > 0 {
		return Passing{printable.Errorf("%s %s not serve, so slots cannot move\nHint: 'anode status' says why", overview.ShardList(closed), overview.Plural(len(closed), "does", "do"))}
	}
	err := next.CheckPorts()
	if err != nil {
		return printable.Errorf("%w\nHint: choose fewer shards, or restart nodes at other ports with --address", err)
	}
	for i := range s.Cluster.Nodes {
		if n := &s.Cluster.Nodes[i]; n.Error == "" {
			err = errors.Join(err, s.checkSlotRoom(n, next))
		}
	}
	return err
}

// checkSlotRoom refuses a plan for whose shards a node has no room. Those that become empty stay
// for a while, and each replica leaves less room for data.
func (s State) checkSlotRoom(n *overview.Node, next *metadata.Metadata) error {
	var now, final, arriving slots.Set
	added := 0
	for g, set := range next.FinalSlots() {
		id := wire.ShardID(g)
		has, gets := slices.Contains(next.Shard(id).Members, n.Node), slices.Contains(next.Wanted(id), n.Node)
		if has {
			now = now.Union(next.SlotsOf(id).Slots)
		}
		if gets {
			final, arriving = final.Union(set), arriving.Union(next.Awaited(id))
		}
		if gets && !has {
			added++
		}
	}
	r := n.Report()
	replicas, data := len(r.Replicas)+added, max(s.sizeOf(now).memory, s.sizeOf(final).memory)
	limit := dataLimit(&r, replicas)
	disk, rings := diskCopies*s.sizeOf(arriving).bytes+int64(added)*journalBytes, int64(added)*server.RingBytes
	switch room := limit - limit/moveRoom; {
	case len(arriving) == 0:
	case limit > 0 && added > 0 && int64(replicas)*replicaMemory > r.MemoryLimit:
		return printable.Errorf("%s has too little memory for %d replicas: they need %s, and it has %s; choose fewer shards, raise its memory-limit, or add more nodes",
			n.Node, replicas, overview.Bytes(int64(replicas)*replicaMemory), overview.Bytes(r.MemoryLimit))
	case limit > 0 && data > room:
		return printable.Errorf("%s has too little memory to move slots: its data would take %s, and with %d replicas there is room for %s; raise its memory-limit, "+
			"or add more nodes", n.Node, overview.Bytes(data), replicas, overview.Bytes(room))
	case r.RingFree >= 0 && rings > r.RingFree:
		return printable.Errorf("%s has too little shared memory for its new replicas: they need %s in %s, and %s are free; enlarge it, in a container with --shm-size",
			n.Node, overview.Bytes(rings), server.RingDir, overview.Bytes(r.RingFree))
	case n.DiskFree != nil && *n.DiskFree < disk && r.Durability != server.Memory.String():
		return printable.Errorf("%s has too little disk to move slots: checkpoints and journals would take %s more, and %s are free; make room in its data-dir, "+
			"or add more nodes", n.Node, overview.Bytes(disk), overview.Bytes(*n.DiskFree))
	}
	return nil
}

// growByPlan adds the entries that shards publish while they carry out the plan, at their largest.
func growByPlan(d *metadata.Metadata) {
	if !d.Resharding() {
		return
	}
	for a, ok := d.NextAddition(); ok && d.AddAddition(a); {
		a, ok = d.NextAddition()
	}
	var entries slots.Entries
	for _, s := range d.Shards {
		f, awaited := d.SlotsOf(s.ID), d.Awaited(s.ID)
		f.Version, f.Changed, f.Slots = math.MaxUint64, math.MaxInt64, slices.Concat(f.Slots, awaited)
		for _, source := range d.Shards {
			if d.SlotsOf(source.ID).Slots.Overlaps(awaited) && !f.Took(source.ID, 0) {
				f.Sources = append(slices.Clip(f.Sources), slots.Source{Shard: source.ID, Version: math.MaxUint64})
			}
		}
		entries = append(entries, f)
	}
	d.Slots = entries
}

// Port is where a node is to listen for a shard.
type Port struct {
	Node  string
	Shard topology.ID
	Addr  netip.AddrPort
}

// NewPorts returns the ports of the shards that this plan is the first to add.
func (p *Proposal) NewPorts(d *metadata.Metadata) (ports []Port) {
	for g := max(len(d.Shards), len(d.Plan.Slots)); g < len(p.Plan.Slots); g++ {
		for _, name := range p.Plan.Members[g] {
			if n, _ := d.Node(name); n.IP.IsValid() {
				ports = append(ports, Port{name, topology.ID(g), netip.AddrPortFrom(n.IP, n.Node().ReplicaPort(topology.ID(g)))})
			}
		}
	}
	return ports
}
