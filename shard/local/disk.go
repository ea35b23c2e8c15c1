package local

import (
	"sync"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/paxos"
	"github.com/anodekv/anode/shard/replica"
	"github.com/anodekv/anode/txn/topology"
)

// disk is the memory that replaces the small files of one node.
type disk struct {
	promises sync.Map // a *replica.MemoryDisk by shard
	metadata []byte
}

// bootstrapNodeDisk returns the disk of a node with which the cluster is bootstrapped.
func bootstrapNodeDisk(top *topology.Topology, name string, bootstrap uint64) *disk {
	d := &disk{}
	for _, s := range top.ReplicasOn(name) {
		_ = d.promise(s).Save(paxos.Promise{ // memory takes it
			Cluster: wire.ClusterID(top.Cluster), Group: wire.ShardID(s.Group), Replica: wire.ReplicaID(s.Replica), Bootstrap: bootstrap,
		})
	}
	return d
}

func (d *disk) promise(s topology.ReplicaRef) replica.Disk {
	p, _ := d.promises.LoadOrStore(s.Group, &replica.MemoryDisk{})
	return p.(replica.Disk)
}
