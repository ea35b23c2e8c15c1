package replica

import (
	"maps"
	"slices"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/paxos"
)

// membersChange reports whether the members of the shard can change.
func (c *Config) membersChange() bool { return c.Name != "" }

// membership is what a replica with a [Config.Name] knows of other nodes.
type membership struct {
	paxos.Membership
	nodeAt map[wire.Addr]string // the inverse of Config.Nodes
	// left: the engine has ended for good.
	left bool
}

// regrouping is implemented by an [Offload] that keeps the members and their addresses.
type regrouping interface {
	// Regroup sets them. The offload is fenced and retired.
	Regroup(self wire.ReplicaID, peers []wire.Addr)
}

// Locate sets the addresses of all replicas, by shard and index. An address that is not known is
// invalid. It is called in the replica's goroutine.
func (r *Replica) Locate(shards [][]wire.Addr) { r.LocateNodes(shards, r.cfg.Nodes) }

// LocateNodes is like Locate, and replaces [Config.Nodes], too.
func (r *Replica) LocateNodes(shards [][]wire.Addr, nodes map[string]wire.Addr) {
	r.cfg.Shards = shards
	switch {
	case !r.cfg.membersChange():
		r.setPeers(r.cfg.Self, shards[r.cfg.Shard])
	case !maps.Equal(nodes, r.cfg.Nodes):
		r.setNodes(nodes)
		r.setMembers(r.members.Membership)
	}
}

func (r *Replica) setNodes(nodes map[string]wire.Addr) {
	r.cfg.Nodes, r.members.nodeAt = nodes, make(map[wire.Addr]string, len(nodes))
	for _, name := range slices.Sorted(maps.Keys(nodes)) {
		r.members.nodeAt[nodes[name]] = name
	}
}

// setMembers follows the configuration of the engine. The metadata may be behind it, or ahead.
func (r *Replica) setMembers(m paxos.Membership) {
	r.unsynced.drop()
	if m.Self != r.members.Self || !slices.Equal(m.Names, r.members.Names) {
		r.stopCounting() // the counts are by the old numbers
	}
	r.members.Membership = m
	peers := make([]wire.Addr, len(m.Names))
	for i, name := range m.Names {
		peers[i] = r.cfg.Nodes[name]
	}
	r.setPeers(m.Self, peers)
}

// fromMember reports whether a frame comes from the address of the member that it names.
func (r *Replica) fromMember(from wire.Addr, f *wire.Frame) bool {
	return int(f.Sender) < len(r.cfg.Peers) && r.cfg.Peers[f.Sender] == from
}

// fromGuest reports whether a frame may be of a learner or of another configuration, on any known
// node. Among the members of the bootstrap, numbers and addresses must agree.
func (r *Replica) fromGuest(from wire.Addr, f *wire.Frame) bool {
	m := &r.members
	bootstrap := f.Sender != paxos.Guest && m.Self != paxos.Guest && f.View.Epoch().Configuration() == 0 && m.Epoch.Configuration() == 0
	return r.cfg.membersChange() && !bootstrap && m.nodeAt[from] != ""
}

// step passes a frame to the engine.
func (r *Replica) step(t Instant, from wire.Addr, f *wire.Frame) {
	var node string
	switch {
	case !r.cfg.membersChange() || !f.Kind.FromReplica() || f.Kind.AcrossShards():
	case r.fromMember(from, f):
		node = r.members.Names[f.Sender]
	default:
		node = r.members.nodeAt[from]
	}
	r.engine.Step(t, from, node, *f)
}

// receiver returns the address for a frame to one replica. It is invalid if that is not known.
func (r *Replica) receiver(e *paxos.Envelope) wire.Addr {
	if e.To == paxos.Guest {
		return r.cfg.Nodes[e.Node]
	}
	return r.cfg.Peers[e.To]
}

// Left reports whether the shard no longer needs the replica. It does nothing from then on, and its
// owner ends it and deletes what it has stored.
func (r *Replica) Left() bool { return r.members.left }

// setPeers sets the members of the replica's own shard. After a change the offload is fenced and
// armed again in the next iteration, because the kernel would go on with the old addresses.
func (r *Replica) setPeers(self wire.ReplicaID, peers []wire.Addr) {
	if self != r.cfg.Self || !slices.Equal(peers, r.cfg.Peers) {
		r.offload.moved, r.rejected = true, [wire.MaxReplicas]Rejected{}
	}
	r.cfg.Self, r.cfg.Peers, r.others = self, peers, r.others[:0]
	for i, a := range peers {
		if wire.ReplicaID(i) != self && a.IsValid() {
			r.others = append(r.others, a)
		}
	}
}

// regroupOffload tells an offload that is fenced and retired of new members or addresses. What its
// tests have shown about the old ones is void.
func (r *Replica) regroupOffload() {
	o := &r.offload
	if !o.moved {
		return
	}
	o.moved = false
	if k, ok := o.kernel.(regrouping); ok {
		k.Regroup(r.cfg.Self, r.cfg.Peers)
	}
	if o.proof.kernel != nil {
		o.proof.test(NoOffloads)
		o.reads.test.forget(r)
	}
}
