package metadata

import (
	"cmp"
	"iter"
	"net/netip"
	"slices"
	"strings"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn/slots"
	"github.com/anodekv/anode/txn/topology"
)

// Node is the entry about one name. Its version is Disks, Disk and Starts, in this order. The node
// itself writes it, except that it is removed or displaced.
type Node struct {
	Name string
	// Disks counts the data directories that have taken the name. While it is 0 the entry comes
	// from a configuration file: the node has not started yet.
	Disks uint32
	// Disk is the ID of the data directory that holds the name, or 0.
	Disk uint64
	// Starts counts the starts of this data directory with another address or zone than before.
	Starts uint64
	// Host is what the operator has written, and IP is where the node listens.
	Host string
	IP   netip.Addr
	// Port is the base port.
	Port uint16
	// Zone is empty if the node names none.
	Zone    string
	Removed bool
	// Displaced: another node has got this address, and has written that. The next start of this
	// node ends it.
	Displaced bool
	// Bootstraps: its configuration would have it bootstrap a cluster if its data directory were
	// empty. Nodes that have joined ask it so often that it hears of them before it does.
	Bootstraps bool
}

// Node returns the node as a topology has it. The host of a displaced node cannot be resolved, and
// is that of no other node.
func (n Node) Node() topology.Node {
	if n.Displaced {
		n.Host = "(no address: " + n.Name + ")"
	}
	return topology.Node{Name: n.Name, Host: n.Host, Port: n.Port}
}

// Addr returns the address of the base port. It is not valid until the node has taken its name.
func (n Node) Addr() wire.Addr { return netip.AddrPortFrom(n.IP, n.Port) }

// Removal returns the entry that removes the node. It wins over all that its data directory may
// still say. An empty one can take the name again.
func (n Node) Removal() Node {
	if !n.Removed {
		n.Disks, n.Disk, n.Starts, n.Removed = n.nextDisks(), 0, 0, true
	}
	return n
}

// nextDisks returns the count of whatever follows the entry. 1 is for the data directory of the
// bootstrap, which may not have written its entry yet.
func (n Node) nextDisks() uint32 { return max(n.Disks, 1) + 1 }

// compare orders the versions. The content decides between equal ones, so that all nodes agree.
func (n Node) compare(o Node) int {
	return cmp.Or(cmp.Compare(n.Disks, o.Disks), cmp.Compare(n.Disk, o.Disk), cmp.Compare(n.Starts, o.Starts), compareBool(n.Removed, o.Removed),
		compareBool(n.Displaced, o.Displaced), strings.Compare(n.Host, o.Host), n.Addr().Compare(o.Addr()), strings.Compare(n.Zone, o.Zone), compareBool(n.Bootstraps, o.Bootstraps))
}

func compareBool(a, b bool) int {
	switch {
	case a == b:
		return 0
	case a:
		return 1
	}
	return -1
}

// Node returns the entry about a name, which may be a removal.
func (d *Metadata) Node(name string) (Node, bool) {
	if i, found := d.findNode(name); found {
		return d.Nodes[i], true
	}
	return Node{}, false
}

func (d *Metadata) findNode(name string) (int, bool) {
	return slices.BinarySearchFunc(d.Nodes, name, func(n Node, name string) int { return strings.Compare(n.Name, name) })
}

// AddNode adds an entry, and reports whether it is news.
func (d *Metadata) AddNode(n Node) bool {
	i, found := d.findNode(n.Name)
	switch {
	case !found:
		d.Nodes = slices.Insert(d.Nodes, i, n)
	case n.compare(d.Nodes[i]) > 0:
		d.Nodes[i] = n
	default:
		return false
	}
	return true
}

// Shard is the entry about one shard. Its version is the epoch. A member writes it.
type Shard struct {
	ID    wire.ShardID
	Epoch wire.Epoch
	// Served: the shard has served in the epoch.
	Served bool
	// Members are the names of the nodes in this epoch, by replica number. Old files lack them. An
	// entry without them counts only while the shard has the members of its bootstrap.
	Members []string
}

// bootstrap reports whether the members are those of the bootstrap: the lower half of an epoch
// counts their changes.
func (s Shard) bootstrap() bool { return uint16(s.Epoch) == 0 }

