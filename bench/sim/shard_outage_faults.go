package sim

import (
	"slices"

	"github.com/anodekv/anode/internal/wire"
)

// shardFault is a fault of all replicas of one shard.
type shardFault struct {
	name         string
	inject       func(*shardOutage)
	needsJournal bool
	// atPorts: the fault is one of the shard's ports, which shared datagrams would bypass.
	atPorts bool
	// answers means that the leader says why requests wait. Clients then withdraw a transaction
	// only if somebody needs its keys.
	answers bool
}

func (f shardFault) situation() string { return "outage of a shard " + f.name }

// The seeds take these in turn.
var shardFaults = []shardFault{
	{name: "that is down", needsJournal: true, inject: func(o *shardOutage) { o.kill(o.c.shards[faultyShard]) }},
	{name: "without a quorum", needsJournal: true, inject: func(o *shardOutage) {
		leader := o.leaderOf(faultyShard)
		o.kill(slices.DeleteFunc(slices.Clone(o.c.shards[faultyShard]), func(s *hosted) bool { return s == leader }))
	}},
	{name: "that is cut off", atPorts: true, inject: func(o *shardOutage) {
		o.spoil(func(from, to *port) bool { return o.isFaulty(from) || o.isFaulty(to) }, badLink{loss: 1})
	}},
	{name: "that receives nothing", atPorts: true, inject: func(o *shardOutage) {
		cut := o.drawOthers()
		o.spoil(func(from, to *port) bool { return cut(from) && o.isFaulty(to) }, badLink{loss: 1})
	}},
	{name: "whose answers are lost", atPorts: true, inject: func(o *shardOutage) {
		cut := o.drawOthers()
		o.spoil(func(from, to *port) bool { return o.isFaulty(from) && cut(to) }, badLink{loss: 1})
	}},
	{name: "that is slow", atPorts: true, inject: func(o *shardOutage) {
		o.slowTrip = 50 * wire.Millisecond << o.w.rand.Intn(4)
		o.spoil(func(from, to *port) bool { return o.isFaulty(from) != o.isFaulty(to) }, badLink{delay: o.slowTrip / 2})
	}},
	{name: "whose disks hang", needsJournal: true, answers: true, inject: func(o *shardOutage) {
		for _, s := range o.c.shards[faultyShard] {
			s.journal.hangs = true
		}
		o.awaitFirstWrite(o.leaderOf(faultyShard), o.leaderOf(faultyShard).engine.State().Last)
	}},
}

// awaitFirstWrite moves showsAt on while the log of an idle shard still ends at an op.
func (o *shardOutage) awaitFirstWrite(leader *hosted, last wire.Op) {
	o.showsAt = o.w.now
	if o.within(o.w.now) && leader.engine.State().Last == last {
		o.w.after(lookEvery, func() { o.awaitFirstWrite(leader, last) })
	}
}

func (o *shardOutage) isFaulty(p *port) bool {
	return slices.ContainsFunc(o.c.shards[faultyShard], func(s *hosted) bool { return s.port == p })
}

// drawOthers draws from whom the faulty shard is cut off: from clients, or from other shards, too.
func (o *shardOutage) drawOthers() func(*port) bool {
	if o.w.chance(0.5) {
		return func(p *port) bool { return p.host >= len(o.c.hosts) }
	}
	return func(p *port) bool { return !o.isFaulty(p) }
}

func (o *shardOutage) spoil(affects func(from, to *port) bool, bad badLink) {
	o.c.net.badPorts = func(from, to *port) badLink {
		if affects(from, to) {
			return bad
		}
		return badLink{}
	}
}

func (o *shardOutage) kill(replicas []*hosted) {
	for _, s := range replicas {
		s.forget()
		s.kill()
	}
}

// restart starts the replicas that were killed.
func (o *shardOutage) restart() {
	for _, s := range o.c.shards[faultyShard] {
		if s.engine == nil {
			s.boot()
		}
	}
}
