package paxos

import "github.com/anodekv/anode/internal/wire"

// Orderly stops. A replica without a journal loses its state when it stops, so it should not stop
// while f others are without theirs. It asks the members with an [Ask]. Those that have their state
// answer, and the others do not.
//
// Several replicas may have to stop at the same time, because an operator restarts all nodes with
// one command. Each node has a turn, which is the same in all of its groups, and the lowest turn
// goes first. A replica that waits counts the replicas with an earlier turn as gone, and expects
// those with a later turn to wait. Each question carries the turn of its sender, and each answer
// that of the answering replica. So if two replicas ask at the same time, at least one of them
// knows of the other, and they never stop together.
//
// This only helps operators. The protocol does not depend on it, and a node may stop at any time.

// stopsNow is the turn of a replica that has decided to stop. It is lower than all others.
const stopsNow = 1

// stopping is the state of the orderly stops of this replica and of others.
type stopping struct {
	turn  uint32 // sent to the others; 0 unless this replica is to stop
	nonce uint64
	// answered is when each member last answered a question of this replica.
	answered [wire.MaxReplicas]Time
	// turns are those of the others.
	turns [wire.MaxReplicas]uint32
}

// forget removes what an earlier incarnation of a replica has sent.
func (s *stopping) forget(r ReplicaID) { s.answered[r], s.turns[r] = 0, 0 }

// Stop announces that this replica is to stop, in a turn above 0. If its stop would make the group
// lose its data, Stop returns the members that have no state, or are about to lose it. The replica
// should then wait, and call Stop again every few milliseconds. If Stop returns none and decided is
// set, the other members now count this replica as gone, until Stop is called without decided.
func (c *Core) Stop(now Time, turn uint32, decided bool) (missing []ReplicaID) {
	c.agenda.open()
	c.now = now
	s := &c.stopping
	holds := c.status.hasState() || c.HoldsCopy()
	if c.members.alone() || !holds {
		return nil // there is no reason to wait, or no state to lose
	}
	if s.nonce == 0 {
		s.nonce = c.cfg.Rand.Uint64() | 1
	}
	turn += stopsNow
	for _, r := range c.members.others() {
		silent := s.answered[r] == 0 || now.Sub(s.answered[r]) > c.cfg.Timing.Election
		earlier := s.turns[r] != 0 && s.turns[r] < turn
		if silent || earlier {
			missing = append(missing, r)
		}
	}
	if !c.members.isMajority(len(missing) + 1) {
		missing = nil
	}
	s.turn = turn
	if decided && missing == nil {
		s.turn = stopsNow
	}
	c.tell(Everyone, wire.KindAsk, askBody.Append(nil, &Ask{s.nonce, s.turn}))
	return missing
}

// record keeps an answer, and reports whether it was one to a question of [Core.Stop].
func (s *stopping) record(now Time, r ReplicaID, a *Answer) bool {
	if a.Nonce == 0 || a.Nonce != s.nonce {
		return false
	}
	s.answered[r], s.turns[r] = now, a.Stops
	return true
}
