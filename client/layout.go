package client

// Cluster returns the number of the cluster.
func (c *Client) Cluster() uint64 { return c.topology.Cluster }

// Shards returns a number above every result that [Client.ShardOf] has had. It grows when shards
// are added. Their numbers are never used again, so removed shards still count.
func (c *Client) Shards() uint32 { return uint32(c.conn.Layout().Shards()) }

// ShardOf returns the shard that a key belongs to now. Shards are numbered from 0. Keys with the
// same hash tag always share a shard; see the package documentation. The result changes when
// `anode rebalance` moves the key. A client that makes no calls learns of that a second later.
func (c *Client) ShardOf(key string) uint32 { return uint32(c.conn.Routing().ShardOf(key)) }

// Replicas returns the present number of replicas of the shard that has the fewest.
func (c *Client) Replicas() int {
	shards := c.conn.Topology().Groups
	n := len(shards[0].Members)
	for _, g := range shards {
		if len(g.Members) > 0 { // otherwise it is removed
			n = min(n, len(g.Members))
		}
	}
	return n
}
