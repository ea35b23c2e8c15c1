package paxos

import (
	"slices"

	"github.com/anodekv/anode/internal/wire"
)

// A leader timestamps log entries with its own wall clock, unless most clocks of the group
// contradict it. So one wrong clock has no effect. Votes and echoes carry the clock of their
// sender. Heartbeats do so, too. Otherwise the successor of a leader that is down would know two
// clocks of three, and could not tell which one is wrong.
//
// A message says only how late its sender's clock is at least, because it has been under way. An
// echo also says how late the clock is at most, because it was sent after its heartbeat. As in NTP,
// a clock is thus known as an interval, and no delay makes clocks that agree contradict each other.

// clocks holds what a replica knows about the wall clocks of its group. It stores by how many
// nanoseconds each one is ahead of this replica's boot-time clock. So an entry stays correct when
// this replica's wall clock is set.
//
// Invariant: a leader that serves has measured the clocks of f followers.
type clocks struct {
	known, measured [wire.MaxReplicas]bool
	// ahead is the least by which a known clock is ahead, and atMost the most for a measured one.
	ahead, atMost [wire.MaxReplicas]int64
	n             int // of the known ones
	// sorted begins with the known values of ahead, in ascending order.
	sorted [wire.MaxReplicas]int64
}

// learn records that a clock has shown a time before now.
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

// measure records that a known clock has shown a time after asked.
func (k *clocks) measure(r ReplicaID, wall int64, asked Time) {
	k.measured[r], k.atMost[r] = true, wall-int64(asked)
}

// forgetMeasured drops the upper bounds. Only a leader renews them.
func (k *clocks) forgetMeasured() { clear(k.measured[:]) }

// keep takes over a clock from other members, among which it had another number.
func (k *clocks) keep(r ReplicaID, from *clocks, was ReplicaID) {
	if from.known[was] {
		k.learn(r, from.ahead[was], 0)
		k.measured[r], k.atMost[r] = from.measured[was], from.atMost[was]
	}
}

func (k *clocks) knows(r ReplicaID) bool { return k.known[r] }

func (k *clocks) isMeasured(r ReplicaID) bool { return k.measured[r] }

// suffice reports whether a leader has measured enough clocks to check its own.
func (k *clocks) suffice(m *members) bool { return m.majorityWithSelf(k.isMeasured) }

func (k *clocks) count() int { return k.n }

// wall returns the earliest time that a known clock can show.
func (k *clocks) wall(r ReplicaID, now Time) int64 { return int64(now) + k.ahead[r] }

// latest returns the latest time that a measured clock can show. For any other, it is wall.
func (k *clocks) latest(r ReplicaID, now Time) int64 {
	if !k.measured[r] {
		return k.wall(r, now)
	}
	return int64(now) + max(k.ahead[r], k.atMost[r])
}

// ranked returns the known wall clock that has rank others below it, or else the highest.
func (k *clocks) ranked(now Time, rank int) int64 {
	if k.n == 0 {
		return 0
	}
	return int64(now) + k.sorted[min(rank, k.n-1)]
}

// ofVoters returns a time after the calls whose proposals a new leader merges. The leader has
// measured no clock yet. But most voters had each of these proposals before they read their clocks.
func (k *clocks) ofVoters(votes []*vote, now Time) int64 {
	var voters []int64
	for r, v := range votes {
		if v != nil {
			voters = append(voters, k.wall(ReplicaID(r), now))
		}
	}
	return lowerMedian(voters)
}

// lowerMedian returns the median of some times, or the lower one of the two in the middle.
func lowerMedian(times []int64) int64 {
	slices.Sort(times)
	return times[(len(times)-1)/2]
}

// SetWall sets the wall clock of this machine, in nanoseconds since the Unix epoch. The owner calls
// it before each Ready.
func (c *Core) SetWall(now Time, wall int64) { c.clocks.learn(c.cfg.Self, wall, now) }

// Wall returns the time of the group. That is this replica's wall clock, if it can be the median of
// the known clocks. Otherwise the other clocks count, as late as they can be, because a time to
// live must not begin too early. At a leader that serves, no delay changes Wall while the clocks
// agree.
func (c *Core) Wall(now Time) int64 {
	k, earliest := &c.clocks, c.EarliestWall(now)
	own := k.wall(c.cfg.Self, now)
	var room [wire.MaxReplicas]int64
	others, behind := room[:0], 0
	for _, r := range c.members.others() {
		if !k.knows(r) {
			continue
		}
		latest := k.latest(r, now)
		others = append(others, latest)
		if latest < own {
			behind++
		}
	}
	switch {
	case len(others) == 0:
		return earliest
	case own >= earliest && behind <= len(others)/2:
		return own
	}
	return max(earliest, lowerMedian(others))
}

// EarliestWall returns the earliest that the median of the known wall clocks can be. If their
// number is even, the lower one of the two in the middle counts. One wrong clock does not make it
// later than the true time, whatever the delays are. It is never after [Core.Wall].
func (c *Core) EarliestWall(now Time) int64 { return c.clocks.ranked(now, (c.clocks.count()-1)/2) }

// LatestWall returns the latest that [Core.Wall] can be once all clocks of the group are known.
// Only a leader that serves knows enough of them for that.
func (c *Core) LatestWall(now Time) int64 {
	return max(c.Wall(now), c.clocks.ranked(now, c.members.mayFail()))
}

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
