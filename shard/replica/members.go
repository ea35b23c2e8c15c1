package replica

import (
	"slices"

	"github.com/anodekv/anode/paxos/wire"
)

// regrouping is implemented by an [Offload] that keeps the members and their addresses.
type regrouping interface {
	// Regroup sets them. The offload is fenced and retired.
	Regroup(self wire.ReplicaID, peers []wire.Addr)
}

// Locate sets the addresses of all replicas, by group and index. An address that is not known is
// invalid. It is called in the replica's goroutine.
func (r *Replica) Locate(groups [][]wire.Addr) {
	r.cfg.Groups = groups
	r.setPeers(r.cfg.Self, groups[r.cfg.Group])
}

// setPeers sets the members of the replica's own group. After a change the offload is fenced and
// armed again in the next turn, because the kernel would go on with the old addresses.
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
	}
}
