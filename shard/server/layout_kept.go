package server

import (
	"fmt"
	"iter"
	"slices"
	"strings"

	"github.com/anodekv/anode/internal/directory"
	"github.com/anodekv/anode/paxos"
	"github.com/anodekv/anode/paxos/wire"
	"github.com/anodekv/anode/shard"
	"github.com/anodekv/anode/shard/replica"
)

// maxPlacements bounds the search for an earlier order of the nodes: it places at most this many
// shards, which takes less than a second.
const maxPlacements = 1 << 19

// keptLayout compares the layout in the configuration with the one in a node's data directory.
type keptLayout struct {
	top *shard.Topology
	// same: a replica has served with the configured layout. other is another layout to which a
	// replica is bound, or 0.
	same  bool
	other uint64
	// owner is the node whose replica has written a promise, if that is not this node.
	owner string
}

// add notes the promise that the node has found for one of its replicas.
func (k *keptLayout) add(place shard.ReplicaRef, p *paxos.Promise, configured uint64) {
	if p.Cluster != wire.ClusterID(k.top.Cluster) || p.Group != wire.GroupID(place.Group) {
		return // the replica refuses it
	}
	served, moved := p.Formation.Stage == paxos.Served, p.Replica != wire.ReplicaID(place.Replica)
	switch members := k.top.Groups[place.Group].Members; {
	case p.Formation.Layout != configured && p.Formation.Layout != 0 && (served || moved):
		k.other = p.Formation.Layout
	case p.Formation.Layout == configured && moved && int(p.Replica) < len(members):
		k.owner = members[p.Replica]
	case served:
		k.same = true
	}
}

// check returns why the node must not start on its data directory, or nil. The stored directory
// counts, too: another layout can give a node only shards for which it has no promise. These would
// begin empty.
func (k *keptLayout) check(stored *directory.Directory, path string) error {
	served := slices.ContainsFunc(stored.Shards, func(s directory.Shard) bool { return s.Served })
	if k.other == 0 && !k.same && served && stored.Layout != k.top.Digest() {
		k.other = stored.Layout
	}
	switch {
	case k.owner != "":
		return fmt.Errorf("%w: %s is the data directory of node %s: give every node its own data directory, and check the name of this node",
			replica.ErrForeignPromise, path, k.owner)
	case k.other == 0:
		return nil
	}
	const anew = "for a new cluster, empty the data directories of all nodes"
	if order := earlierOrder(k.top, k.other); order != nil {
		return fmt.Errorf("%w: the order of nodes has changed, and it decides where the replicas are: restore the configuration, with the order %s; %s",
			paxos.ErrOtherLayout, strings.Join(order, ", "), anew)
	}
	return fmt.Errorf("%w: the data directory %s was written with other values of shards, replicas, nodes or placement; the names of the nodes "+
		"and their order count, too: restore the configuration; %s", paxos.ErrOtherLayout, path, anew)
}

// earlierOrder returns the names of the nodes in an order with which the topology has a digest, or
// nil if it finds none.
func earlierOrder(top *shard.Topology, digest uint64) (names []string) {
	replicas := top.Replicas(0)
	place := func(nodes []shard.Node) uint64 {
		other := shard.Topology{Map: top.Map, Groups: shard.Place(nodes, len(top.Groups), replicas)}
		return other.Digest()
	}
	if place(top.Nodes) != top.Digest() {
		return nil // the configuration has a placement
	}
	left := maxPlacements
	for nodes := range orders(top.Nodes) {
		if place(nodes) == digest {
			for _, n := range nodes {
				names = append(names, n.Name)
			}
			return names
		}
		if left -= len(top.Groups); left < 0 {
			break
		}
	}
	return nil
}

// orders yields the nodes in all orders, the likely ones first. Each is valid until the next.
func orders(nodes []shard.Node) iter.Seq[[]shard.Node] {
	return func(yield func([]shard.Node) bool) {
		reversed, sorted, all := slices.Clone(nodes), slices.Clone(nodes), slices.Clone(nodes)
		slices.Reverse(reversed)
		slices.SortFunc(sorted, func(a, b shard.Node) int { return strings.Compare(a.Name, b.Name) })
		var permute func(from int) bool
		permute = func(from int) bool {
			if from == len(all) {
				return yield(all)
			}
			for i := from; i < len(all); i++ {
				all[from], all[i] = all[i], all[from]
				if !permute(from + 1) {
					return false
				}
				all[from], all[i] = all[i], all[from]
			}
			return true
		}
		_ = yield(sorted) && yield(reversed) && permute(0)
	}
}
