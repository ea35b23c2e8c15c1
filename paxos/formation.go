package paxos

import (
	"math/bits"
	"slices"

	"github.com/anodekv/anode/paxos/wire"
)

// Formation is the first start of a group. A replica without a promise on its disk may begin with
// an empty log only if the group has never served. It cannot decide that alone: the disk may be new
// because the cluster is new, or because an older disk has failed. So it asks all other replicas.
//
// Formation takes two rounds. In the first one a replica learns that no other has served, and
// records their disk IDs. It is then Formed. In the second one it learns that all replicas are
// Formed with the same disk IDs. It is then Served, and may serve.
//
// One round would not be enough, because the answers are from different moments. In a running
// group, disks may be replaced one after the other, and each new disk would answer "unformed" once.
// A replica that missed all other messages could then mistake them for a new group. With two
// rounds, any two of the disks were unformed or formed at a common moment. Intervals that intersect
// pairwise all intersect, so there was a moment at which none of the disks had served.
//
// A Formed replica that finds another disk in the place of a member forms again in a new epoch,
// which voids the earlier attempt. If that attempt has succeeded at other replicas, they report
// that they have served. The replica is a founder of that group and has acknowledged nothing in it,
// so it joins.
//
// Every change of a replica's formation starts a new poll with a new nonce. So an answer is never
// older than the state that it is compared with.

// formPoll is a round of [Form] requests to all other replicas.
type formPoll struct {
	nonce    uint64
	repeatAt Time
	answers  [wire.MaxReplicas]*formAnswer
	// askedBack holds the nonce of each replica's last request that was answered with a request.
	askedBack [wire.MaxReplicas]uint64
}

// formAnswer is a [FormReply] with the fields of its header.
type formAnswer struct {
	FormReply
	view        View
	incarnation Incarnation
}

// sameAs reports whether two answers of a replica have the same content.
func (a *formAnswer) sameAs(other *formAnswer) bool {
	return a.view == other.view && a.incarnation == other.incarnation && a.Status == other.Status && a.Copying == other.Copying &&
		a.Formation.DiskID == other.Formation.DiskID && a.Formation.Stage == other.Formation.Stage && a.Formation.sameGroup(&other.Formation) &&
		slices.Equal(a.Vector, other.Vector)
}

// startForming begins the formation. A group of one is formed at once, unless it is barred.
func (c *Core) startForming() {
	c.promised = c.formation.first(&c.members)
	if c.members.alone() && !c.barred() {
		c.formation.Members = []uint64{c.formation.DiskID}
		c.finishForming()
		return
	}
	c.startPoll()
}

// startPoll sends a request to all others, and discards earlier answers.
func (c *Core) startPoll() {
	nonce := c.cfg.Rand.Uint64() | 1
	c.poll = formPoll{nonce: nonce}
	c.sendForm(Everyone)
}

func (c *Core) sendForm(to ReplicaID) {
	if to == Everyone {
		c.poll.repeatAt = c.now.Add(c.cfg.Timing.Heartbeat)
	}
	body := formBody.Append(nil, &Form{c.poll.nonce, c.formation})
	c.send(to, frame(wire.KindForm, c.promised, c.log.last(), c.log.chosen, body))
}

func (c *Core) tickForming() {
	switch {
	case c.barred():
		c.tickBarred()
	case c.members.alone(): // it was barred
		c.startForming()
		return
	}
	if c.now >= c.poll.repeatAt {
		c.sendForm(Everyone)
	}
}

// stepForm answers with this replica's formation. If this replica is forming, too, and does not
// know the sender's formation, it asks in return. So the group forms within a few round trips after
// the last replica has started.
func (c *Core) stepForm(m *Message) {
	var f Form
	if formBody.Decode(m.Body, &f) != nil || !f.Formation.valid(&c.members) {
		c.ignore(IgnoredMalformed)
		return
	}
	disagrees := c.hasOtherLayout(m, &f.Formation)
	if !disagrees && !c.concludesNothing(m.Sender, &f.Formation) && c.followDecision(&f.Formation) {
		return
	}
	reply := FormReply{Nonce: f.Nonce, Formation: c.formation, Status: c.status, Copying: c.installing(), Vector: c.vector,
		Copy: c.ownCopy(), NewDisk: c.newDisk}
	if c.HoldsCopy() {
		reply.Proposals = c.proposals.record.Commands()
	}
	c.send(m.Sender, frame(wire.KindFormReply, c.promised, c.log.last(), c.log.chosen, formReplyBody.Append(nil, &reply)))
	if !disagrees && c.status == Forming && c.poll.askedBack[m.Sender] != f.Nonce && !c.knowsFormation(m.Sender, &f.Formation) {
		c.poll.askedBack[m.Sender] = f.Nonce
		c.sendForm(m.Sender)
	}
}

// knowsFormation reports whether a replica has already answered with this formation.
func (c *Core) knowsFormation(r ReplicaID, ch *Formation) bool {
	a := c.poll.answers[r]
	return a != nil && a.Formation.DiskID == ch.DiskID && a.Formation.Stage == ch.Stage && a.Formation.Epoch == ch.Epoch
}

