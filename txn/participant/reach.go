package participant

import "github.com/anodekv/anode/txn"

// How far clients can move the shard's clock. Usually that is [MaxAhead] beyond the wall clocks.
// But if the clocks of several shards are far ahead, they still differ by the number of their
// commands. They must follow each other, or stamps would lose their order, and each commit over
// several shards would need transaction recovery. So a clock that is ahead may be moved further,
// but much more slowly than time passes. Whatever clients do, the wall clocks reach it.

// reachDivisor is the divisor of the passed time by which clients can move a clock that is ahead.
const reachDivisor = 16

// Reach returns the time up to which clients can move the shard's clock at a time of day.
func (r *Reader) Reach(wall txn.Timestamp) txn.Timestamp {
	if r.steps.Ahead == 0 {
		return wall + MaxAhead
	}
	slow := r.steps.Ahead + (wall-r.steps.Shift-r.steps.AheadSince)/reachDivisor
	return max(wall+MaxAhead, min(slow, r.clock+MaxAhead))
}

// checkReach records that something else than a client has taken the clock far ahead, and forgets
// that when the wall clocks have reached it.
func (s *State) checkReach() {
	switch t := &s.steps; {
	case meaning(s.level).followsWallClocks():
	case s.clock <= t.Wall:
		t.Ahead, t.AheadSince = 0, 0
	case s.clock > s.Reach(t.Wall):
		t.Ahead, t.AheadSince = s.clock, t.Wall-t.Shift
	}
}

// LatestClock returns the latest that a clock can be after a command whose entry has at most the
// time wall. It covers the commands that may precede an early reply, and ignores what clients claim
// beyond [Reader.Reach].
func LatestClock(command Command, clock, wall, reach txn.Timestamp) txn.Timestamp {
	var claimed, moved txn.Timestamp
	switch c := command.(type) {
	case *Submit:
		claimed = c.Message.After
	case *Prepare:
		claimed = c.Message.After
	case *Commit:
		claimed = c.Message.Time
	case *Advance:
		claimed = c.Message.To
	case *load:
		moved = c.message.Time
	}
	if claimed > reach {
		claimed = 0
	}
	return max(clock+1, wall, claimed+1, moved+1)
}
