package paxos

import "github.com/anodekv/anode/internal/wire"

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
// that they have served. The replica is a bootstrap node of that group and has acknowledged nothing
// in it, so it joins.
//
// Every change of a replica's formation starts a new poll with a new nonce. So an answer is never
// older than the state that it is compared with.

// startForming begins the formation. A group of one is formed at once, unless it is barred.
func (c *Core) startForming() {
	c.promised = c.formation.first(&c.members)
	if group := c.formation; c.members.alone() && !c.barred() {
		group.Stage, group.Members = Served, []uint64{group.DiskID}
		c.begin(group, bootstrapped)
		return
	}
	c.startPoll()
}

// form changes the formation of this replica while the group forms.
func (c *Core) form(next Formation) {
	if c.dropsKeptLog(next.Epoch) {
		return
	}
	c.formation = next
	c.startForming()
	c.save()
}

// startPoll sends a request to all others, and discards earlier answers.
func (c *Core) startPoll() {
	c.poll = formPoll{nonce: c.cfg.Rand.Uint64() | 1}
	c.sendForm(Everyone)
}

func (c *Core) sendForm(to ReplicaID) {
	if to == Everyone {
		c.poll.repeat(c.now.Add(c.cfg.Timing.Heartbeat))
	}
	c.tell(to, wire.KindForm, c.poll.request(&c.formation))
}

// tickForming repeats the poll. A replica that is barred finds out whether the group is lost.
func (c *Core) tickForming() {
	switch barred := c.barred(); {
	case barred && c.loss.due(c.now):
		c.loss.endBarredRound(c.now, &c.members, c.poll.received())
		c.loss.nextRound(c.now.Add(c.cfg.Timing.Election))
		c.startPoll()
	case !barred && c.members.alone(): // it was barred
		c.startForming()
	case c.poll.due(c.now):
		c.sendForm(Everyone)
	}
}

// ownAnswer returns what this replica answers to a poll.
func (c *Core) ownAnswer(nonce uint64) *formAnswer {
	reply := FormReply{Nonce: nonce, Formation: c.formation, Status: c.status, Copying: c.installing(), Vector: c.vector,
		Copy: c.ownCopy(), NewDisk: c.recovery.newDisk(), Stayers: c.conf.stayers(&c.log), Blank: c.blank()}
	if c.HoldsCopy() {
		reply.Proposals = c.proposals.recorded().Commands()
	}
	return &formAnswer{reply, c.promised, c.incarnation}
}

// stepForm answers with this replica's formation. If this replica is forming, too, and does not
// know the sender's formation, it asks in return. So the group forms within a few round trips after
// the last replica has started.
func (c *Core) stepForm(m *Message, f *Form) {
	if !f.Formation.valid(&c.members) {
		c.ignore(IgnoredMalformed)
		return
	}
	disagrees := c.hasOtherLayout(m, &f.Formation)
	if !disagrees && !c.formation.disregards(m.Sender, &f.Formation) && c.followDecision(&f.Formation) {
		return
	}
	c.tell(m.Sender, wire.KindFormReply, formReplyBody.Append(nil, &c.ownAnswer(f.Nonce).FormReply))
	if !disagrees && c.status == Forming && c.poll.asksBack(m.Sender, f) {
		c.sendForm(m.Sender)
	}
}

func (c *Core) stepFormReply(m *Message, reply *FormReply) {
	a := &formAnswer{*reply, m.View, m.Incarnation}
	if !a.Formation.valid(&c.members) || len(a.Vector) != c.members.size() {
		c.ignore(IgnoredMalformed)
		return
	}
	if c.hasOtherLayout(m, &a.Formation) || c.formation.disregards(m.Sender, &a.Formation) || c.followDecision(&a.Formation) {
		return
	}
	c.learnOwnIncarnation(a.Vector[c.cfg.Self])
	switch {
	case !c.poll.record(m.Sender, a, c.ignore):
	case c.status == Forming && a.Formation.Epoch < c.formation.LossEpoch:
		c.ignore(IgnoredOldEpoch) // the state of its group was given up; this replica's requests will tell it
	case c.status == Forming:
		c.loss.record(m.Sender, a)
		c.continueForming(a)
	case c.recovery.newDisk():
		c.tryTakeIncarnation()
	}
}

// continueForming handles an answer while the group is forming.
func (c *Core) continueForming(a *formAnswer) {
	next, ok := c.formation, false
	switch theirs := &a.Formation; {
	case theirs.Stage == Served:
		c.joinServed(a)
	case theirs.Epoch > next.Epoch:
		next, ok = next.attempt(theirs.Epoch, next.Source), true
	case next.Stage != Unformed:
		next, ok = c.poll.secondRound(&c.members, next)
	case !c.barred():
		next, ok = c.poll.firstRound(&c.members, next)
	}
	switch {
	case ok && next.Stage == Served:
		// The others have the incarnations under which they formed, because a replica keeps its
		// incarnation until it has served.
		for r, a := range c.poll.received() {
			if a != nil {
				c.learnIncarnation(ReplicaID(r), a.incarnation)
			}
		}
		c.begin(next, bootstrapped)
	case ok:
		c.form(next)
	}
}

// joinServed joins a group that has served. A bootstrap node that has acknowledged nothing in this
// epoch may begin as the others did. Any other new disk replaces a lost one.
func (c *Core) joinServed(a *formAnswer) {
	group := a.Formation
	group.DiskID, group.Layout = c.formation.DiskID, c.cfg.Layout
	switch {
	case c.dropsKeptLog(group.Epoch), (orphanage{c}).dropsOrphan(group.Epoch):
	case c.HoldsCopy() && group.Source.Replica == c.cfg.Self && !c.copies().canMerge(&c.formation.Source):
		// It has restarted, and asks again.
	case group.bootstrapNode(c.cfg.Self, group.DiskID):
		c.learnVector(a.Vector)
		c.begin(group, bootstrapped)
	default:
		c.begin(group, lostDisk)
	}
}
