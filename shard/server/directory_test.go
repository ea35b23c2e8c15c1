package server

import (
	"testing"

	"github.com/anodekv/anode/internal/shard/gossip"
	"github.com/anodekv/anode/internal/txn/directory"
)

// A node can learn its own fact from others, if it has crashed before it could save that. Then its
// name is all that is new in the file. Without the name, the data directory would count as empty.
func TestANameIsSavedWithoutANewFact(t *testing.T) {
	self := directory.Node{Name: "n0", Disks: 1, Disk: 5, Host: "host0", Port: 7000}
	var stored []byte
	f := &facts{self: self.Node()}
	f.init(&Config{Name: self.Name, DirectoryFile: &stored}, nil, nil)
	f.begin(gossip.Config{}, directory.File{Disk: self.Disk, Directory: directory.Directory{Founding: 1, Nodes: []directory.Node{self}}})
	f.core.Start(0)
	f.core.Tick(0)
	f.save()
	if file, err := directory.Decode(stored); err != nil || file.Name != self.Name || file.Directory.Nodes[0] != self {
		t.Errorf("the file has %+v, %v", file, err)
	}
}
