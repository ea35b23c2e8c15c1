package paxos

import (
	"errors"
	"fmt"

	"github.com/anodekv/anode/internal/wire"
)

// The decision that a group which is lost begins again, by an operator or after a power loss, and
// how replicas follow it. copies.go explains why it is safe.

// ErrNotLost is returned if the loss of a group cannot be accepted, because it is not certain that
// the group has lost data.
var ErrNotLost = errors.New("paxos: the shard is not known to have lost its data")

// ErrLastGeneration is returned if a group has begun again as often as it can.
var ErrLastGeneration = fmt.Errorf("paxos: the group has begun again %d times and cannot do so once more: dump the copies that are left, and restore them in a new cluster", wire.LastGeneration)

// SetSummary sets the function that describes the state for operators.
func (c *Core) SetSummary(summary func() Summary) { c.summary = summary }

// HoldsCopy reports whether this replica has kept a copy from an earlier epoch. Its state machine
// holds that copy until Ready replaces it.
func (c *Core) HoldsCopy() bool { return c.carried.describe() != Copy{} }

// ownCopy returns the copy that this replica could give to a new epoch.
func (c *Core) ownCopy() Copy {
	held := c.carried.describe()
	if c.status.hasState() || c.recovery.hasLog() {
		held = Copy{View: c.lastNormal, Op: c.log.last(), Chosen: c.log.chosen, Damaged: c.recovery.logDamaged()}
	}
	if held.empty() {
		return Copy{}
	}
	if c.summary != nil {
		held.Summary = c.summary()
	}
	return held
}

// copies returns the copies of all replicas, by their last answers.
func (c *Core) copies() *copies { return c.loss.copies(&c.members, c.ownAnswer(0)) }

// BestCopy is the copy with which the group would continue if its loss were accepted now. The zero
// BestCopy is none.
type BestCopy struct {
	Source
	Summary
}

// BestCopy chooses the best copy among all replicas. It fails with [ErrNotLost], and a reason, if
// the loss of the group cannot be accepted at this replica now.
func (c *Core) BestCopy() (best BestCopy, err error) {
	if c.stranded() {
		return BestCopy{c.ownSource(), c.ownCopy().Summary}, c.guestsHaveNoMore()
	}
	if err := c.mayDecide(); err != nil {
		return best, err
	}
	if !c.loss.allAnswered() {
		return best, fmt.Errorf("%w: not all of its %d replicas answer; start all of them, because one may still have the data", ErrNotLost, c.members.size())
	}
	if err := c.guestsHaveNoMore(); err != nil {
		return best, err
	}
	return c.copies().best(), nil
}

// lost reports whether the group is closed until an operator decides.
func (c *Core) lost() bool { return c.loss.lost() || c.stranded() }

// ownSource returns the whole log of this replica as the source of a generation.
func (c *Core) ownSource() Source {
	return Source{Replica: c.cfg.Self, View: c.lastNormal, Op: c.log.last()}
}

// mayDecide returns an error if the loss of the group cannot be accepted here.
func (c *Core) mayDecide() error {
	switch {
	case c.ended || c.status == Forming && !c.barred():
		return fmt.Errorf("%w: the shard is already forming again", ErrNotLost)
	case c.conf.outdated():
		return fmt.Errorf("%w: its members have changed, and this replica is not among them yet; ask one of the present members", ErrNotLost)
	case c.installing():
		return fmt.Errorf("%w: this replica is copying another one's log; wait until it has finished", ErrNotLost)
	case !c.loss.lost():
		return fmt.Errorf("%w: at most %d of %d replicas are known to have lost their state; start the others, or wait", ErrNotLost, c.members.mayFail(), c.members.size())
	case c.status == Normal:
		return fmt.Errorf("%w: this replica is leaving its view; try again", ErrNotLost)
	}
	return nil
}

// AcceptLoss lets the group begin again in a new epoch, with the best copy that a replica still
// holds, see [Core.BestCopy]. If there is none, it begins empty. All data beyond that copy is lost.
//
// This is an operator's decision. It fails with [ErrNotLost] unless this replica knows that the
// group cannot recover: all replicas must have answered, and more than f of them must have lost
// their state. This replica's requests then inform the other members. The group serves again when
// all have received the decision. After the last generation it fails with [ErrLastGeneration].
func (c *Core) AcceptLoss(now Time) error {
	c.agenda.open()
	c.now = now
	best, err := c.BestCopy()
	if err != nil {
		return err
	}
	if _, ok := c.nextEpoch(); ok && c.stranded() {
		c.change.callOff = true
		c.leaveView(c.promised + 1)
		return nil
	}
	return c.beginAgain(best.Source)
}

