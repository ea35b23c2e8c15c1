package sim

import (
	"fmt"
	"slices"

	"github.com/anodekv/anode/paxos"
	"github.com/anodekv/anode/paxos/wire"
)

const (
	servedAlone = "group that started cold and served while another had no majority"
	// aloneWithin is far below the time after which a rollback gives up on other groups.
	aloneWithin = 10 * wire.Second
)

// groupServes reports whether a group has a leader that takes requests.
func (p *powerLoss) groupServes(g wire.GroupID) bool {
	return slices.ContainsFunc(running(p.c.groups[g]), func(s *hosted) bool {
		return s.seen.Role.Serving && !s.engine.Participant().RollbackDue()
	})
}

// canServe reports whether a group needs none of the hosts that are down. It may need one if only
// some of the others have their state, if it was forming with that host, or if members change.
func (p *powerLoss) canServe(g wire.GroupID) bool {
	up := running(p.c.groups[g])
	if p.c.changes != nil {
		return slices.ContainsFunc(up, func(s *hosted) bool { return s.seen.Role.Serving })
	}
	most := func(in ...paxos.Status) bool {
		return p.majority(g, func(s *hosted) bool { return s.engine != nil && slices.Contains(in, s.engine.State().Status) })
	}
	return len(up) == len(p.c.groups[g]) || most(paxos.Normal, paxos.Changing) || most(paxos.Recovering)
}

// expectService fails the run unless each group that can serve does, while some hosts stay down.
// before has the epochs from before the cold starts.
func (p *powerLoss) expectService(before []wire.Epoch) {
	closed := func() []wire.GroupID {
		return slices.DeleteFunc(p.c.groupIDs(), func(g wire.GroupID) bool { return p.groupServes(g) || !p.canServe(g) })
	}
	if !p.await(p.plan().allow(aloneWithin), func() bool { return len(closed()) == 0 }) {
		var states []string
		for _, g := range closed() {
			for _, s := range running(p.c.groups[g]) {
				now, state := s.engine.State(), s.engine.Participant()
				states = append(states, fmt.Sprintf("%v: %v in epoch %d at level %d, lost %t, rolls back %t;", s, now.Status, now.Epoch, state.Level(), now.Lost, state.RollbackDue()))
			}
		}
		p.w.fail("groups do not serve, although they need no host that is down: %s", states)
	}
	for _, g := range p.c.groupIDs() {
		if p.groupServes(g) && p.c.epochs[g] > before[g] && p.someGroupDown() {
			p.c.situations[servedAlone]++
		}
	}
}

func (p *powerLoss) someGroupDown() bool {
	return slices.ContainsFunc(p.c.groupIDs(), func(g wire.GroupID) bool {
		return p.majority(g, func(s *hosted) bool { return s.host.down })
	})
}
