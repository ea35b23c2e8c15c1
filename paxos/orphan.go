package paxos

// An orphan is a saved log whose promise is lost. Its replica starts like one with a new disk, but
// the log may be the best copy that is left. So the replica carries it while the group forms:
//
//   - The log shows that the group has served, so the group does not form again by itself.
//   - If an operator accepts a loss, the log is one of the copies. It counts as damaged, so that no
//     cold start goes on from it.
//   - If the replica finds others that have served, it recovers as with an incomplete journal.

// orphanage is a core that may have an orphan.
type orphanage struct{ *Core }

// keepOrphan carries the saved state if the promise says nothing of it.
func (c orphanage) keepOrphan() {
	s := c.cfg.Saved
	if s == nil || c.formation.Stage != Unformed || c.recovery.hasLog() || s.View.Epoch().Generation() < c.generation() {
		return
	}
	if held := (Copy{View: s.View, Op: s.last(), Chosen: s.Chosen, Damaged: true}); !held.empty() {
		c.carried = carry(held, &oplog{base: s.Base, bodies: s.Bodies}, s.Applied)
		c.out.Chosen = c.carried.apply(c.out.Chosen, s.Chosen)
		c.proposals.load(c.now, s.Proposals, c.log.base)
	}
}

// orphan returns the epoch of the carried copy, if no decision has given that epoch up.
func (c orphanage) orphan() (Epoch, bool) {
	e := c.carried.describe().View.Epoch()
	return e, c.HoldsCopy() && e.Generation() >= c.formation.LossEpoch.Generation()
}

// dropsOrphan ends this core if its orphan is of no use in the epoch of a group that serves. The
// next core starts without it, and the journal stays until that one has recovered.
func (c orphanage) dropsOrphan(serving Epoch) bool {
	if e, ok := c.orphan(); !ok || e == serving {
		return false
	}
	c.end(Forming)
	return true
}

// salvageOrphan makes the orphan the log of a replica that has begun to recover.
func (c orphanage) salvageOrphan() {
	if _, ok := c.orphan(); !ok {
		return
	}
	held := c.carried.describe()
	c.log, c.carried = c.carried.log(&c.cfg.Limits), carriedCopy{}
	c.lastNormal, c.promised = held.View, max(c.promised, held.View)
	c.journal.recordState(held.Chosen, Continued)
	c.recovery.salvage(&SavedState{Damaged: true})
}

// past adds what an orphan shows to [Config.Past].
func (c orphanage) past() Past {
	if e, ok := c.orphan(); ok {
		return Past{Served: true, Epoch: max(e, c.cfg.Past.Epoch)}
	}
	return c.cfg.Past
}
