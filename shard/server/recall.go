package server

import (
	"cmp"
	"context"
	"fmt"
	"net/netip"

	"github.com/anodekv/anode/internal/printable"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/internal/wire/seal"
	"github.com/anodekv/anode/paxos"
	"github.com/anodekv/anode/shard/gossip"
	"github.com/anodekv/anode/shard/replica"
	"github.com/anodekv/anode/txn/metadata"
	"github.com/anodekv/anode/txn/topology"
)

// recall finds the metadata with which the node starts, and its own address. The metadata comes
// from the data directory, or else from the cluster that the node is to join. It is built from the
// configuration only if no shard is known to have served with it: in a new cluster, and at an
// upgrade. Otherwise nodes that a shard has left could form it again.
func (n *Node) recall(ctx context.Context) (err error) {
	f := &n.entries
	file, found := f.load()
	if found { // so a start with a wrong configuration file leaves it as it is
		f.saved = fileVersion{file.Metadata.Digest(), file.Name}
	}
	if err := f.checkOwner(&file); err != nil {
		return err
	}
	past := gossip.Config{Claim: metadata.Claim{Held: file.Name != ""}, Proofs: wire.NewAddressProofs(n.proofKey)}
	stored := file.Metadata.Complete() && file.Metadata.Bootstrap != 0
	if f.self, err = f.findSelf(ctx, &file); err != nil {
		return err
	}
	written, _ := netip.ParseAddr(f.self.Host) // a name is checked when it is resolved
	if err := n.cfg.checkReach(written); err != nil {
		return err
	}
	if n.cfg.lists() && !(stored && file.Metadata.Served()) {
		file.Metadata, err = n.build(&file, &past)
	} else if stored && past.Claim.Held {
		err = n.resume(ctx, &file, &past)
	}
	past.Recalled = file.Metadata.Bootstrap != 0
	if err == nil && !past.Claim.Held && (len(n.cfg.Join) > 0 || !n.cfg.lists()) {
		past.Recalled = false
		file.Metadata, err = f.join(ctx)
		n.status.provisional.Store(false)
	}
	if err != nil {
		return err
	}
	if size := len(file.Encode()) + metadata.NewsBytes; size > wire.MaxBody {
		return fmt.Errorf("the list of nodes and shards takes %d bytes, more than the %d of one frame: use fewer shards or shorter names", size, wire.MaxBody)
	}
	f.begin(past, file)
	return nil
}

// begin makes the core, and saves its file. cfg has what the data directory says about its past.
func (f *entries) begin(cfg gossip.Config, file metadata.File) {
	self := metadata.Node{Name: f.cfg.Name, Disk: file.Disk, Host: f.self.Host, Port: f.self.Port, Zone: f.cfg.Zone, Bootstraps: f.cfg.bootstraps()}
	if last, ok := file.Metadata.Node(self.Name); ok && cfg.Claim.Held {
		self.Zone = cmp.Or(self.Zone, last.Zone)
		if !f.cfg.lists() && len(f.cfg.servers()) == 0 {
			self.Bootstraps = last.Bootstraps // without a file, only the first start has a layout
		}
	}
	cfg.Claim.Self, cfg.Claim.Reclaim = self, f.cfg.Reclaim
	cfg.Listed, cfg.Seeds, cfg.BootstrapWait = f.cfg.Topology.Nodes, f.cfg.seeds(), wire.Duration(f.cfg.BootstrapWait)
	cfg.Founded = f.cfg.Founded && !cfg.Unnumbered // such data has yet to get its number
	cfg.Resolved, cfg.Draw = f.names.ip, drawNumber
	if f.cfg.Encryption != wire.EncryptionOff {
		cfg.Overhead = seal.NodeOverhead
	}
	f.core = gossip.New(cfg, file)
	f.save()
}

// checkOwner refuses the data directory of another node or cluster.
func (f *entries) checkOwner(file *metadata.File) error {
	switch own, theirs := f.cfg.Topology.Cluster, file.Metadata.Cluster; {
	case file.Name == "":
	case file.Name != f.cfg.Name:
		return errOtherNode(f.cfg.dataPath(), file.Name)
	case own != 0 && own != theirs:
		return fmt.Errorf("%w: %s is a data directory of cluster %d, and the configuration says cluster %d: correct that, or name another data directory",
			replica.ErrForeignPromise, f.cfg.dataPath(), theirs, own)
	}
	return nil
}

// resume goes on with the stored metadata, unless the promises are of another bootstrap: an
// earlier version has begun again in the data directory.
func (n *Node) resume(ctx context.Context, file *metadata.File, past *gossip.Config) error {
	top := file.Metadata.Topology()
	n.entries.latest.Store(&gossip.View{Topology: top}) // for [Node.disk]
	for _, place := range top.ReplicasOn(n.cfg.Name) {
		p, written, err := n.disk(place.Group).Load()
		switch {
		case err != nil:
			return fmt.Errorf("shard %d: %w", place.Group, err)
		case written && p.Bootstrap == file.Metadata.Bootstrap:
			addServed(&file.Metadata, &p)
		case written && p.Bootstrap != 0 && n.cfg.lists():
			file.Metadata, err = n.build(file, past)
			return err
		}
	}
	return n.entries.checkJoin(ctx, &file.Metadata)
}

