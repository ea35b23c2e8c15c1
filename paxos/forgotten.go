package paxos

import "github.com/anodekv/anode/internal/wire"

// A disk can forget what was synced: it lied, or somebody has restored an old copy of it. The
// journal then looks complete, and lacks entries that this replica has acknowledged. With them the
// replica was a part of a majority, and without them it must not vote.
//
// So all replicas remember what each has claimed to hold. A leader knows it from the
// acknowledgements, and its heartbeats tell the followers. Each announcement of a view change
// repeats it. A replica votes only after f others have announced the change, and by then knows what
// it should have. If it has less, it gives up its state and recovers.
//
// This finds what a disk has forgotten, unless only replicas knew it that have failed.

// Claim says that a replica has held every op of a view up to Op.
type Claim struct {
	View View
	Op   Op
}

// beyond reports whether l covers more than a log that ends at op, of a view.
func (l *Claim) beyond(v View, op Op) bool { return l.View > v || l.View == v && l.Op > op }

// claims has what each replica has claimed to hold, as far as is known.
type claims [wire.MaxReplicas]Claim

// learn records what replicas have claimed according to another one, or to this one as leader.
func (known *claims) learn(m *members, all []Claim) {
	for r := range min(len(all), m.size()) {
		if all[r].beyond(known[r].View, known[r].Op) {
			known[r] = all[r]
		}
	}
}

// forgotten reports whether a replica has claimed more in this epoch than its log of a view holds.
// Its offload must be fenced and drained, because that claims ops before the core has them.
func (known *claims) forgotten(r ReplicaID, e Epoch, v View, last Op) bool {
	return known[r].View.Epoch() == e && known[r].beyond(v, last)
}

// claimsIn returns what replicas have claimed in a view. A replica whose op is 0 has claimed
// nothing, and may not have entered the view.
func claimsIn(v View, ops []Op) []Claim {
	all := make([]Claim, len(ops))
	for r, op := range ops {
		if op > 0 {
			all[r] = Claim{v, op}
		}
	}
	return all
}

// currentClaims returns the last op that each replica holds in the view of this leader.
func (c *Core) currentClaims() []Op {
	ops := make([]Op, c.members.size())
	for r := range ops {
		ops[r] = c.followers.acked(ReplicaID(r))
	}
	ops[c.cfg.Self], _ = c.durable()
	return ops
}

// choseBeyond reports whether a chosen op follows the end of a later view's log. That log should
// have every op that was chosen before, so other disks have forgotten the op. This replica may have
// its only copy, and must not go on.
//
// The ops with which the replica has entered its configuration prove nothing. It has copied them,
// perhaps from the leader of that very view.
func (l *oplog) choseBeyond(end Op, entered Claim) bool {
	return l.chosen > max(end, entered.Op)
}

// giveUp ends this core because its state is incomplete. The replica starts again, in a new
// incarnation, and recovers. The record keeps a restart from taking the journal for complete.
func (c *Core) giveUp() {
	enter := &Enter{View: c.lastNormal, From: c.log.chosen, Begins: Replaced}
	c.forgot = true
	c.Leave()
	if c.cfg.Journal {
		c.out.Journal = &JournalRecords{Enter: enter, Chosen: enter.From}
	}
}
