package offloadtest

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/anodekv/anode/shard/admin"
	"github.com/anodekv/anode/shard/local"
	"github.com/anodekv/anode/shard/offload"
)

// The nodes of one process share the programs, so these have two replicas more than there are
// kernel slots. All shards serve, and a node says which of its replicas have no offloads.
func TestSlowMoreReplicasThanKernelSlots(t *testing.T) {
	const shards = 86
	c := start(t, local.Config{Nodes: 3, Shards: shards, HostOf: own, Offload: offload.On})
	c.eventually("a node reports replicas without a kernel slot", func() bool {
		var all []admin.Problem
		for i := range c.n {
			all = append(all, c.Node(i).Problems(within(t, patience))...)
		}
		return slices.ContainsFunc(all, func(p admin.Problem) bool {
			return p.Cause == admin.CauseOffload && p.Severity == admin.Warning && strings.Contains(p.Text, "room for 256 replicas")
		})
	})
	db := c.open()
	for i := range 8 * shards {
		if err := db.Put(within(t, patience), fmt.Sprint("k", i), []byte("v")); err != nil {
			t.Fatal(err)
		}
	}
}
