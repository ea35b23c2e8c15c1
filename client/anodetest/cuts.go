package anodetest

import (
	"sync"
	"testing"

	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/client/extra"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn/topology"
)

// Isolate is [Cluster.Outage] for one client from [Cluster.Open]. All other clients go on, so one
// of them can take over its locks.
func (c *Cluster) Isolate(t testing.TB, db *client.Client) (end func()) {
	t.Helper()
	if db.Cluster() != c.Config().Cluster || db.Transport() != client.TransportUDP {
		t.Fatalf("anodetest: only a client of this cluster that uses UDP can be isolated: take one from Open")
	}
	return c.cuts.begin(t, cut{port: extra.Of(db).Port()})
}

// ShardOutage cuts the replicas of one shard off from all clients, from other shards and from each
// other, until end is called or the test ends. The data stays. [client.Client.ShardOf] tells the
// shard of a key.
//
// Other shards go on. A transaction that is under way at this shard keeps its keys at other shards
// locked until its client withdraws it.
func (c *Cluster) ShardOutage(t testing.TB, shard uint32) (end func()) {
	t.Helper()
	if !c.hasShard(shard) {
		t.Fatalf("anodetest: no node that runs has a shard %d", shard)
	}
	return c.cuts.begin(t, cut{shard: wire.ShardID(shard)})
}

func (c *Cluster) hasShard(shard uint32) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	for i := range c.nodes {
		if n := c.cluster.Node(i); n != nil {
			if _, has := n.ReplicaNumbers()[topology.ID(shard)]; has {
				return true
			}
		}
	}
	return false
}

// cut is what is cut off: the client with a port or, if that is 0, a shard.
type cut struct {
	port  uint16
	shard wire.ShardID
}

// cuts counts those that have begun and not ended.
type cuts struct {
	mu   sync.RWMutex
	open map[cut]int
}

func (c *cuts) has(shard wire.ShardID, peer wire.Addr) bool {
	c.mu.RLock()
	defer c.mu.RUnlock()
	return c.open[cut{shard: shard}] > 0 || peer.Port() != 0 && c.open[cut{port: peer.Port()}] > 0
}

func (c *cuts) begin(t testing.TB, what cut) (end func()) {
	c.add(what, 1)
	end = sync.OnceFunc(func() { c.add(what, -1) })
	t.Cleanup(end)
	return end
}

func (c *cuts) add(what cut, n int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.open[what] += n
}
