package paxos

import (
	"errors"
	"fmt"

	"github.com/anodekv/anode/paxos/wire"
)

// Loss of a majority. If more than f replicas lose their state at the same time, none of them can
// recover, and chosen entries may be missing at the others. The group then stays closed and reports
// the loss until an operator decides. [Core.AcceptLoss] lets it form again in a new epoch, see
// copies.go.

// ErrNotLost is returned if the loss of a group cannot be accepted, because it is not certain that
// the group has lost data.
var ErrNotLost = errors.New("paxos: the shard is not known to have lost its data")

// ErrLastGeneration is returned if a group has begun again as often as it can.
var ErrLastGeneration = fmt.Errorf("paxos: the group has begun again %d times and cannot do so once more: dump the copies that are left, and restore them in a new cluster", wire.LastGeneration)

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
	answers  [wire.MaxReplicas]*formAnswer
	complete bool
	// lost: more than f replicas have been without their state for lossRounds rounds. since is when
	// that was found.
	lost  bool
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

// startLossDetection begins after one election timeout, so that an ordinary recovery never needs
// it.
func (c *Core) startLossDetection() {
	c.lossDetector = lossDetector{endsAt: c.now.Add(c.cfg.Timing.Election)}
}

// tickWithoutLeader runs while this replica has its state and no leader. It finds out whether the
// group can still elect one.
func (c *Core) tickWithoutLeader() {
	switch {
	case c.status != Normal && c.status != Changing:
	case !c.hasLeader():
		c.tickLossDetection()
	case c.lossDetector.endsAt != 0:
		c.lossDetector, c.poll = lossDetector{}, formPoll{}
	}
}

func (c *Core) tickLossDetection() {
	switch {
	case c.installing(): // do not disturb the transfer of a log
	case c.lossDetector.endsAt == 0:
		c.startLossDetection()
	case c.now >= c.lossDetector.endsAt:
		if c.poll.nonce != 0 || c.members.alone() {
			c.endLossRound()
		}
		c.lossDetector.endsAt = c.now.Add(c.cfg.Timing.Election)
		c.startPoll()
	case c.poll.nonce != 0 && c.now >= c.poll.repeatAt:
		c.sendForm(Everyone)
	}
}

// endLossRound counts the replicas without their state. A replica that copies a log is not counted,
// because it has found one that has its state. If this replica has its state and the group is lost,
// it leaves its view, because nobody will follow in that view any more.
func (c *Core) endLossRound() {
	w := &c.lossDetector
	w.answers, w.complete = c.poll.answers, true
	without := 0
	if c.status == Recovering {
		without++ // this replica
	}
	for _, r := range c.members.others() {
		a := c.poll.answers[r]
		w.complete = w.complete && a != nil && c.formation.sameGroup(&a.Formation)
		c.countLostRound(&w.rounds[r], a)
		if w.rounds[r].n >= lossRounds {
			without++
		}
	}
	if !w.lost {
		w.since = c.now
	}
	if w.lost = c.members.isMajority(without); w.lost && c.status == Normal {
		c.leaveView(c.promised + 1)
	}
}

// countLostRound updates the count of one replica with its answer in a round, or nil.
func (c *Core) countLostRound(seen *roundCount, a *formAnswer) {
	switch {
	case a == nil && seen.missed+1 < lossRounds:
		seen.missed++
	case a == nil || a.Status != Recovering || a.Copying || !c.formation.sameGroup(&a.Formation):
		*seen = roundCount{}
	case seen.diskID != a.Formation.DiskID || seen.incarnation != a.incarnation:
		*seen = roundCount{diskID: a.Formation.DiskID, incarnation: a.incarnation, n: 1}
	default:
		seen.n++
		seen.missed = 0
	}
}

// AcceptLoss lets the group begin again in a new epoch, with the best copy that a replica still
// holds, see [Core.BestCopy]. If there is none, it begins empty. All data beyond that copy is lost.
//
// This is an operator's decision. It fails with [ErrNotLost] unless this replica knows that the
// group cannot recover: all replicas must have answered, and more than f of them must have lost
// their state. This replica's requests then inform the others. The group serves again when all have
// received the decision. After the last generation it fails with [ErrLastGeneration].
func (c *Core) AcceptLoss(now Time) error {
	c.now = now
	best, err := c.BestCopy()
	if err != nil {
		return err
	}
	return c.beginAgain(best.Source)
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
	case theirs.LossEpoch > c.formation.Epoch:
		c.startNewEpoch(theirs.LossEpoch, theirs.Source)
	case theirs.Stage == Served && c.formation.Stage == Served && theirs.Epoch > c.formation.Epoch && theirs.Source.absent(c.cfg.Self):
		c.startNewEpoch(theirs.Epoch, theirs.Source) // the group has formed without this replica, which has served alone
	case theirs.LossEpoch == c.formation.LossEpoch && c.formation.Stage != Served && theirs.Source.better(&c.formation.Source):
		c.formation.Source = theirs.Source
		c.restartForming(max(c.formation.Epoch, theirs.Epoch))
	default:
		return false
	}
	return true
}

// endEpoch gives up the state of this replica. It leaves a promise on disk with which the replica
// forms the new epoch.
func (c *Core) endEpoch(e Epoch, source Source) {
	c.formation = Formation{DiskID: c.cfg.Rand.Uint64() | 1, Epoch: e, LossEpoch: e, Source: source}
	c.promised = e.First()
	c.incarnation++
	c.out = Ready{Ended: true}
	c.save()
	c.ended, c.status, c.lossDetector = true, Forming, lossDetector{}
}
