package paxos

import (
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/paxos/ir"
)

// View change (VR Revisited, section 4.2). Every replica that has promised the view announces it
// ([Suspect]). A replica that has heard from f others votes with the state of its log
// ([ViewChange]). With f+1 votes, the new leader installs the best log and opens the view
// ([NewView]). The log, start and lastNormal change in one step.

// change is the state of a view change.
type change struct {
	attempts int
	deadline Time
	repeatAt Time
	voted    bool
	next     View // the least one after the deadline
	// suspects holds the highest view that each replica has announced.
	suspects [wire.MaxReplicas]View
	votes    [wire.MaxReplicas]*vote
	// merged are the recorded proposals that the new leader appends to the best log.
	merged []ir.Merged
	offer  offer
	// resigned: the last leader has transferred the leadership, see handover.go. callOff: an
	// operator has decided that a generation begins with this replica's log, see [Core.stranded].
	resigned, callOff bool
}

// vote is the content of a [ViewChange].
type vote struct {
	logEnd
	proposals ir.Vote
}

// logEnd describes the log of a voter.
type logEnd struct {
	view, lastNormal View
	last, chosen     Op
}

// better reports whether the log of v is to be preferred. The log of a later view holds everything
// that was chosen before, however short it is. Within a view the longer log contains the other.
func (v *logEnd) better(than *logEnd) bool {
	return v.lastNormal > than.lastNormal || v.lastNormal == than.lastNormal && v.last > than.last
}

// offer is an open view that this replica may join.
type offer struct {
	view  View
	start Op
}

// forget voids the promises and votes of an earlier incarnation of a replica.
func (ch *change) forget(r ReplicaID) {
	ch.suspects[r] = 0
	ch.votes[r] = nil
}

// bestVote returns the voter with the best log once f+1 replicas have voted, this one among them.
// Each replica has one vote. Votes of earlier incarnations were forgotten.
func (ch *change) bestVote(m *members) (from ReplicaID, ok bool) {
	voted := func(r ReplicaID) bool { return ch.votes[r] != nil }
	if from = m.self; !voted(from) {
		return from, false
	}
	for _, r := range m.others() {
		if voted(r) && ch.votes[r].better(&ch.votes[from].logEnd) {
			from = r
		}
	}
	return from, m.majority(voted)
}

// merge returns the proposals that may have been decided on the fast path in the view of the best
// log. Voters that were not in this view have recorded none in it. What was decided in earlier
// views is in the log.
func (ch *change) merge(m *members, best View) []ir.Merged {
	votes, records := 0, []ir.Vote(nil)
	for _, v := range ch.votes {
		if v == nil {
			continue
		}
		votes++
		if v.lastNormal == best {
			records = append(records, v.proposals)
		}
	}
	return m.mergeRecords(records, votes)
}

// startViewChange promises a view. The promise is on disk before any other replica learns of it.
func (c *Core) startViewChange(v View) {
	assert(v > c.promised, "replica %d promises view %d after view %d", c.cfg.Self, v, c.promised)
	c.become(Changing)
	c.promised = v
	c.save()
	c.xfer.abort()
	c.resetLeader(0)
	c.clocks.forgetMeasured()
	c.detector = failureDetector{}
	c.change.attempts++
	c.change.voted = false
	c.change.votes, c.change.merged = [wire.MaxReplicas]*vote{}, nil
	c.extendDeadline()
	c.sendSuspect()
	if o := c.change.offer; o.view == v {
		c.install(o)
	}
	c.tryVote()
}

// maxAttemptFactor bounds the back-off of view changes that fail in a row.
const maxAttemptFactor = 8

// extendDeadline gives the view change more time, and each further attempt more than the one
// before.
func (c *Core) extendDeadline() {
	e := int64(c.cfg.Timing.Election)*int64(min(c.change.attempts, maxAttemptFactor)) + int64(c.Strain())
	c.change.deadline = c.leases.voteTime(c.now).Add(Duration(e + c.cfg.Rand.Int63n(e)))
}

func (c *Core) sendSuspect() {
	c.change.repeatAt = c.now.Add(c.cfg.Timing.Heartbeat)
	body := suspectBody.Append(nil, &Suspect{c.vector, c.claims[:c.members.size()], c.change.resignation(&c.members, c.lastNormal)})
	c.tell(Everyone, wire.KindSuspect, body)
}

// tickChanging moves to the next view if this one takes too long, and resends messages that may
// have been lost. A replica that has not heard from f others stays in the view. A higher one would
// not help, and its growing view numbers would disturb the group when it is reachable again.
func (c *Core) tickChanging() {
	if c.tryVote(); c.status != Changing {
		return // its own vote was the last one missing
	}
	switch {
	case c.now > c.change.deadline && c.change.voted:
		c.leaveView(max(c.promised+1, c.change.next))
	case c.installing():
		c.resendFetch()
	case c.now >= c.change.repeatAt:
		c.sendSuspect()
		if c.change.voted {
			c.sendVote()
		}
		c.resendFetch()
	}
}

func (c *Core) stepSuspect(m *Message, s *Suspect) {
	known := c.change.suspects[m.Sender] >= m.View
	c.claims.learn(&c.members, s.Claims)
	c.noteResignation(m, s)
	if !c.learnVector(s.Vector) || !c.notePromise(m) {
		return
	}
	if known {
		c.ignore(IgnoredDuplicate)
	}
	c.tryVote()
}

