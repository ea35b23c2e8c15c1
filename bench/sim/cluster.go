package sim

import (
	"fmt"
	"net/netip"
	"slices"

	"github.com/cespare/xxhash/v2"

	"github.com/anodekv/anode/internal/transport"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/paxos"
	"github.com/anodekv/anode/shard/hosting"
	"github.com/anodekv/anode/txn/mvcc/slab"
	"github.com/anodekv/anode/txn/topology"
)

// newCluster builds and starts the servers of a plan.
func newCluster(w *world, plan Plan) *cluster {
	slab.OverwriteFreed()
	c := &cluster{w: w, net: newNetwork(w), plan: plan, situations: map[string]int{}, copies: map[wire.ShardID]copied{}}
	c.keys = firstKeys.Bootstrapped(bootstrap)
	c.baseOutbox = transport.NewOutbox(0)
	c.net.distance = c.distance
	c.net.base, c.net.jitter = plan.shorten(c.net.base), plan.shorten(c.net.jitter)
	if plan.geography != "" {
		c.situations[string(plan.geography)]++
	}
	if plan.OlderLevel {
		c.situations[olderLevelRun]++
	}
	c.deleted = map[string]bool{}
	c.expiries = newExpiries()
	c.layOut()
	if plan.Access {
		c.secure()
	}
	c.powerUp()
	if plan.Moves {
		c.recoverUnused()
	}
	return c
}

// layOut creates hosts, seats and ports, and starts nothing.
func (c *cluster) layOut() {
	nodes := make([]topology.Node, c.plan.Hosts)
	for i := range nodes {
		h := c.addHost()
		h.name = fmt.Sprint("h", i)
		nodes[i] = topology.Node{Name: h.name, Host: h.ip.String(), Port: basePort}
	}
	c.topology = topology.Topology{
		Cluster: 7, Map: topology.NewMap(uint32(c.plan.Shards)),
		Nodes: nodes, Groups: topology.Place(nodes, c.plan.Shards, c.plan.Replicas),
	}
	c.moves.c = c
	for g := range c.plan.Shards {
		c.addShard()
		c.shards[g] = make([]*hosted, c.plan.Replicas)
	}
	for i, h := range c.hosts {
		for _, place := range c.topology.ReplicasOn(nodes[i].Name) {
			c.addReplica(h, place)
		}
	}
	if c.plan.Changes || c.plan.Moves {
		c.addSpares()
	}
}

// addShard adds a shard without replicas.
func (c *cluster) addShard() {
	c.shards, c.views = append(c.shards, nil), append(c.views, 0)
	c.epochs, c.decided = append(c.epochs, 0), append(c.decided, 0)
	c.chosen, c.hashes = append(c.chosen, map[wire.Op]uint64{}), append(c.hashes, map[wire.Op]reached{})
	c.moves.addShard()
}

// basePort is that of all nodes.
const basePort = 7000

func (c *cluster) addHost() *host {
	h := &host{id: len(c.hosts), ip: hostIP(len(c.hosts)), clock: c.drawClock(), seats: make([]*hosted, c.plan.mostShards())}
	h.setting, h.users = &setting{file: firstKeys, keys: c.keys}, new(hosting.Users)
	c.hosts = append(c.hosts, h)
	return h
}

func (c *cluster) addReplica(h *host, place topology.ReplicaRef) {
	s := &hosted{c: c, host: h, shard: wire.ShardID(place.Group), self: wire.ReplicaID(place.Replica)}
	s.journal.s = s
	s.listen()
	h.hosted, h.seats[place.Group] = append(h.hosted, s), s
	c.shards[place.Group][place.Replica] = s
}

// listen opens the port of a replica at the address of its host.
func (s *hosted) listen() {
	addr := netip.AddrPortFrom(s.host.ip, topology.Node{Port: basePort}.ReplicaPort(topology.ID(s.shard)))
	s.port = &port{addr: addr, host: s.host.id, receive: s.receive, egress: s.egress}
	s.c.net.ports[addr] = s.port
	if links := s.c.net.narrow; links != nil {
		links.equip(s.port, false, s.awake)
	}
}

func (s *hosted) awake() bool { return s.replica != nil && !s.host.paused }

// drawClock draws a clock that is wrong by up to an hour and drifts by up to 2 %, a hundred times
// more than quartz clocks do.
func (c *cluster) drawClock() clock {
	return c.plan.clocks.improve(clock{
		offset: c.w.between(0, 3600*wire.Second),
		rate:   1 + c.plan.rateSpread()*(c.w.rand.Float64()-0.5),
		skew:   int64(c.w.between(-500*wire.Millisecond, 500*wire.Millisecond)),
	})
}

