package sim

import (
	"slices"

	"github.com/anodekv/anode/paxos"
)

// Situations of replicas that make room for a snapshot.
const (
	keysDropped  = "keys dropped for a snapshot"
	keysReloaded = "start because dropped keys were needed"
)

// dropsKeys reports whether no replica has room for a snapshot beside its keys.
func (p Plan) dropsKeys() bool { return p.Journal && p.Keep%4 != 0 }

// saved reports whether the journal has the replica's state.
func (j *journal) saved() bool {
	return !j.disk.replaced && !slices.ContainsFunc(j.waiting, func(r written) bool { return r.Enter != nil && r.Enter.Begins >= paxos.Replaced })
}

// makeRoom drops the keys of a replica that receives a snapshot.
func (s *hosted) makeRoom() {
	if s.c.plan.dropsKeys() && s.engine != nil && !s.dropped() {
		s.engine.SetJournal(s.journal.saved)
		if s.engine.DropKeys(); s.dropped() {
			s.c.situations[keysDropped]++
		}
	}
}

func (s *hosted) dropped() bool { return s.engine != nil && s.engine.Participant().Dropped() }

// reload starts a replica again that needs its keys. That must not count as a failure.
func (s *hosted) reload() {
	s.c.situations[keysReloaded]++
	if !s.journal.saved() {
		s.c.w.fail("%v has dropped keys that its journal lacks", s)
	}
	s.forget()
	s.kill()
	s.boot()
}
