package paxos

import "github.com/anodekv/anode/internal/wire"

// Loss of a majority. If more than f replicas lose their state at the same time, none of them can
// recover, and chosen entries may be missing at the others. The group then stays closed and reports
// the loss until an operator decides. [Core.AcceptLoss] lets it form again in a new epoch, see
// decision.go.

// lossRounds is how many rounds of requests must show the same replicas without their state. Two
// rounds in a row would prove that they lacked it at the same moment. The others allow for delayed
// and lost answers.
const lossRounds = 5

// lossDetector finds out how many replicas have lost their state. A replica runs it while it
// recovers or has no leader. It polls the others in rounds of one election timeout, as in
// formation.
type lossDetector struct {
	endsAt Time // of the current round; before the first one, when to begin
	rounds [wire.MaxReplicas]roundCount
	// answers are those of the last round. complete: all others have answered in it. While the
	// group forms again, answers has the last one of each replica that follows the decision.
	answers  formAnswers
	complete bool
	// found: more than f replicas have been without their state for lossRounds rounds. since is
	// when that was found.
	found bool
	since Time
}

// roundCount counts the rounds in which a replica had no state, in one incarnation. It had none
// between the rounds either, because a replica recovers at most once per incarnation.
type roundCount struct {
	diskID      uint64
	incarnation Incarnation
	n           int
	// missed counts the rounds since the last answer. After lossRounds of them the count is void.
	// Until then, the counted rounds of all replicas have one in common.
	missed int
}

// count counts a round, with the answer of the replica in it, or nil.
func (seen *roundCount) count(a *formAnswer, group *Formation) {
	switch {
	case a == nil && seen.missed+1 < lossRounds:
		seen.missed++
	case a == nil || a.Status != Recovering || a.Copying || !group.sameGroup(&a.Formation):
		*seen = roundCount{}
	case seen.diskID != a.Formation.DiskID || seen.incarnation != a.incarnation:
		*seen = roundCount{diskID: a.Formation.DiskID, incarnation: a.incarnation, n: 1}
	default:
		seen.n++
		seen.missed = 0
	}
}

// start forgets everything. The first round begins after one election timeout, so that an ordinary
// recovery never needs it.
func (w *lossDetector) start(at Time) { *w = lossDetector{endsAt: at} }

func (w *lossDetector) nextRound(endsAt Time) { w.endsAt = endsAt }

func (w *lossDetector) running() bool { return w.endsAt != 0 }

func (w *lossDetector) due(now Time) bool { return now >= w.endsAt }

func (w *lossDetector) lost() bool { return w.found }

func (w *lossDetector) allAnswered() bool { return w.complete }

// record keeps an answer while the group forms.
func (w *lossDetector) record(from ReplicaID, a *formAnswer) { w.answers[from] = a }

func (w *lossDetector) copies(m *members, own *formAnswer) *copies { return &copies{m, own, w.answers} }

func (w *lossDetector) conclude(now Time, lost bool) {
	if !w.found {
		w.since = now
	}
	w.found = lost
}

// endRound counts the replicas without their state. A replica that copies a log is not counted,
// because it has found one that has its state.
func (w *lossDetector) endRound(now Time, m *members, own Status, group *Formation, answers *formAnswers) {
	w.answers = *answers
	w.complete = m.allOthers(func(r ReplicaID) bool { return answers[r] != nil && group.sameGroup(&answers[r].Formation) })
	for _, r := range m.others() {
		w.rounds[r].count(answers[r], group)
	}
	w.conclude(now, m.majority(func(r ReplicaID) bool { return r == m.self && own == Recovering || w.rounds[r].n >= lossRounds }))
}

// endBarredRound ends a round of a replica that must not form its group, see past.go. The group is
// lost if more than f disks know of no group that has served. The replica counts those rounds as
// its own.
func (w *lossDetector) endBarredRound(now Time, m *members, answers *formAnswers) {
	blank := func(r ReplicaID) bool { return answers[r] != nil && answers[r].Formation.Stage != Served }
	own := &w.rounds[m.self]
	if m.majorityWithSelf(blank) {
		own.n, own.missed = own.n+1, 0
	} else if own.missed++; own.missed >= lossRounds {
		own.n = 0
	}
	w.complete = m.allOthers(blank)
	w.conclude(now, own.n >= lossRounds)
}

// silent returns the replicas without which the group may begin again: the group was lost by a
// deadline, and they were last heard by then. It returns false if others are missing, too.
func (w *lossDetector) silent(m *members, group *Formation, heard []Time, deadline Time) (absent uint16, ok bool) {
	for _, r := range m.others() {
		switch a := w.answers[r]; {
		case a == nil && max(w.since, heard[r]) <= deadline:
			absent |= 1 << r
		case a == nil || !group.sameGroup(&a.Formation):
			return 0, false
		}
	}
	return absent, true
}

// tickWithoutLeader runs while this replica has its state and no leader. It finds out whether the
// group can still elect one.
func (c *Core) tickWithoutLeader() {
	switch {
	case !c.status.hasState():
	case !c.hasLeader():
		c.tickLossDetection()
	case c.loss.running():
		c.loss, c.poll = lossDetector{}, formPoll{}
	}
}

// tickLossDetection runs the rounds. If this replica has its state and the group is lost, it leaves
// its view, because nobody will follow in that view any more.
func (c *Core) tickLossDetection() {
	switch next := c.now.Add(c.cfg.Timing.Election); {
	case c.installing(): // do not disturb the transfer of a log
	case !c.loss.running():
		c.loss.start(next)
	case c.loss.due(c.now):
		if c.poll.open() || c.members.alone() {
			c.loss.endRound(c.now, &c.members, c.status, &c.formation, c.poll.received())
		}
		if c.loss.lost() && c.status == Normal {
			c.leaveView(c.promised + 1)
		}
		c.loss.nextRound(next)
		c.startPoll()
	case c.poll.due(c.now):
		c.sendForm(Everyone)
	}
}
