package server

import (
	"cmp"
	"fmt"
	"maps"
	"net/netip"
	"slices"

	"github.com/anodekv/anode/internal/directory"
	"github.com/anodekv/anode/paxos/wire"
	"github.com/anodekv/anode/shard"
)

// view is the cluster as the node knew it at one time. Its facts are on disk. It never changes.
type view struct {
	directory directory.Directory
	// topology has the nodes of the configuration first, in their order.
	topology shard.Topology
	// bases has the base port of each node of the topology. One that is not known is not valid.
	// addrs is the same without the nodes that are shunned.
	bases, addrs map[string]wire.Addr
	// stamp changes with all that the replicas have to be told.
	stamp string
	// outdated is closed when there is a later view: a fact or an address has changed, or the
	// result of [discovery.past] may have.
	outdated chan struct{}
}

// view returns the latest view. Any goroutine may call it, once [Node.recall] has returned.
func (n *Node) view() *view { return n.facts.latest.Load() }

// topology returns the present layout of the cluster. Any goroutine may call it, and none may
// change the result.
func (n *Node) topology() *shard.Topology { return &n.view().topology }

// Shards returns the numbers of the shards that the cluster has now, as far as the node knows.
func (n *Node) Shards() (ids []shard.ID) {
	for s := range n.view().directory.Live() {
		ids = append(ids, shard.ID(s.ID))
	}
	return ids
}

// renewView replaces the view if something has changed. The caller holds [facts.saving].
func (n *Node) renewView(stored directory.Directory) {
	v := &view{directory: stored, topology: stored.Topology(), bases: map[string]wire.Addr{}, outdated: make(chan struct{})}
	listed := func(node shard.Node) uint { // the others come last
		return uint(slices.IndexFunc(n.cfg.Topology.Nodes, func(c shard.Node) bool { return c.Name == node.Name }))
	}
	slices.SortStableFunc(v.topology.Nodes, func(a, b shard.Node) int { return cmp.Compare(listed(a), listed(b)) })
	for i, node := range v.topology.Nodes {
		fact, _ := stored.Node(node.Name)
		switch {
		case fact.Displaced:
			fact.IP = netip.Addr{}
		case !fact.IP.IsValid(): // it has not said where it listens
			node = n.configured(node)
			fact.IP, fact.Port = n.names.ip(node.Host), node.Port
		}
		v.topology.Nodes[i], v.bases[node.Name] = node, fact.Addr()
	}
	v.bases[n.cfg.Name] = n.ownAddr()
	v.addrs = maps.Clone(v.bases)
	var disks []uint64
	if d := n.discovery.Load(); d != nil {
		maps.DeleteFunc(v.addrs, func(name string, _ wire.Addr) bool { return d.shuns(name) })
		disks = d.disks(func(string) bool { return true })
	}
	old := n.view()
	if v.stamp = fmt.Sprint(stored.Digest(), v.bases, v.addrs, disks); old.stamp == v.stamp {
		return
	}
	n.facts.latest.Store(v)
	close(old.outdated)
	n.logMoves(old, v)
	n.logShards(old, v)
	if d := n.discovery.Load(); d != nil {
		d.askNow()
	}
}

// configured returns a node with the address that the configuration gives it, if any.
func (n *Node) configured(node shard.Node) shard.Node {
	if node.Name == n.cfg.Name {
		return n.self
	}
	if listed, ok := n.cfg.Topology.Node(node.Name); ok {
		return listed
	}
	return node
}

// logMoves logs the other nodes that have come, gone or moved.
func (n *Node) logMoves(old, v *view) {
	for _, now := range v.directory.Nodes {
		was, known := old.directory.Node(now.Name)
		switch {
		case now.Name == n.cfg.Name, old.directory.Founding == 0, now == was:
		case now.Removed:
			n.cfg.Log.Info("a node was removed from the cluster", "member", now.Name)
		case now.Displaced:
			n.cfg.Log.Info("the address of a node now belongs to another one", "member", now.Name, "address", old.bases[now.Name].String())
		case !known || was.Removed:
			n.cfg.Log.Info("a node has joined the cluster", "member", now.Name, "address", v.bases[now.Name].String())
		case old.bases[now.Name] != v.bases[now.Name]:
			n.cfg.Log.Info("a node has a new address", "member", now.Name, "address", v.bases[now.Name].String())
		}
	}
}

// replicaAt returns the address of a shard's replica on the node with a base port.
func replicaAt(base wire.Addr, g shard.ID) wire.Addr {
	return netip.AddrPortFrom(base.Addr(), shard.Node{Port: base.Port()}.ReplicaPort(g))
}

// replicaAddr returns where a node has its replica of a shard, as a member or as a learner. The
// address is not valid while it is not known, or the node is shunned.
func (n *Node) replicaAddr(name string, g shard.ID) wire.Addr {
	return replicaAt(n.view().addrs[name], g)
}

// members returns the addresses of all members, by group and index. Those of other groups are
// needed too, because the participants of a transaction ask each other.
func (v *view) members(bases map[string]wire.Addr) [][]wire.Addr {
	groups := make([][]wire.Addr, len(v.topology.Groups))
	for g, group := range v.topology.Groups {
		for _, name := range group.Members {
			groups[g] = append(groups[g], replicaAt(bases[name], shard.ID(g)))
		}
	}
	return groups
}

// publishMembers tells all nodes that a shard has served in an epoch, and with which members.
func (n *Node) publishMembers(g shard.ID, epoch wire.Epoch, members []string) {
	fact := directory.Shard{ID: wire.GroupID(g), Epoch: epoch, Served: true, Members: members}
	n.publishFacts(func(known *directory.Directory) bool { return known.AddShard(fact) })
}

// publishFacts changes the directory, and tells all nodes if that is news. It does not block, and
// any goroutine may call it. The view follows when the facts are on disk.
func (n *Node) publishFacts(update func(*directory.Directory) (news bool)) {
	if n.facts.update(update) {
		n.discovery.Load().askNow()
	}
}