// tickColdStart lets a group go on after more than f machines have lost power. Then no replica can
// recover. If f+1 replicas have an undamaged copy, the group goes on from the best copy. An entry
// that f+1 disks have had is in it: one of them is among those copies, and the best log has all
// chosen entries of the others. So the group need not wait for up to f missing replicas. It does
// for a while, because one of them may still have its complete state. With fewer undamaged copies
// an operator has to decide, even if all replicas answer.
//
// A group that has just formed may have no entry on its disks. If all replicas answer, a blank one
// counts like an undamaged copy, because it was not among the f+1 disks of any entry.
//
// A replica that is missing cannot take part with its old state later. It learns of the new
// generation, and recovers.
func (c *Core) tickColdStart() {
	if c.cfg.ColdStart == 0 || !c.loss.lost() || c.mayDecide() != nil {
		return
	}
	absent, ok := c.loss.silent(&c.members, &c.formation, c.presence.heard[:], c.now.Add(-c.cfg.ColdStart))
	copies := c.copies()
	counts := func(r ReplicaID) bool { return copies.undamaged(r) || absent == 0 && copies.answer(r).Blank }
	if ok && c.members.majority(counts) {
		if !copies.nobodyEnters() {
			return
		}
		source := copies.best().Source
		source.Absent = absent
		_ = c.beginAgain(source) // after the last generation an operator has to decide
	}
}

// beginAgain decides how the group begins again.
func (c *Core) beginAgain(source Source) error {
	next, ok := c.nextEpoch()
	if !ok {
		return ErrLastGeneration
	}
	c.startNewEpoch(next, source)
	return nil
}

// followDecision follows the decision about a loss in another replica's formation. The decision
// either ends this epoch or, while the group forms after a loss, names a better copy to begin with.
func (c *Core) followDecision(theirs *Formation) bool {
	switch {
	case c.conf.outdated(): // the decision was made without the later members
		return false
	case theirs.LossEpoch > c.formation.Epoch:
		c.startNewEpoch(theirs.LossEpoch, theirs.Source)
	case theirs.Stage == Served && c.formation.Stage == Served && theirs.Epoch > c.formation.Epoch && theirs.Source.absent(c.cfg.Self):
		c.startNewEpoch(theirs.Epoch, theirs.Source) // the group has formed without this replica, which has served alone
	case theirs.LossEpoch == c.formation.LossEpoch && c.formation.Stage != Served && theirs.Source.better(&c.formation.Source):
		c.form(c.formation.attempt(max(c.formation.Epoch, theirs.Epoch), theirs.Source))
	default:
		return false
	}
	return true
}

// startNewEpoch ends the epoch after the loss of everything beyond the source's copy was accepted.
// The replica leaves a promise on disk with which it forms the new epoch.
func (c *Core) startNewEpoch(e Epoch, source Source) {
	configuration := c.formation.Epoch.Configuration() // the loss may have been in an earlier one
	held := c.ownCopy()
	keeps := source != Source{} && held != Copy{}
	if keeps && c.status == Normal {
		c.leaveView(c.promised + 1) // the decision will arrive again
		return
	}
	epoch := e.Generation().Epoch() | Epoch(configuration)
	c.formation, c.promised = Formation{DiskID: c.cfg.Rand.Uint64() | 1, Epoch: epoch, LossEpoch: min(e, epoch), Source: source}, epoch.First()
	if keeps {
		c.carryCopy(held)
	} else {
		c.end(Forming)
	}
}

// carryCopy replaces this core by one that forms the new epoch, and keeps its copy. It applies the
// rest of the log, as far as the source's copy certainly has it.
func (c *Core) carryCopy(held Copy) {
	end := held.Chosen
	if source := &c.formation.Source; c.status == Changing || c.recovery.hasLog() {
		c.carried, end = carry(held, &c.log, c.log.delivered), source.shares(&held)
		if source.Replica == c.cfg.Self && !source.Overtaken {
			end = held.Op
		}
	}
	old := *c
	c.reset(c.cfg, c.members, &Promise{Incarnation: c.incarnation + 1, Formation: c.formation, Bootstrap: c.bootstrap, Names: c.conf.names, Entered: c.conf.entered}, c.now)
	c.summary, c.offload.claim = old.summary, old.offload.claim
	c.carried, c.proposals, c.leases, c.clocks = old.carried, old.proposals.carried(), old.leases, old.clocks
	c.reads, c.ignored, c.reportedRole, c.presence.ledAt = old.reads, old.ignored, old.reportedRole, old.presence.ledAt
	c.out.Unstage = old.xfer.hasSnapshot()
	c.out.Chosen = c.carried.apply(nil, end)
	c.emptyLog()
	c.form(c.formation)
}

// keepCopy keeps the saved state of an earlier generation, if the present one begins with a copy
// and may not have its own copy on disk yet.
func (c *Core) keepCopy() {
	s, source := c.cfg.Saved, &c.formation.Source
	if s == nil || *source == (Source{}) || s.View.Epoch().Generation() >= c.generation() {
		return
	}
	held := Copy{View: s.View, Op: s.last(), Chosen: s.Chosen, Damaged: s.Damaged}
	c.carried = carry(held, &oplog{base: s.Base, bodies: s.Bodies}, s.Applied)
	c.out.Chosen = c.carried.apply(c.out.Chosen, source.shares(&held))
	c.proposals.load(c.now, s.Proposals, c.log.base)
}
