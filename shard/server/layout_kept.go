package server

import (
	"fmt"

	"github.com/anodekv/anode/internal/directory"
	"github.com/anodekv/anode/paxos"
	"github.com/anodekv/anode/paxos/wire"
	"github.com/anodekv/anode/shard"
	"github.com/anodekv/anode/shard/replica"
)

// keptLayout compares the layout in the configuration with the one in a data directory that has no
// complete directory.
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
	changed := uint16(p.Formation.Epoch) != 0 // the members are no longer those of the layout
	served, moved := p.Formation.Stage == paxos.Served, !changed && p.Replica != wire.ReplicaID(place.Replica)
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
	if k.other == 0 && !k.same && stored.Served() && stored.Layout != k.top.Digest() {
		k.other = stored.Layout
	}
	switch {
	case k.owner != "":
		return errOtherNode(path, k.owner)
	case k.other == 0:
		return nil
	}
	return fmt.Errorf("%w: the data directory %s was written with other values of shards, replicas, nodes or placement; the names of the nodes "+
		"and their order count, too: restore the configuration for one start; for a new cluster, empty the data directories of all nodes",
		paxos.ErrOtherLayout, path)
}

func errOtherNode(path, owner string) error {
	return fmt.Errorf("%w: %s is the data directory of node %s: give every node its own data directory, and check the name of this node",
		replica.ErrForeignPromise, path, owner)
}
