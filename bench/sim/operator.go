package sim

import (
	"cmp"
	"slices"

	"github.com/anodekv/anode/internal/feature"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn/metadata"
)

// Situations of plans.
const (
	plansAtOnce = "two plans with one counter"
	deadDrained = "dead node whose replicas have all moved"
)

// planFaults are what an operator does, and machineFaults what happens to machines. Runs with
// changes inject them beside the other faults.
var (
	planFaults = []fault{
		{"rebalance", (*nemesis).rebalance}, {"resize", (*nemesis).resize}, {"drain", (*nemesis).drain},
		{"drain dead", (*nemesis).drainDead}, {"cancel", (*nemesis).cancel}, {"two plans", (*nemesis).twoPlans},
	}
	machineFaults = []fault{
		{"move", (*nemesis).move}, {"replace machine", (*nemesis).replaceMachine}, {"twin", (*nemesis).twin}, {"remove", (*nemesis).remove},
	}
)

// startChanges lets nodes join, and begins the faults of a run with changes.
func (n *nemesis) startChanges() {
	c := n.c
	c.changes.faults = true
	n.joinSpares()
	var next func()
	next = func() {
		if n.over {
			return
		}
		mix := planFaults
		if c.w.chance(0.3) {
			mix = machineFaults
		}
		pause := 50 * wire.Millisecond
		if n.injectOne(mix) {
			pause = wire.Second
		}
		c.w.after(n.gap+c.w.between(0, pause), next)
	}
	c.w.after(c.w.between(100*wire.Millisecond, 500*wire.Millisecond), next)
}

// joinSpares lets all spare machines but one join, soon after the bootstrap.
func (n *nemesis) joinSpares() {
	c := n.c
	for _, h := range c.spares()[1:] {
		c.w.after(c.w.between(0, 300*wire.Millisecond), func() {
			if h.name == "" {
				c.join(h)
			}
		})
	}
}

// read returns a node that answers, or nil. A command works with the entries of this node.
func (n *nemesis) read() *node {
	if h := n.c.anyHost(); h.answers() {
		return h.node
	}
	return nil
}

// propose returns the plan for members and slots after that of a node.
func (n *nemesis) propose(at *node, wish metadata.Wish) (metadata.Plan, bool) {
	c, d := n.c, at.stored
	for _, entry := range d.Nodes {
		i := slices.IndexFunc(c.hosts, func(h *host) bool { return h.name == entry.Name })
		if now, _ := c.changes.entries.Node(entry.Name); i < 0 || now.Removed || c.hosts[i].dead {
			wish.Drained = append(slices.Clip(wish.Drained), entry.Name)
		} else if !c.hosts[i].answers() {
			wish.Down = append(wish.Down, entry.Name)
		}
	}
	p, err := d.NextPlan(wish)
	p.Counter, p.ID = d.Plan.Counter+1, c.w.rand.Uint64()
	bootstrapped := !slices.ContainsFunc(d.Shards[:c.plan.Shards], func(s metadata.Shard) bool { return !s.Served })
	return p, err == nil && bootstrapped && len(p.Members) <= c.plan.mostShards() && (!c.changes.faults || c.changes.allows(p))
}

// publish gives a plan to a node, as a command does that is interrupted then.
func (n *nemesis) publish(at *node, p metadata.Plan) {
	ch := n.c.changes
	if len(ch.plans) > 0 && !slices.ContainsFunc(n.c.hosts, func(h *host) bool {
		return h.name != "" && (h.file == nil || h.file.Metadata.Plan.ID != ch.entries.Plan.ID || h.node != nil && h.node.saving)
	}) {
		ch.plans = []metadata.Plan{ch.entries.Plan}
	}
	ch.plans = append(ch.plans, p)
	entries := at.known().Clone()
	entries.AddPlan(p)
	at.command(entries)
	if ch.faults && n.c.plan.Changes && n.c.w.chance(0.7) {
		n.layAmbush()
	}
}

func (n *nemesis) change(replicas int, drained ...string) func() {
	at := n.read()
	if at == nil {
		return nil
	}
	if len(at.stored.Shards[0].Members) == 1 && len(drained) == 0 {
		replicas = max(replicas, 3)
	}
	p, ok := n.propose(at, metadata.Wish{Replicas: replicas, Even: len(drained) == 0, Drained: drained})
	if !ok {
		return nil
	}
	n.publish(at, p)
	return func() {}
}

func (n *nemesis) rebalance() func() { return n.change(0) }

// resize gives the shards three members if they have more, and else five.
func (n *nemesis) resize() func() {
	if len(n.c.members(0)) == 3 {
		return n.change(5)
	}
	return n.change(3)
}

// anyMember returns the name of a member of some shard.
func (n *nemesis) anyMember() string {
	r := n.c.w.rand
	members := n.c.members(wire.ShardID(r.Intn(len(n.c.shards))))
	return members[r.Intn(len(members))]
}

// drain moves the replicas of a node to others, and sometimes those of two.
func (n *nemesis) drain() func() {
	if n.c.w.chance(0.3) {
		return n.change(0, n.anyMember(), n.anyMember())
	}
	return n.change(0, n.anyMember())
}

