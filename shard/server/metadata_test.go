package server

import (
	"testing"

	"github.com/anodekv/anode/paxos"
	"github.com/anodekv/anode/shard/gossip"
	"github.com/anodekv/anode/txn/metadata"
	"github.com/anodekv/anode/txn/topology"
)

// A node can learn its own entry from others, if it has crashed before it could save that. Then its
// name is all that is new in the file. Without the name, the data directory would count as empty.
func TestANameIsSavedWithoutANewEntry(t *testing.T) {
	self := metadata.Node{Name: "n0", Disks: 1, Disk: 5, Host: "host0", Port: 7000}
	var stored []byte
	f := &entries{self: self.Node()}
	f.init(&Config{Name: self.Name, MetadataFile: &stored}, nil, nil)
	f.begin(gossip.Config{}, metadata.File{Disk: self.Disk, Metadata: metadata.Metadata{Bootstrap: 1, Nodes: []metadata.Node{self}}})
	f.core.Start(0)
	f.core.Tick(0)
	f.save()
	if file, err := metadata.Decode(stored); err != nil || file.Name != self.Name || file.Metadata.Nodes[0] != self {
		t.Errorf("the file has %+v, %v", file, err)
	}
}

func TestOnePromiseDoesNotPublishAnAddedShard(t *testing.T) {
	members := []string{"a", "b", "c"}
	d := metadata.New(&topology.Topology{Cluster: 1, Map: topology.NewMap(1), Groups: []topology.Shard{{Members: members}}})
	d.AddAddition(metadata.Addition{ID: 1, Members: members})
	served := paxos.Formation{Stage: paxos.Served}
	if !addServed(&d, &paxos.Promise{Formation: served}) || addServed(&d, &paxos.Promise{Group: 1, Formation: served}) {
		t.Errorf("the shards are %+v", d.Shards)
	}
}
