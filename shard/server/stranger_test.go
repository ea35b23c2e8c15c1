package server_test

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/shard/admin"
	"github.com/anodekv/anode/txn/topology"
)

// The first host of a cluster is installed again as a cluster of its own, with new keys. The other
// nodes still call it, and so it notices.
func TestSlowASecondClusterAtTheAddressOfANodeIsNoticed(t *testing.T) {
	t.Parallel()
	c := startCluster(t, layOut(3, 1, 3), bothKeys)
	c.ready("n0", "n1", "n2")
	c.stop("n0")
	if err := os.RemoveAll(filepath.Join(c.dir, "n0")); err != nil {
		t.Fatal(err)
	}
	c.topology.Nodes = c.topology.Nodes[:1:1]
	c.topology.Groups = topology.Place(c.topology.Nodes, 1, 1)
	c.keys = wire.Keys{Replica: wire.NewKey([wire.KeySize]byte{7}), Client: wire.NewKey([wire.KeySize]byte{8})}
	c.start("n0")
	c.ready("n0")
	c.eventually("n0 warns", func() bool { return c.has("n0", admin.CauseWrongKey, admin.Warning) })
}