// drainDead kills a host, and drains it. It comes back with its disk when it is no longer needed.
func (n *nemesis) drainDead() func() {
	c, h := n.c, n.c.expendable()
	// The commands refuse this while a shard needs the host to reach the level of changes.
	if h == nil || len(h.hosted) == 0 || slices.ContainsFunc(h.hosted, func(s *hosted) bool {
		return s.engine == nil || s.engine.Participant().Level() < feature.Oldest
	}) {
		return nil
	}
	h.dead = true
	if n.change(0, h.name) == nil {
		h.dead = false
		return nil
	}
	c.kill(h)
	var look func()
	look = func() {
		wanted, member := c.changes.needs(h.name)
		if h.dead && member && !wanted {
			c.w.after(c.w.between(0, 500*wire.Millisecond), look)
			return
		}
		if h.dead && !member {
			c.situations[deadDrained]++
		}
		h.dead = false
		c.start(h)
	}
	return look
}

// needs reports whether the latest plan that a node still has wants a node for any shard, and
// whether it is a published member.
func (ch *changes) needs(name string) (wanted, member bool) {
	d := metadata.Metadata{Shards: ch.entries.Shards, Slots: ch.entries.Slots}
	for _, h := range ch.c.hosts {
		if h.answers() {
			d.AddPlan(h.node.known().Plan)
		}
	}
	for s := range d.Live() {
		wanted = wanted || !s.Served && slices.Contains(s.Members, name) // it forms only with all members
		wanted, member = wanted || slices.Contains(d.Wanted(s.ID), name), member || slices.Contains(s.Members, name)
	}
	return wanted, member
}

// cancel replaces the plan by one that wants no change.
func (n *nemesis) cancel() func() {
	at := n.read()
	if at == nil || at.known().Plan.Members == nil {
		return nil
	}
	n.publish(at, metadata.Plan{Counter: at.known().Plan.Counter + 1, ID: n.c.w.rand.Uint64()})
	return func() {}
}

// twoPlans gives two nodes different plans at the same moment.
func (n *nemesis) twoPlans() func() {
	one, other := n.read(), n.read()
	if one == nil || other == nil || one == other {
		return nil
	}
	first, ok := n.propose(one, metadata.Wish{Drained: []string{n.anyMember()}})
	second, ok2 := n.propose(other, metadata.Wish{Replicas: []int{0, 3, 5}[n.c.w.rand.Intn(3)], Drained: []string{n.anyMember()}})
	if !ok || !ok2 {
		return nil
	}
	if first.Counter == second.Counter {
		n.c.situations[plansAtOnce]++
	}
	n.publish(one, first)
	n.publish(other, second)
	if n.c.w.chance(0.5) {
		return n.split()
	}
	return func() {}
}

// remove removes a node that no shard has or may get. Another one joins soon after.
func (n *nemesis) remove() func() {
	c, at, h := n.c, n.read(), n.c.anyHost()
	if at == nil || !h.answers() || c.twinned(h.name) || at.host == h || slices.ContainsFunc(c.changes.possibleShards(), func(g wire.ShardID) bool {
		return slices.ContainsFunc(c.changes.quorums(g, c.changes.plans), func(q quorum) bool { return slices.Contains(q.names, h.name) })
	}) {
		return nil
	}
	entries := at.known().Clone()
	entry, _ := c.changes.entries.Node(h.name)
	entries.AddNode(entry.Removal())
	c.changes.entries.AddNode(entry.Removal())
	at.command(entries)
	return func() {
		if spares := c.spares(); len(spares) > 1 && !n.over {
			c.join(spares[0])
		}
	}
}

// await calls then shortly after a shard has reached a phase of a change. The phases are too short
// for faults that come at random times.
func (ch *changes) await(p phase, only *wire.ShardID, then func(wire.ShardID)) {
	w := ch.c.w
	ch.ambush = func(s *hosted) {
		if g := s.shard; *cmp.Or(only, &g) == g && ch.phase(g) == p {
			ch.ambush = nil
			w.after([]wire.Duration{0, w.between(0, wire.Millisecond), w.between(0, 5*wire.Millisecond)}[w.rand.Intn(3)], func() { then(g) })
		}
	}
}

// anyPhase draws a phase of a change. Most is at stake between the Reconfigure and the publication.
func (ch *changes) anyPhase() phase {
	return []phase{copying, pausing, sealing, sealing, sealing, entering, entering, leaving}[ch.c.w.rand.Intn(8)]
}

// layAmbush aims the next fault at a phase of a change, and at the leader or another replica.
func (n *nemesis) layAmbush() {
	c := n.c
	c.changes.await(c.changes.anyPhase(), nil, func(g wire.ShardID) {
		shard := running(c.shards[g])
		if n.over || len(shard) == 0 {
			return
		}
		i := c.w.rand.Intn(len(shard))
		mix := slices.Concat(n.mix, machineFaults[:3], []fault{{"cancel", (*nemesis).cancel}})
		switch c.w.rand.Intn(5) {
		case 0, 1:
			i, mix = slices.IndexFunc(shard, func(s *hosted) bool { return s.seen.Role.Leads }), faults[:2]
			if c.plan.Journal {
				mix = slices.Concat(mix, journalFaults[:2])
			}
		case 2:
			i, mix = slices.IndexFunc(shard, (*hosted).learns), faults[:2]
		}
		if i >= 0 {
			c.target = shard[i].host
			n.injectOne(mix)
			c.target = nil
		}
	})
}
