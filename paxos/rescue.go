package paxos

import (
	"fmt"
	"slices"
)

// When a group is lost during a change, the best copy can be on a node that is no member: at a
// learner, or at a replica that was about to leave. Both give it up when the next generation
// serves. So the members that have no good copy fetch it first, and no operator can decide before
// that.

// guestWithMore returns a replica that is no member, and has chosen entries that the best copy of a
// lost group lacks, or nil. With f+1 undamaged copies these are within the loss window.
func (c *Core) guestWithMore() (most *contact) {
	if !c.loss.lost() || !c.loss.allAnswered() {
		return nil
	}
	generation := max(c.formation.Epoch, c.cfg.Past.Epoch).Generation()
	for _, k := range c.guests.contacts {
		if k.HasLog && k.Formation.Epoch.Generation() == generation && c.KnowsLevel(k.Level) && !slices.Contains(c.conf.names, k.name) &&
			c.guests.recent(c.now, k.name) != nil && (most == nil || k.chosen > most.chosen) {
			most = k
		}
	}
	if copies := c.copies(); most == nil || c.members.majority(copies.undamaged) || most.chosen <= max(copies.best().Op, generation.Base()) {
		return nil
	}
	return most
}

// rescueFrom returns the guest whose copy this replica is to fetch, or nil.
func (c *Core) rescueFrom() *contact {
	k := c.guestWithMore()
	if k == nil || c.status.hasState() || c.copies().undamaged(c.cfg.Self) {
		return nil
	}
	return k
}

// rescue is the work of a member of a lost group.
func (c *Core) rescue() {
	c.pollGuests(c.conf.joining())
	k := c.rescueFrom()
	switch {
	case k == nil:
	case c.status == Forming && c.formation.Epoch < c.cfg.Past.Epoch: // a new disk begins in the first generation
		c.form(c.formation.attempt(c.cfg.Past.Epoch, Source{}))
	default:
		if !c.recovery.hasLog() && !c.xfer.runs(Learn) {
			c.emptyLog()
		}
		c.copyChosen(k)
	}
}

// guestsHaveNoMore returns an error if a node that is no member may have a better copy than all
// members. One that is to become a member may have entered the next configuration. A node copies
// one shard at a time, so it can run and still have no replica of this shard that could answer.
func (c *Core) guestsHaveNoMore() error {
	for _, name := range c.conf.joining() {
		if c.guests.recent(c.now, name) == nil {
			return fmt.Errorf("%w: node %s is to become a member, may have the data, and has not told what it has of this shard; if it runs, it may be copying another shard, so try again later; otherwise start it, or cancel the plan if its disk is lost", ErrNotLost, name)
		}
	}
	if k := c.guestWithMore(); k != nil {
		return fmt.Errorf("%w: node %s has more of the data than any member, and the members copy it; try again", ErrNotLost, k.name)
	}
	return nil
}

// longerThan returns a damaged copy that has more chosen entries than the best one by its view has
// entries at all. Copies from other configurations have no view that could be compared.
func (all *copies) longerThan(best BestCopy) BestCopy {
	for _, r := range all.members.all() {
		if held := all.of(r); held.Damaged && held.Chosen > max(best.Op, held.View.Epoch().Base()) {
			best = BestCopy{Source{Replica: r, View: held.View, Op: held.Chosen, Overtaken: true}, held.Summary}
		}
	}
	return best
}
