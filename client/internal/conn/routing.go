package conn

import (
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn/slots"
	"github.com/anodekv/anode/txn/topology"
)

// Routing is what all goroutines know about the shards. It is replaced as a whole.
type Routing struct {
	// layout is that of the coordinator, and complete the last one in which each slot had an owner.
	layout, complete *slots.Layout
	clocks           []*ShardClock // of each shard
}

// setLayout takes over the layout of the known metadata.
func (c *Conn) setLayout(now wire.Time) {
	var p Routing
	if old := c.routing.Load(); old != nil {
		p = *old
	}
	if p.layout = c.follower.known.Layout(); p.complete == nil || p.layout.Complete() {
		p.complete = p.layout
	}
	for len(p.clocks) < p.layout.Shards() {
		p.clocks = append(p.clocks, new(ShardClock))
	}
	c.routing.Store(&p)
	c.coord.SetLayout(now, p.layout)
}

// ShardOf returns the owner of a key. For a key that is on its way it returns the last one.
func (p *Routing) ShardOf(key string) wire.ShardID {
	shard, ok := p.layout.Of([]byte(key))
	if !ok {
		if shard, _ = p.complete.Of([]byte(key)); p.layout.Entry(shard).Removed {
			return 0
		}
	}
	return shard
}

// Layout returns the owners of the slots.
func (p *Routing) Layout() *slots.Layout { return p.layout }

// ClockOf returns the clock of the shard that has a key.
func (p *Routing) ClockOf(key string) *ShardClock { return p.clocks[p.ShardOf(key)] }

// Routing returns the present routing.
func (c *Conn) Routing() *Routing { return c.routing.Load() }

// Layout returns the layout of the present routing.
func (c *Conn) Layout() *slots.Layout { return c.routing.Load().layout }

// Topology returns the present nodes and members. The caller must not change them.
func (c *Conn) Topology() *topology.Topology { return c.topology.Load() }
