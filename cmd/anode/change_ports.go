package main

import (
	"context"
	"fmt"
	"net"
	"slices"
	"sync"
	"time"

	"github.com/anodekv/anode/cmd/anode/internal/membership"
)

// portPatience is how long a command waits to learn whether the ports of new shards are taken.
const portPatience = 500 * time.Millisecond

// checkFree refuses ports at which something accepts connections already, such as a node's admin
// endpoint. A new shard could not form there. The nodes report what this cannot see.
func checkFree(ctx context.Context, ports []membership.Port) error {
	ctx, cancel := context.WithTimeout(ctx, portPatience)
	defer cancel()
	taken := make([]bool, len(ports))
	var all sync.WaitGroup
	for i, p := range ports {
		all.Go(func() {
			if conn, err := new(net.Dialer).DialContext(ctx, "tcp", p.Addr.String()); err == nil {
				taken[i] = conn.Close() == nil
			}
		})
	}
	all.Wait()
	if i := slices.Index(taken, true); i >= 0 {
		return fmt.Errorf("%v would listen at %v on %s, and that port is in use\nHint: move what listens there, perhaps the node's admin endpoint or Redis server, "+
			"or choose fewer shards", ports[i].Shard, ports[i].Addr, ports[i].Node)
	}
	return nil
}
