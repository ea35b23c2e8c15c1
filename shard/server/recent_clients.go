package server

import (
	"maps"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/anodekv/anode/internal/wire"
)

const (
	// recentFor is how long a client counts after its last request.
	recentFor = time.Minute
	// maxRecentClients bounds their number, and maxRecentHosts the hosts that the status names.
	maxRecentClients, maxRecentHosts = 4096, 4
)

// recentClients are clients of which an operator has to know before a change. Any
// goroutine may use it.
type recentClients struct {
	mu   sync.Mutex
	seen map[wire.Addr]time.Time
}

func (c *recentClients) saw(addr wire.Addr) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.seen == nil {
		c.seen = map[wire.Addr]time.Time{}
	}
	if _, known := c.seen[addr]; known || len(c.seen) < maxRecentClients {
		c.seen[addr] = time.Now()
	}
}

// expire forgets those that are not recent any more, which makes room for others.
func (c *recentClients) expire(now time.Time) {
	c.mu.Lock()
	defer c.mu.Unlock()
	maps.DeleteFunc(c.seen, func(_ wire.Addr, at time.Time) bool { return now.Sub(at) > recentFor })
}

// count returns their number, and some of their hosts.
func (c *recentClients) count() (n int, hosts []string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	var named []netip.Addr
	for addr := range c.seen {
		if host := addr.Addr().WithZone("").Unmap(); len(named) < maxRecentHosts && !slices.Contains(named, host) {
			named, hosts = append(named, host), append(hosts, host.String())
		}
	}
	slices.Sort(hosts)
	return len(c.seen), hosts
}