// Shard returns the entry about a shard. It is zero if nothing is known.
func (d *Metadata) Shard(id wire.ShardID) Shard {
	if i, found := d.findShard(id); found {
		return d.Shards[i]
	}
	return Shard{}
}

func (d *Metadata) findShard(id wire.ShardID) (int, bool) {
	return slices.BinarySearchFunc(d.Shards, id, func(s Shard, id wire.ShardID) int { return cmp.Compare(s.ID, id) })
}

// Live returns the entries about the shards that are not removed.
func (d *Metadata) Live() iter.Seq[Shard] {
	return func(yield func(Shard) bool) {
		for _, s := range d.Shards {
			if !d.Slots.Removed(s.ID) && !yield(s) {
				return
			}
		}
	}
}

// Served reports whether some shard has served.
func (d *Metadata) Served() bool {
	return slices.ContainsFunc(d.Shards, func(s Shard) bool { return s.Served })
}

// MayHaveServed reports whether a shard must not form by itself. disks are the IDs of the data
// directories that its members have now, as far as they are known.
//
// The news that a shard has served may never have left its nodes. So a shard also counts as served
// unless a member still has the data directory with which the cluster was bootstrapped, or the
// shard was added. That member would remember it. Of several members whose data directories are
// replaced, the last one finds none.
func (d *Metadata) MayHaveServed(id wire.ShardID, disks []uint64) bool {
	first := d.BootstrapNode
	if i := slices.IndexFunc(d.Added, func(a Addition) bool { return a.ID == id }); i >= 0 {
		first = func(disk uint64) bool { return disk != 0 && slices.Contains(d.Added[i].Disks, disk) }
	}
	return d.Shard(id).Served || d.SlotsOf(id).Version != 0 || !slices.ContainsFunc(disks, first)
}

// AddShard adds an entry, and reports whether it is news.
func (d *Metadata) AddShard(s Shard) bool {
	i, found := d.findShard(s.ID)
	if len(s.Members) == 0 && (!s.bootstrap() || found && !d.Shards[i].bootstrap()) {
		return false
	}
	if !found {
		d.Shards = slices.Insert(d.Shards, i, s)
		return true
	}
	known := &d.Shards[i]
	completed := len(known.Members) == 0 && len(s.Members) > 0 && s.bootstrap()
	if completed {
		known.Members = s.Members
	}
	if len(s.Members) == 0 {
		s.Members = known.Members
	}
	if cmp.Or(cmp.Compare(s.Epoch, known.Epoch), compareBool(s.Served, known.Served), slices.Compare(s.Members, known.Members)) <= 0 {
		return completed
	}
	*known = s
	return true
}

// Plan says where the operator wants the replicas. Its version is Counter and ID. A command writes
// it, with the next counter and a random ID.
type Plan struct {
	Counter, ID uint64
	// Members are the wanted members, by shard. A shard without a list is to stay as it is.
	Members [][]string
	// Drained are the nodes to which no later plan is to give replicas.
	Drained []string
	// Slots are the wanted slots, by shard. Shards that do not exist yet are added, with their
	// Members. Without a list the slots stay where they are.
	Slots []slots.Set
}

// AddPlan adds a plan, and reports whether it is news. An old file may have a plan without its
// slots.
func (d *Metadata) AddPlan(p Plan) bool {
	if cmp.Or(cmp.Compare(p.Counter, d.Plan.Counter), cmp.Compare(p.ID, d.Plan.ID), cmp.Compare(len(p.Slots), len(d.Plan.Slots))) <= 0 {
		return false
	}
	d.Plan, d.SlotsPlanned = p, d.SlotsPlanned || len(p.Slots) > 0
	return true
}

// Wanted returns the members that the plan gives to a shard, or else the present ones. A removed
// shard wants no change. A single member counts only until the shard is added: that may happen by
// an earlier plan, and no step leads to a single member.
func (d *Metadata) Wanted(id wire.ShardID) []string {
	present := d.Shard(id).Members
	if int64(id) < int64(len(d.Plan.Members)) && len(d.Plan.Members[id]) > min(len(present), 1) && !d.Slots.Removed(id) {
		return d.Plan.Members[id]
	}
	return present
}