func (c *Core) stepFormReply(m *Message) {
	a := &formAnswer{view: m.View, incarnation: m.Incarnation}
	if formReplyBody.Decode(m.Body, &a.FormReply) != nil || !a.Formation.valid(&c.members) || len(a.Vector) != c.members.size() {
		c.ignore(IgnoredMalformed)
		return
	}
	if c.hasOtherLayout(m, &a.Formation) || c.concludesNothing(m.Sender, &a.Formation) || c.followDecision(&a.Formation) {
		return
	}
	c.learnOwnIncarnation(a.Vector[c.cfg.Self])
	if a.Nonce == 0 || a.Nonce != c.poll.nonce {
		c.ignore(IgnoredStaleNonce)
		return
	}
	if was := c.poll.answers[m.Sender]; was != nil {
		if was.Formation.newerThan(&a.Formation) {
			c.ignore(IgnoredDuplicate) // a newer answer arrived first
			return
		}
		if was.sameAs(a) {
			c.ignore(IgnoredDuplicate)
		}
	}
	c.poll.answers[m.Sender] = a
	switch {
	case c.status == Forming:
		c.continueForming(m.Sender, a)
	case c.newDisk:
		c.tryTakeIncarnation()
	}
}

// concludesNothing reports whether this replica must not act on the formation of another one. It is
// Formed, so its attempt may have succeeded, and the other one is no participant. That one could
// lead it away, to an attempt with other participants.
func (c *Core) concludesNothing(from ReplicaID, theirs *Formation) bool {
	own := &c.formation
	return own.Stage == Formed && own.Source.absent(from) && theirs.LossEpoch <= own.Epoch &&
		(theirs.Stage != Served || theirs.Epoch < own.Epoch)
}

// continueForming handles an answer while the group is forming.
func (c *Core) continueForming(from ReplicaID, a *formAnswer) {
	theirs := &a.Formation
	if theirs.Epoch < c.formation.LossEpoch {
		c.ignore(IgnoredOldEpoch) // the state of its group was given up; this replica's requests will tell it
		return
	}
	c.lossDetector.answers[from] = a
	switch {
	case theirs.Stage == Served:
		c.joinServed(a)
	case theirs.Epoch > c.formation.Epoch:
		c.restartForming(theirs.Epoch)
	case c.formation.Stage == Unformed:
		c.tryForm()
	default:
		c.tryServe()
	}
}

// tryForm completes the first round if no replica has served.
func (c *Core) tryForm() {
	if c.barred() {
		return
	}
	members := make([]uint64, c.members.size())
	for _, r := range c.members.all() {
		a := c.poll.answers[r]
		switch {
		case c.formation.Source.absent(r) && r != c.cfg.Self:
			continue
		case c.formation.Source.absent(c.cfg.Self):
			return // it joins when the group has served
		case r == c.cfg.Self:
			members[r] = c.formation.DiskID
		case a == nil || !a.Formation.sameAttempt(&c.formation):
			return
		default:
			members[r] = a.Formation.DiskID
		}
	}
	c.formation.Stage, c.formation.Members = Formed, members
	c.save()
	c.startPoll()
}

// tryServe completes the second round if all replicas have formed with the same disks. If one of
// those disks has been replaced, they never will, and formation starts again.
func (c *Core) tryServe() {
	agreed := bits.OnesCount16(c.formation.Source.Absent)
	for _, r := range c.members.others() {
		a := c.poll.answers[r]
		switch {
		case a == nil || c.formation.Source.absent(r):
		case !c.formation.founder(r, a.Formation.DiskID):
			if next, ok := c.formation.Epoch.Next(); ok { // after the last generation the group stays closed
				c.restartForming(next)
			}
			return
		case a.Formation.Stage == Formed && c.formation.sameGroup(&a.Formation):
			agreed++
		}
	}
	if agreed == len(c.members.others()) {
		c.finishForming()
	}
}

// finishForming starts the group. The others have the incarnations under which they formed, because
// a replica keeps its incarnation until it has served.
func (c *Core) finishForming() {
	for r, a := range c.poll.answers {
		if a != nil {
			c.learnIncarnation(ReplicaID(r), a.incarnation)
		}
	}
	c.formation.Stage = Served
	c.enterEpoch()
}

// restartForming starts formation again in a later epoch, after an attempt that can no longer
// succeed.
func (c *Core) restartForming(e Epoch) {
	c.formation = Formation{DiskID: c.formation.DiskID, Epoch: e, LossEpoch: c.formation.LossEpoch, Layout: c.cfg.Layout, Source: c.formation.Source}
	c.promised = c.formation.first(&c.members)
	c.save()
	c.startPoll()
}

// joinServed joins a group that has served. A founder that has acknowledged nothing in this epoch
// may begin as the others did. Any other new disk replaces a lost one.
func (c *Core) joinServed(a *formAnswer) {
	if c.HoldsCopy() && a.Formation.Source.Replica == c.cfg.Self && !c.canMerge() {
		return // it has restarted, and asks again
	}
	diskID := c.formation.DiskID
	c.formation = a.Formation
	c.formation.DiskID, c.formation.Layout = diskID, c.cfg.Layout
	c.promised = c.formation.first(&c.members)
	if c.formation.founder(c.cfg.Self, diskID) {
		c.learnVector(a.Vector)
		c.enterEpoch()
		return
	}
	c.startDiskReplacement()
}