// inspect checks the invariants that one iteration of a replica can break.
func (c *cluster) inspect(s *hosted) {
	now := s.engine.State()
	if now.Chosen < s.seen.Chosen {
		c.w.fail("%v: the chosen op decreases from %d to %d", s, s.seen.Chosen, now.Chosen)
	}
	if promise, _, _ := s.disk.Load(); promise.View < now.Promised && (now.Status == paxos.Normal || now.Status == paxos.Changing) {
		c.w.fail("%v: acts in view %d, promised on disk %d", s, now.Promised, promise.View)
	}
	if now.Role.Serving && now.LastNormal > c.views[s.shard] {
		c.countNewLeader(s, &now)
		c.views[s.shard] = now.LastNormal
	}
	s.entered = max(s.entered, now.LastNormal)
	c.compareEntries(s, now.State)
	if now.Applied%4 == 0 && now.Applied != s.seen.Chosen {
		c.compareStates(s, now.Applied)
	}
	c.countSituations(s, &now)
	s.countSpace(&now)
	c.checkReads(s, &now)
	c.checkSweeps(s)
	c.versions.checkStore(s)
	c.live(s, &now)
	if c.changes != nil {
		c.changes.inspect(s, &now)
	}
	s.seen = now
	if c.changes != nil && c.changes.ambush != nil {
		c.changes.ambush(s)
	}
}

// compareEntries checks that two chosen entries at the same op are equal. Entries that were removed
// from the log are covered by the hash of the state.
func (c *cluster) compareEntries(s *hosted, now paxos.State) {
	for op := max(s.checked, now.Base) + 1; op <= now.Chosen; op++ {
		body := s.engine.Core().Body(op)
		if body == nil {
			continue
		}
		sum := xxhash.Sum64(body)
		if other, ok := c.chosen[s.shard][op]; ok && other != sum {
			c.w.fail("%v: chosen op %d differs from another replica's", s, op)
		}
		c.chosen[s.shard][op] = sum
	}
	s.checked = max(s.checked, now.Chosen)
}

// away counts the hosts that have lost their state and have not recovered yet. Without journals,
// hosts that are down have lost it.
func (c *cluster) away() (n int) {
	for _, h := range c.hosts {
		if h.lost() || h.down && !c.plan.Journal {
			n++
		}
	}
	return n
}

func (h *host) lost() bool {
	return slices.ContainsFunc(h.hosted, func(s *hosted) bool { return s.lost })
}

// atRest reports whether all replicas of all shards have recovered and have applied the same log.
// Otherwise it says what is missing.
func (c *cluster) atRest() (string, bool) {
	if what := c.moves.unrest(); what != "" {
		return what, false
	}
	if c.changes != nil {
		if what := c.changes.unrest(); what != "" {
			return what, false
		}
	}
	for _, shard := range c.shards {
		var last wire.Op
		for _, s := range running(shard) {
			last = max(last, s.engine.State().Last)
		}
		for _, s := range shard {
			if s.engine == nil {
				return fmt.Sprintf("%v is down", s), false
			}
			if st := s.engine.State(); st.Status != paxos.Normal || st.Applied != last {
				return fmt.Sprintf("%v is %v in view %d, applied %d of %d", s, st.Status, st.Promised, st.Applied, last), false
			}
		}
	}
	return "", true
}

// running returns the replicas of some shards that are not down.
func running(shards ...[]*hosted) []*hosted {
	return slices.DeleteFunc(slices.Concat(shards...), func(s *hosted) bool { return s.engine == nil })
}

// shardIDs lists the shards, except those that are removed and have no replica left.
func (c *cluster) shardIDs() (all []wire.ShardID) {
	for g := range wire.ShardID(len(c.shards)) {
		if len(c.shards[g]) > 0 || !c.removed(g) {
			all = append(all, g)
		}
	}
	return all
}

// removed reports whether a node has had on its disk that a shard is removed.
func (c *cluster) removed(g wire.ShardID) bool {
	return c.plan.Moves && c.changes.entries.Slots.Removed(g)
}

// liveShards returns the replicas of each shard that has any.
func (c *cluster) liveShards() [][]*hosted {
	return slices.DeleteFunc(slices.Clone(c.shards), func(shard []*hosted) bool { return len(shard) == 0 })
}

// shardOf returns the shard that has owned a key last.
func (c *cluster) shardOf(key []byte) wire.ShardID {
	slot := topology.SlotOf(key)
	return wire.ShardID(slices.IndexFunc(c.moves.shards, func(o *owner) bool { return o.last.Has(slot) }))
}

// anyHost draws a host, unless a fault is aimed at one.
func (c *cluster) anyHost() *host {
	if c.target != nil {
		return c.target
	}
	return c.hosts[c.w.rand.Intn(len(c.hosts))]
}

// expendable draws a host. It returns nil unless the host runs and may lose its state.
func (c *cluster) expendable() *host {
	if h := c.anyHost(); c.mayLose(h) {
		return h
	}
	return nil
}
