package paxos

import (
	"slices"
	"strconv"

	"github.com/anodekv/anode/internal/wire"
)

// Scenarios in which the members change have these commands, too. R is the number of a host.
// During run, nodes exchange metadata and start replicas, and disks write.
//
//	nodes N [async]           start N hosts, of which 0, 1 and 2 are the members
//	plan R...                 tell all hosts the wanted members
//	stall R...                let these disks write nothing, and all others write again
//	withhold R                lose the entries with a change of members on their way to R
//	on-entry R [kill] [R...]  when R has written the promise with which it enters, kill it, or
//	                          cut the links between it and these hosts, and the others
//	mend LINK                 repair one link
//	kill R                    end the process of R, which starts again
//	power-cut R...            let these hosts lose power, and start again
//	publish R                 let R publish its members, as an operator does

// changeScript is what a scenario has arranged for a change of members.
type changeScript struct{ stalled, withheld []ReplicaID }

func (s *scenario) nodes(a *arguments) {
	s.group = newNamedGroup(int(a.replica()), 3, 1, DefaultTiming(), DefaultLimits())
	if a.flag("async") {
		s.durability = journaled
	}
	s.cuts = map[[2]ReplicaID]bool{}
	s.carry = func(p packet) {
		withheld := p.frame.Kind == wire.KindAccept && slices.Contains(s.script.withheld, p.to) && changeIn(p.frame.Body) != nil
		if !withheld && p.frame.Kind != wire.KindForward { // proposals stay recorded
			s.pool = append(s.pool, p)
		}
	}
	s.runFor(50 * wire.Millisecond)
	_ = s.group.propose(s.hosts[0], "first")
	s.runFor(50 * wire.Millisecond)
	s.logf = s.printf
}

// tendNodes does what nodes and disks do beside the replicas.
func (s *scenario) tendNodes() {
	for _, h := range s.hosts {
		for _, other := range s.hosts {
			if !s.cuts[[2]ReplicaID{other.id, h.id}] {
				s.inform(h, &other.entries)
			}
		}
		if s.tend(h); h.core == nil || s.durability == inMemory || slices.Contains(s.script.stalled, h.id) {
			continue
		}
		if s.syncJournal(h, len(h.journal.waiting)); h.journal.disk.replaced {
			s.checkpoint(h)
		}
	}
}

func (s *scenario) plan(a *arguments) {
	plan := entries{plan: s.newestEntries().plan + 1}
	for _, id := range a.replicas() {
		plan.wanted = append(plan.wanted, strconv.Itoa(int(id)))
	}
	for _, h := range s.hosts {
		s.inform(h, &plan)
	}
}

func (s *scenario) stall(a *arguments) { s.script.stalled = a.replicas() }

func (s *scenario) withhold(a *arguments) { s.script.withheld = a.replicas() }

func (s *scenario) onEntry(a *arguments) {
	kill, side := a.flag("kill"), a.replicas()
	s.interrupt = func(h *host, was *Promise) bool {
		if h.id != side[0] || was.Entered == h.disk.Entered {
			return false
		}
		if s.interrupt = nil; kill {
			s.say("%d is killed", h.id)
			s.kill(h)
		} else {
			s.separate(side)
		}
		return kill
	}
}

func (s *scenario) mend(a *arguments) {
	from, to := a.link()
	delete(s.cuts, [2]ReplicaID{from[0], to[0]})
}

func (s *scenario) killHost(a *arguments) { s.kill(s.host(a)) }

func (s *scenario) powerCut(a *arguments) {
	for _, id := range a.replicas() {
		s.losePower(s.hosts[id])
	}
}

func (s *scenario) publish(a *arguments) {
	h := s.host(a)
	s.auditor.changes.forced[h.core.formation.Epoch] = h.core.PublishMembers()
	s.carryOut(h)
}
