package server

import (
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/anodekv/anode/paxos/wire"
)

const (
	// clearFor is how long a client counts after its last request in clear.
	clearFor = time.Minute
	// maxClearClients bounds their number, and maxClearHosts the hosts that the status names.
	maxClearClients, maxClearHosts = 4096, 4
)

// clearClients are the clients that send requests in clear although encryption is not off. They
// would fail with "required". Any goroutine may use it.
type clearClients struct {
	mu   sync.Mutex
	seen map[wire.Addr]time.Time
}

func (c *clearClients) saw(addr wire.Addr) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.seen == nil {
		c.seen = map[wire.Addr]time.Time{}
	}
	if _, known := c.seen[addr]; known || len(c.seen) < maxClearClients {
		c.seen[addr] = time.Now()
	}
}

// count returns the number of recent ones, and some of their hosts.
func (c *clearClients) count(now time.Time) (n int, hosts []string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	maps.DeleteFunc(c.seen, func(_ wire.Addr, at time.Time) bool { return now.Sub(at) > clearFor })
	for addr := range c.seen {
		if host := addr.Addr().WithZone("").Unmap().String(); len(hosts) < maxClearHosts && !slices.Contains(hosts, host) {
			hosts = append(hosts, host)
		}
	}
	slices.Sort(hosts)
	return len(c.seen), hosts
}
