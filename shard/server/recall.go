package server

import (
	"context"
	"fmt"

	"github.com/anodekv/anode/internal/directory"
	"github.com/anodekv/anode/paxos"
	"github.com/anodekv/anode/paxos/wire"
	"github.com/anodekv/anode/shard"
	"github.com/anodekv/anode/shard/replica"
)

// recall finds the directory with which the node starts, and its own address. The directory comes
// from the data directory, or else from the cluster that the node is to join. It is built from the
// configuration only if no shard is known to have served with it: in a new cluster, and at an
// upgrade. Otherwise nodes that a shard has left could form it again.
func (n *Node) recall(ctx context.Context) (err error) {
	f := &n.facts
	f.changed = make(chan struct{}, 1)
	f.latest.Store(&view{outdated: make(chan struct{})})
	file, found := n.readDirectory()
	if found { // so a start with a wrong configuration file leaves it as it is
		f.saved = file.Directory.Digest()
	}
	if err := n.checkOwner(&file); err != nil {
		return err
	}
	f.disk, f.holds, f.held = file.Disk, file.Name, file.Name != ""
	stored := file.Directory.Complete() && file.Directory.Founding != 0
	if n.self, err = n.findSelf(ctx, &file.Directory); err != nil {
		return err
	}
	if n.cfg.lists() && !(stored && file.Directory.Served()) {
		file.Directory, err = n.build(&file)
	} else if stored && f.held {
		err = n.resume(ctx, &file)
	}
	f.recalled = file.Directory.Founding != 0
	if err == nil && !f.held && (len(n.cfg.Join) > 0 || !n.cfg.lists()) {
		f.recalled = false
		file.Directory, err = n.join(ctx)
	}
	if err != nil {
		return err
	}
	if size := len(file.Encode()) + directory.NewsBytes; size > wire.MaxBody {
		return fmt.Errorf("the list of nodes and shards takes %d bytes, more than the %d of one frame: use fewer shards or shorter names", size, wire.MaxBody)
	}
	f.update(func(known *directory.Directory) bool {
		*known = file.Directory
		return true
	})
	n.saveDirectory() // before any other node learns the ID
	return nil
}

// checkOwner refuses the data directory of another node or cluster.
func (n *Node) checkOwner(file *directory.File) error {
	switch own, theirs := n.cfg.Topology.Cluster, file.Directory.Cluster; {
	case file.Name == "":
	case file.Name != n.cfg.Name:
		return errOtherNode(n.dataPath(), file.Name)
	case own != 0 && own != theirs:
		return fmt.Errorf("%w: %s is a data directory of cluster %d, and the configuration says cluster %d: correct that, or name another data directory",
			replica.ErrForeignPromise, n.dataPath(), theirs, own)
	}
	return nil
}

// resume goes on with the stored directory, unless the promises are of another founding: an
// earlier version has begun again in the data directory.
func (n *Node) resume(ctx context.Context, file *directory.File) error {
	top := file.Directory.Topology()
	n.facts.latest.Store(&view{topology: top, outdated: make(chan struct{})}) // for [Node.disk]
	for _, place := range top.ReplicasOn(n.cfg.Name) {
		p, written, err := n.disk(place.Group).Load()
		switch {
		case err != nil:
			return fmt.Errorf("shard %d: %w", place.Group, err)
		case written && p.Founding == file.Directory.Founding:
			addServed(&file.Directory, &p)
		case written && p.Founding != 0 && n.cfg.lists():
			file.Directory, err = n.build(file)
			return err
		}
	}
	return n.checkJoin(ctx, &file.Directory)
}

// build makes the directory from the configuration, the promises, and what the file has.
func (n *Node) build(file *directory.File) (directory.Directory, error) {
	f, top, stored := &n.facts, &n.cfg.Topology, &file.Directory
	f.latest.Store(&view{topology: *top, outdated: make(chan struct{})}) // for [Node.disk]
	built, witness, kept := directory.New(top), true, keptLayout{top: top}
	for _, place := range top.ReplicasOn(n.cfg.Name) {
		p, written, err := n.disk(place.Group).Load()
		if err != nil {
			return built, fmt.Errorf("shard %d: %w", place.Group, err)
		}
		// No replica writes incarnation 0: with it, the owner of the disks founds the cluster.
		witness = witness && written && (p.Formation.Stage != paxos.Unformed || p.Formation.LossEpoch > 0 || p.Incarnation == 0)
		if !written {
			continue
		}
		kept.add(place, &p, built.Layout)
		f.held, f.unnumbered = true, f.unnumbered || p.Founding == 0
		if p.Founding != 0 {
			built.Founding = p.Founding
			if p.Formation.Layout == built.Layout || p.Formation.Layout == 0 {
				addServed(&built, &p)
			}
		}
	}
	if err := kept.check(stored, n.dataPath()); err != nil {
		return built, err
	}
	if built.Founding == 0 || built.Founding == stored.Founding {
		f.held = f.held || stored.Founding != 0 && !stored.Complete() // the file of an earlier version
		built.Founding = stored.Founding
		built.Merge(stored)
	} else if witness {
		// The file is lost, or an earlier version has written the promises. They stand in for those
		// of a founder only if each knows the past of its shard. A blank one may be on a new disk.
		built.AddFounder(file.Disk)
	}
	return built, nil
}

// warnOfConfig says which parts of the configuration no longer count.
func (n *Node) warnOfConfig() {
	v, cfg := n.view(), &n.cfg.Topology
	now, shards := &v.topology, len(v.directory.Staying())
	const move = "`anode rebalance` and `anode node drain` move replicas"
	switch {
	case cfg.Map.Shards != 0 && cfg.Map.Shards != v.directory.Map.Shards && int(cfg.Map.Shards) != shards:
		n.cfg.Log.Warn("configuration: shards is ignored, because it counts only when a cluster is founded: `anode rebalance --shards N` changes the number",
			"configured", cfg.Map.Shards, "shards", shards)
	case len(cfg.Groups) == 0, cfg.Digest() == v.directory.Layout, cfg.Digest() == now.Digest():
	case cfg.Replicas(0) != now.Replicas(0):
		n.cfg.Log.Warn("configuration: replicas counts only when a cluster is founded, and is ignored: `anode rebalance --replicas N` changes the number",
			"configured", cfg.Replicas(0), "replicas", now.Replicas(0))
	case !v.directory.Resharded():
		n.cfg.Log.Warn("configuration: placement, and the names and order of nodes, say where the replicas are only when a cluster is founded, " +
			"and are ignored for that: " + move)
	}
	if len(cfg.Nodes) == 1 && n.cfg.founds() && len(now.Nodes) > 1 {
		n.cfg.Log.Warn("configuration: it names no other node, so with an empty data directory this node would found a new cluster " +
			"while the others are down: set join to the addresses of some other nodes")
	}
}

// lists reports whether the configuration has a layout with this node in it.
func (c *Config) lists() bool {
	_, listed := c.Topology.Node(c.Name)
	return listed && len(c.Topology.Groups) > 0
}

// founds reports whether this node would draw the founding number of a new cluster.
func (c *Config) founds() bool {
	return c.lists() && len(c.Join) == 0 && founderOf(c.Topology.Nodes) == c.Name
}

// founderOf returns the first name in the alphabet.
func founderOf(nodes []shard.Node) (name string) {
	for i, n := range nodes {
		if i == 0 || n.Name < name {
			name = n.Name
		}
	}
	return name
}
