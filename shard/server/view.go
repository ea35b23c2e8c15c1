package server

import (
	"net/netip"

	"github.com/anodekv/anode/internal/directory"
	"github.com/anodekv/anode/paxos/wire"
	"github.com/anodekv/anode/shard"
)

// view is the cluster as the node knew it at one time. Its facts are on disk. It never changes.
type view struct {
	directory directory.Directory
	topology  shard.Topology
	// outdated is closed when there is a later view: a fact or an address has changed.
	outdated chan struct{}
}

// view returns the latest view. Any goroutine may call it, once [Node.recall] has returned.
func (n *Node) view() *view { return n.facts.latest.Load() }

// renewView replaces the view if the directory has changed. One goroutine at a time calls it.
func (n *Node) renewView() {
	old := n.view()
	n.facts.read(func(known *directory.Directory, digest uint64) {
		if old != nil && old.directory.Digest() == digest {
			return
		}
		n.facts.latest.Store(&view{directory: known.Clone(), topology: known.Topology(), outdated: make(chan struct{})})
		if old != nil {
			close(old.outdated)
		}
	})
}

// replicaAddr returns where a node has its replica of a shard, as a member or as a learner. The
// address is not valid while it is not known.
func (n *Node) replicaAddr(name string, g shard.ID) wire.Addr {
	node, _ := n.view().topology.Node(name)
	return netip.AddrPortFrom(n.names.ip(node.Host), node.ReplicaPort(g))
}

// publishMembers tells all nodes that a shard has served in an epoch, and with which members. It
// does not block, and any goroutine may call it. The view follows when the fact is on disk.
func (n *Node) publishMembers(g shard.ID, epoch wire.Epoch, members []string) {
	fact := directory.Shard{ID: wire.GroupID(g), Epoch: epoch, Served: true, Members: members}
	if n.facts.update(func(known *directory.Directory) bool { return known.AddShard(fact) }) {
		n.discovery.Load().askNow()
	}
}
