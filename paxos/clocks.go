package paxos

import (
	"slices"

	"github.com/anodekv/anode/paxos/wire"
)

// A leader timestamps log entries with the median of the group's wall clocks, so that one wrong
// clock has no effect. Votes and echoes carry the clock of their sender. Heartbeats do so, too.
// Otherwise the successor of a leader that is down would know two clocks of three, and could not
// tell which one is wrong.

// clocks holds what a replica knows about the wall clocks of its group. It stores by how many
// nanoseconds each one is ahead of this replica's boot-time clock. So an entry stays correct when
// this replica's wall clock is set.
//
// Invariant: a leader that serves knows f+1 clocks.
type clocks struct {
	known [wire.MaxReplicas]bool
	ahead [wire.MaxReplicas]int64
	n     int // of the known ones
	// sorted begins with the known values of ahead, in ascending order.
	sorted [wire.MaxReplicas]int64
}

func (k *clocks) learn(r ReplicaID, wall int64, now Time) {
	ahead, sorted := wall-int64(now), k.sorted[:k.n]
	switch {
	case !k.known[r]:
		sorted = append(sorted, ahead)
	case k.ahead[r] != ahead:
		sorted[slices.Index(sorted, k.ahead[r])] = ahead
	default:
		return
	}
	slices.Sort(sorted)
	k.known[r], k.ahead[r], k.n = true, ahead, len(sorted)
}

// keep takes over a clock from other members, among which it had another number.
func (k *clocks) keep(r ReplicaID, from *clocks, was ReplicaID) {
	if from.known[was] {
		k.learn(r, from.ahead[was], 0)
	}
}

func (k *clocks) knows(r ReplicaID) bool { return k.known[r] }

func (k *clocks) count() int { return k.n }

// SetWall sets the wall clock of this machine, in nanoseconds since the Unix epoch. The owner calls
// it before each Ready.
func (c *Core) SetWall(now Time, wall int64) { c.clocks.learn(c.cfg.Self, wall, now) }

// Wall returns the median of the known wall clocks of the group. If their number is even, it
// returns the lower one of the two in the middle.
func (c *Core) Wall(now Time) int64 { return c.clocks.ranked(now, (c.clocks.count()-1)/2) }

// LatestWall returns the latest that [Core.Wall] can be once all clocks of the group are known.
// Only a leader that serves knows enough of them for that.
func (c *Core) LatestWall(now Time) int64 { return c.clocks.ranked(now, c.members.mayFail()) }

// ranked returns the known wall clock that has rank others below it, or else the highest.
func (k *clocks) ranked(now Time, rank int) int64 {
	if k.n == 0 {
		return 0
	}
	return int64(now) + k.sorted[min(rank, k.n-1)]
}

func (k *clocks) wall(r ReplicaID, now Time) int64 { return int64(now) + k.ahead[r] }

// Shows reports whether a known wall clock of the group shows a time, give or take within.
func (c *Core) Shows(now Time, wall int64, within wire.Duration) bool {
	for _, r := range c.members.all() {
		if d := wire.Duration(c.clocks.wall(r, now) - wall); c.clocks.knows(r) && max(d, -d) <= within {
			return true
		}
	}
	return false
}

// LogStep reports that [Core.Wall] has jumped. A leader that serves makes its next entry one
// without commands that has shift. So the log has the step before any command with the new time.
func (c *Core) LogStep(shift int64) {
	c.agenda.open()
	if c.serving() {
		c.lead.step = Batch{Stepped: true, Shift: shift}
	}
}

// proposeStep logs the step that waits, unless the window is closed for all entries.
func (c *Core) proposeStep() {
	if step := &c.lead.step; step.Stepped && c.log.windowOpen(&c.cfg.Limits) {
		step.Proposed = c.Wall(c.now)
		body := batchBody.Append(c.log.cut(2*batchOverhead), step)
		*step = Batch{}
		c.appendEntry(body)
	}
}