// notePromise records that a replica has promised Header.View, and reports whether that concerns
// the view change in progress here.
func (c *Core) notePromise(m *Message) bool {
	known := c.change.suspects[m.Sender] >= m.View
	c.change.suspects[m.Sender] = max(c.change.suspects[m.Sender], m.View)
	c.noticeView(m.View)
	switch {
	case c.status == Recovering:
		c.ignore(IgnoredWrongStatus)
	case m.View < c.promised:
		c.ignore(IgnoredOldView)
		c.sendAnswer(m.Sender, 0)
	case m.View == c.promised && c.leads():
		c.openView(m.Sender)
	case m.View == c.promised && c.status == Changing:
		return true
	case m.View == c.promised:
		c.ignore(IgnoredNotFollower) // the sender looks for the leader; only the leader can open the view for it
	case known:
		c.ignore(IgnoredFencing) // for a view at or above this one
	}
	return false
}

// tryVote votes once f others have promised the view, and all leases that this replica has granted
// to earlier leaders have ended.
func (c *Core) tryVote() {
	if c.change.resigned {
		c.leases.release()
	}
	promised := func(r ReplicaID) bool { return c.change.suspects[r] == c.promised }
	if c.change.voted || !c.members.majorityWithSelf(promised) || c.leases.voteTime(c.now) > c.now {
		return
	}
	if c.claims.forgotten(c.cfg.Self, c.formation.Epoch, c.lastNormal, c.log.last()) {
		c.giveUp()
		return
	}
	c.change.voted = true
	c.sendVote()
}

// sendVote reports the state of this replica's log to the new leader. The vote covers everything
// that the replica or its offload has ever acknowledged, because the offload was fenced and drained
// before the view was promised.
func (c *Core) sendVote() {
	to, proposals := c.members.leader(c.promised), c.proposals.recorded().Vote()
	if to == c.cfg.Self {
		c.change.votes[to] = &vote{logEnd{c.promised, c.lastNormal, c.log.last(), c.log.chosen}, proposals}
		c.tryTakeOver()
		return
	}
	body := viewChangeBody.Append(nil, &ViewChange{
		LastNormal: c.lastNormal, Vector: c.vector, Wall: c.clocks.wall(c.cfg.Self, c.now), Claims: c.claims[:c.members.size()],
		Proposals: proposals.Commands, Recorded: proposals.Times,
	})
	c.tell(to, wire.KindViewChange, body)
}

func (c *Core) stepViewChange(m *Message, vc *ViewChange) {
	if m.Chosen > m.Op || vc.LastNormal >= m.View {
		c.ignore(IgnoredMalformed)
		return
	}
	c.claims.learn(&c.members, vc.Claims)
	if !c.learnVector(vc.Vector) || !c.notePromise(m) {
		return
	}
	if !c.members.leads(m.View) {
		c.ignore(IgnoredNotLeader)
		return
	}
	c.clocks.learn(m.Sender, vc.Wall, c.now)
	v := vote{logEnd{m.View, vc.LastNormal, m.Op, m.Chosen}, ir.Vote{Commands: vc.Proposals, Times: vc.Recorded}}
	if old := c.change.votes[m.Sender]; old != nil && old.logEnd == v.logEnd {
		c.ignore(IgnoredDuplicate)
	}
	c.change.votes[m.Sender] = &v
	c.tryVote()
	c.tryTakeOver()
}

// tryTakeOver installs the best log once there are enough votes for this view.
func (c *Core) tryTakeOver() {
	from, ok := c.change.bestVote(&c.members)
	if !ok || c.xfer.active() {
		return
	}
	best := c.change.votes[from]
	if best.chosen > c.log.last()+reorderEntries {
		// Nobody would serve during so long a copy. The best voter needs none.
		c.change.deadline = min(c.change.deadline, c.now)
		c.change.next = c.members.nextLedBy(c.promised+1, func(r ReplicaID) bool { return r == from })
		return
	}
	c.change.merged = c.change.merge(&c.members, best.lastNormal)
	if from == c.cfg.Self {
		c.takeOver()
		return
	}
	c.startTransfer(Collect, from, c.promised, best.last)
}

// takeOver opens the view with the log that is now installed.
func (c *Core) takeOver() {
	for _, v := range c.change.votes {
		if v != nil {
			c.log.learnChosen(v.chosen)
		}
	}
	c.appendMerged()
	c.become(Normal)
	c.enterView()
	c.openView(Everyone)
}

func (c *Core) openView(to ReplicaID) {
	body := newViewBody.Append(nil, &NewView{c.vector})
	c.send(to, frame(wire.KindNewView, c.lastNormal, c.start, c.log.chosen, body))
}

func (c *Core) stepNewView(m *Message, nv *NewView) {
	if !c.learnVector(nv.Vector) || c.joinOffered(m, m.Op) {
		return
	}
	if c.fromLeader(m) {
		c.acknowledge() // the leader does not know that this replica is in its view
	}
}

// joinOffered handles a message that shows that a view is open, at a replica that is not in status
// Normal in it. It reports whether there is nothing else to do.
func (c *Core) joinOffered(m *Message, start Op) bool {
	if m.Sender != c.members.leader(m.View) {
		return false
	}
	switch {
	case c.status == Recovering:
		c.noticeView(m.View)
		c.ignore(IgnoredWrongStatus)
	case c.fencing && m.View <= c.target && c.change.offer == (offer{m.View, start}):
		c.ignore(IgnoredFencing) // the view is recorded and joined after the fence
	case m.View > c.promised:
		c.change.offer = offer{m.View, start}
		c.noticeView(m.View)
	case m.View == c.promised && c.status == Changing && m.Sender != c.cfg.Self:
		c.extendDeadline()
		c.detector.heard = c.now
		c.install(offer{m.View, start})
	default:
		return false
	}
	return true
}

// install begins to copy the log of an open view, up to the op with which the view began.
func (c *Core) install(o offer) {
	if !c.xfer.active() {
		c.startTransfer(Install, c.members.leader(o.view), o.view, o.start)
	}
}