// build makes the metadata from the configuration, the promises, and what the file has. It adds to
// past what they say about the data directory.
func (n *Node) build(file *metadata.File, past *gossip.Config) (metadata.Metadata, error) {
	f, top, stored := &n.entries, &n.cfg.Topology, &file.Metadata
	f.latest.Store(&gossip.View{Topology: *top}) // for [Node.disk]
	built, witness, kept := metadata.New(top), true, keptLayout{top: top}
	for _, place := range top.ReplicasOn(n.cfg.Name) {
		p, written, err := n.disk(place.Group).Load()
		if err != nil {
			return built, fmt.Errorf("shard %d: %w", place.Group, err)
		}
		// No replica writes incarnation 0: with it, the owner of the disks bootstraps the cluster.
		witness = witness && written && (p.Formation.Stage != paxos.Unformed || p.Formation.LossEpoch > 0 || p.Incarnation == 0)
		if !written {
			continue
		}
		kept.add(place, &p, built.Layout)
		past.Claim.Held, past.Unnumbered = true, past.Unnumbered || p.Bootstrap == 0
		if p.Bootstrap != 0 {
			built.Bootstrap = p.Bootstrap
			if p.Formation.Layout == built.Layout || p.Formation.Layout == 0 {
				addServed(&built, &p)
			}
		}
	}
	if err := kept.check(stored, n.cfg.dataPath()); err != nil {
		return built, err
	}
	if built.Bootstrap == 0 || built.Bootstrap == stored.Bootstrap {
		past.Claim.Held = past.Claim.Held || stored.Bootstrap != 0 && !stored.Complete() // the file of an earlier version
		built.Bootstrap = stored.Bootstrap
		built.Merge(stored)
	} else if witness {
		// The file is lost, or an earlier version has written the promises. They stand in for those
		// of a bootstrap node only if each knows the past of its shard. A blank one may be on a new
		// disk.
		built.AddBootstrapNode(file.Disk)
	}
	return built, nil
}

// warnOfConfig says which parts of the configuration no longer count.
func (f *entries) warnOfConfig() {
	v, cfg := f.view(), &f.cfg.Topology
	now, shards := &v.Topology, len(v.Metadata.Staying())
	const move = "`anode rebalance` and `anode node drain` move replicas"
	switch {
	case cfg.Map.Shards != 0 && cfg.Map.Shards != v.Metadata.Map.Shards && int(cfg.Map.Shards) != shards:
		f.cfg.Log.Warn("configuration: shards is ignored, because it counts only when a cluster is founded: `anode rebalance --shards N` changes the number",
			"configured", cfg.Map.Shards, "shards", shards)
	case len(cfg.Groups) == 0, cfg.Digest() == v.Metadata.Layout, cfg.Digest() == now.Digest():
	case cfg.Replicas(0) != now.Replicas(0):
		f.cfg.Log.Warn("configuration: replicas counts only when a cluster is founded, and is ignored: `anode rebalance --replicas N` changes the number",
			"configured", cfg.Replicas(0), "replicas", now.Replicas(0))
	case !v.Metadata.Resharded():
		f.cfg.Log.Warn("configuration: placement, and the names and order of nodes, say where the replicas are only when a cluster is founded, " +
			"and are ignored for that: " + move)
	}
	if len(cfg.Nodes) == 1 && f.cfg.bootstraps() && !f.cfg.Founded && len(now.Nodes) > 1 {
		f.cfg.Log.Warn("configuration: it names no other node, so with an empty data directory this node would found a new cluster " +
			"while the others are down: set join to the addresses of some other nodes")
	}
}

// lists reports whether the configuration has a layout with this node in it.
func (c *Config) lists() bool {
	_, listed := c.Topology.Node(c.Name)
	return listed && len(c.Topology.Groups) > 0
}

// bootstraps reports whether this node would draw the bootstrap number of a new cluster.
func (c *Config) bootstraps() bool {
	return c.lists() && len(c.Join) == 0 && gossip.BootstrapNodeOf(c.Topology.Nodes) == c.Name
}

// keptLayout compares the layout in the configuration with the one in a data directory that has no
// complete metadata.
type keptLayout struct {
	top *topology.Topology
	// same: a replica has served with the configured layout. other is another layout to which a
	// replica is bound, or 0.
	same  bool
	other uint64
	// owner is the node whose replica has written a promise, if that is not this node.
	owner string
}

// add notes the promise that the node has found for one of its replicas.
func (k *keptLayout) add(place topology.ReplicaRef, p *paxos.Promise, configured uint64) {
	if p.Cluster != wire.ClusterID(k.top.Cluster) || p.Group != wire.ShardID(place.Group) {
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

// check returns why the node must not start on its data directory, or nil. The stored metadata
// counts, too: another layout can give a node only shards for which it has no promise. These would
// begin empty.
func (k *keptLayout) check(stored *metadata.Metadata, path string) error {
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
	return printable.Errorf("%w: %s is the data directory of node %s: give every node its own data directory, and check the name of this node",
		replica.ErrForeignPromise, path, owner)
}
