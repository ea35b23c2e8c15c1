package sim

import (
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn/metadata"
	"github.com/anodekv/anode/txn/slots"
	"github.com/anodekv/anode/txn/topology"
)

// slotFaults are what an operator does in a run with moves. The first three begin moves.
var slotFaults = []fault{
	{"more shards", (*nemesis).moreShards}, {"fewer shards", (*nemesis).fewerShards}, {"deal slots", (*nemesis).dealSlots},
	{"cancel moves", (*nemesis).cancelMoves}, {"two plans of slots", (*nemesis).twoSlotPlans},
}

// startMoves begins the faults of a run with moves.
func (n *nemesis) startMoves() {
	w := n.c.w
	n.c.changes.faults = true
	var next func()
	next = func() {
		if n.over {
			return
		}
		pause := 30 * wire.Millisecond
		if n.injectOne(slotFaults) {
			if pause = 800 * wire.Millisecond; w.chance(0.7) {
				n.c.moves.await(n.strike)
			}
		}
		w.after(n.gap+w.between(0, pause), next)
	}
	w.after(w.between(100*wire.Millisecond, 400*wire.Millisecond), next)
}

// strike aims a fault at the leader of a shard, or changes the plan.
func (n *nemesis) strike(g wire.ShardID) {
	c := n.c
	if n.over {
		return
	}
	mix := [][]fault{faults[:1], faults[:2], n.mix, n.mix, slotFaults}[c.w.rand.Intn(5)]
	if step, _ := c.moves.step(g); step == stepReleased && c.w.chance(0.5) || step != "" && c.w.chance(0.05) {
		mix = []fault{{longSilence, func(n *nemesis) func() { return n.silence(g) }}}
	}
	c.target = c.moves.shards[g].leader.host
	n.injectOne(mix)
	c.target = nil
}

const longSilence = "long silence"

// silence mutes the leader of a source for longer than its target keeps a copy. The clock of the
// target leaps, so that the run need not wait for that.
func (n *nemesis) silence(source wire.ShardID) func() {
	c := n.c
	_, target := c.moves.step(source)
	if c.moves.shards[target].leader == nil {
		return nil
	}
	repair := n.mute()
	c.target = c.moves.shards[target].leader.host
	n.leapBy(11 * wire.Second)
	return repair
}

// recoverUnused keeps doing what `anode recover` does, for added shards that have lost power or
// their disks before a majority had their first entry. They cannot tell that they had nothing.
func (c *cluster) recoverUnused() {
	blank := func(s *hosted) bool { return s.journal.disk.last() <= s.journal.disk.view.Epoch().Base() }
	for _, s := range running(c.shards[c.plan.Shards:]...) {
		g, o := s.shard, c.moves.shards[s.shard]
		unused := o.leader == nil || c.plan.async() && len(o.ever) == 0 && c.majority(g, c.members(g), blank)
		if unused && !s.host.paused && s.saysLost() && c.acceptAt(s) == nil {
			c.situations[unusedRecovered]++
		}
	}
	c.w.after(3*lossRetry, c.recoverUnused)
}

// reshard publishes plans until a move is in a random step, and returns its source or its target.
// After some time it gives up, and returns shard 0.
func (s *simulation) reshard() (shard wire.ShardID) {
	reached := false
	s.c.moves.await(func(g wire.ShardID) { shard, reached = g, true })
	s.planUntil(&reached, slotFaults[:3], 4, 3*lossRetry)
	s.c.moves.ambush = nil
	return shard
}

// planShards gives a node a plan with more shards than it has planned so far, or fewer.
func (n *nemesis) planShards(at *node, more int) func() {
	if at == nil {
		return nil
	}
	had := len(at.stored.Staying())
	shards := max(1, min(had+more, mostOwners))
	p, ok := n.propose(at, metadata.Wish{Shards: shards, Even: n.c.plan.Changes})
	if !ok || shards == had {
		return nil
	}
	n.publish(at, p)
	return func() {}
}

func (n *nemesis) moreShards() func() { return n.planShards(n.read(), 1+n.c.w.rand.Intn(2)) }

func (n *nemesis) fewerShards() func() { return n.planShards(n.read(), -1-n.c.w.rand.Intn(2)) }

// dealSlots gives each eighth of the slots to any shard. So slots go both ways between two shards,
// and in circles. Commands cause that only by plans that overtake each other.
func (n *nemesis) dealSlots() func() {
	at := n.read()
	if at == nil {
		return nil
	}
	staying := at.stored.Staying()
	p, ok := n.propose(at, metadata.Wish{})
	if !ok || len(staying) == 1 {
		return nil
	}
	p.Slots = make([]slots.Set, len(p.Members))
	const eighth = topology.Slots / 8
	for i, part := range n.c.w.rand.Perm(8) {
		g := staying[i%len(staying)]
		p.Slots[g] = p.Slots[g].Union(slots.Between(uint32(part)*eighth, uint32(part+1)*eighth))
	}
	n.publish(at, p)
	return func() {}
}

// cancelMoves cancels a plan that is under way.
func (n *nemesis) cancelMoves() func() {
	if !n.c.changes.entries.Resharding() {
		return nil
	}
	return n.cancel()
}

// twoSlotPlans gives two nodes different plans at the same moment. They often do not hear of each
// other's plan for a while, although their replicas reach each other.
func (n *nemesis) twoSlotPlans() func() {
	c, one, other := n.c, n.read(), n.read()
	if other == nil || one == other || n.planShards(one, 1) == nil {
		return nil
	}
	if n.planShards(other, []int{-1, 2}[c.w.rand.Intn(2)]) != nil && one.known().Plan.Counter == other.known().Plan.Counter {
		c.situations[plansAtOnce]++
	}
	apart := c.w.between(0, 400*wire.Millisecond)
	for _, h := range c.hosts {
		c.net.part(h.id, other.host.id, apart)
		c.net.part(other.host.id, h.id, apart)
	}
	return func() {}
}
