package sim

import (
	"fmt"
	"slices"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/paxos"
)

const (
	servedAlone = "group that started cold and served while another had no majority"
	// aloneWithin is far below the time after which a rollback gives up on other shards.
	aloneWithin = 10 * wire.Second
)

// shardServes reports whether a shard has a leader that takes requests.
func (p *powerLoss) shardServes(g wire.ShardID) bool {
	return slices.ContainsFunc(running(p.c.shards[g]), func(s *hosted) bool {
		return s.seen.Role.Serving && !s.engine.Participant().RollbackDue()
	})
}

// canServe reports whether a shard needs none of the hosts that are down. It may need one if only
// some of the others have their state, if it was forming with that host, or if members change.
func (p *powerLoss) canServe(g wire.ShardID) bool {
	up := running(p.c.shards[g])
	if p.c.changes != nil {
		return slices.ContainsFunc(up, func(s *hosted) bool { return s.seen.Role.Serving })
	}
	most := func(in ...paxos.Status) bool {
		return p.majority(g, func(s *hosted) bool { return s.engine != nil && slices.Contains(in, s.engine.State().Status) })
	}
	return len(up) == len(p.c.shards[g]) || most(paxos.Normal, paxos.Changing) || most(paxos.Recovering)
}

// expectService fails the run unless each shard that can serve does, while some hosts stay down.
// before has the epochs from before the cold starts.
func (p *powerLoss) expectService(before []wire.Epoch) {
	closed := func() []wire.ShardID {
		return slices.DeleteFunc(p.c.shardIDs(), func(g wire.ShardID) bool { return p.shardServes(g) || !p.canServe(g) })
	}
	if !p.await(p.plan().allow(aloneWithin), func() bool { return len(closed()) == 0 }) {
		var states []string
		for _, g := range closed() {
			for _, s := range running(p.c.shards[g]) {
				now, state := s.engine.State(), s.engine.Participant()
				states = append(states, fmt.Sprintf("%v: %v in epoch %d at level %d, lost %t, rolls back %t;", s, now.Status, now.Epoch, state.Level(), now.Lost, state.RollbackDue()))
			}
		}
		p.w.fail("groups do not serve, although they need no host that is down: %s", states)
	}
	for _, g := range p.c.shardIDs() {
		if p.shardServes(g) && p.c.epochs[g] > before[g] && p.someShardDown() {
			p.c.situations[servedAlone]++
		}
	}
}

func (p *powerLoss) someShardDown() bool {
	return slices.ContainsFunc(p.c.shardIDs(), func(g wire.ShardID) bool {
		return p.majority(g, func(s *hosted) bool { return s.host.down })
	})
}
