package client

// Cluster returns the number of the cluster.
func (c *Client) Cluster() uint64 { return c.topology.Cluster }

// Shards returns the present number of shards.
func (c *Client) Shards() uint32 { return c.topology.Map.Shards }

// ShardOf returns the shard that a key belongs to now. Shards are numbered from 0. Keys with the
// same hash tag always share a shard; see the package documentation.
func (c *Client) ShardOf(key string) uint32 { return uint32(c.topology.Map.Of([]byte(key))) }

// Replicas returns the present number of replicas of the shard that has the fewest.
func (c *Client) Replicas() int {
	groups := c.loop.topology.Load().Groups
	n := len(groups[0].Members)
	for _, g := range groups {
		n = min(n, len(g.Members))
	}
	return n
}
