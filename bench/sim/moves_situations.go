package sim

import (
	"cmp"
	"math/rand"
	"slices"

	"github.com/anodekv/anode/internal/wire"
)

// Situations of runs with moves.
const (
	shardAdded        = "shard added"
	shardRemoved      = "shard removed"
	unusedRecovered   = "accepted loss of an added shard before its first entry"
	slotsTaken        = "slots taken by their target"
	slotsReturned     = "slots that returned to a shard"
	slotsBothWays     = "shard that is source and target at once"
	moveCancelled     = "move cancelled"
	moveInChange      = "slots taken during a change of members"
	copyAgain         = "copy that began again"
	copyAfterRelease  = "copy that began again after Release"
	expiringMoved     = "slots taken with an expiring key"
	usersInherited    = "user records that only a move has brought"
	watchMoved        = "watched change of a key that has moved"
	pastAcrossMove    = "snapshot read of a time before a move"
	readOutlasted     = "commit of reads from an earlier layout"
	callMoved         = "call that a move has ended"
	callOfOldClient   = "error for a client that knows nothing of moves"
	callOfStaleClient = "error for a client that keeps its layout"
)

// moveStep is how far a move has come.
type moveStep string

const (
	stepCopying  moveStep = "during the copy"
	stepHolding  moveStep = "while writes are held back"
	stepReleased moveStep = "between Release and the last Load"
	stepTaken    moveStep = "between the last Load and Finish"
	stepPurging  moveStep = "between Finish and the last Purge"
)

var moveSteps = []moveStep{stepCopying, stepHolding, stepReleased, stepTaken, stepPurging}

// The sides of a move.
const asSource, asTarget = "source", "target"

// role is the part of a shard in a move.
type role struct {
	side string
	step moveStep
}

func (r role) leaderDies() string { return "leader of a " + r.side + " dies " + string(r.step) }
func (r role) losesPower() string {
	return "majority of a " + r.side + " loses power " + string(r.step)
}
func (r role) lost() string { return "accepted loss of a " + r.side + " " + string(r.step) }

// moveSituations lists the situations of the runs of a mode with moves.
func moveSituations(m Mode) []Situation {
	all := slices.Concat(within(always, bootstrapped, shardAdded, shardRemoved, slotsTaken, slotsReturned, slotsBothWays, callMoved, callOfOldClient),
		within(enough, expiringMoved, copyAgain, readOutlasted, callOfStaleClient, watchMoved, pastAcrossMove))
	fault := role.leaderDies
	switch {
	case m.Power:
		fault, all = role.losesPower, append(all, within(enough, coldStart, writeLost)...)
	case m.Loss:
		fault, all = role.lost, append(all, within(enough, continued, copyAfterRelease)...)
	default:
		all = append(all, within(enough, nodeEmptied, moveCancelled, plansAtOnce)...)
		all = append(all, within(soon, copyAfterRelease)...)
	}
	for _, step := range moveSteps {
		all = append(all, within(100, fault(role{asSource, step}), fault(role{asTarget, step}))...)
	}
	if m.Changes {
		all = append(all, within(always, moveInChange)...)
	}
	if m.Access {
		all = append(all, within(always, usersInherited, callCommit+deniedCall)...)
	}
	return all
}

const (
	// mostOwners limits the shards of a plan, and mostShards those that a run ever has.
	mostOwners, mostShards = 4, 10
)

// drawMoves lets slots move. Such a run has more shards, and waits in the end until empty shards
// and hidden keys are gone. So all its times are shorter.
func (p *Plan) drawMoves(seed int64, m Mode) {
	r := rand.New(rand.NewSource(seed ^ 0x6d6f766573))
	p.Moves, p.OlderLevel, p.Shards = true, false, min(p.Shards, 2+r.Intn(2))
	p.MoveBytes, p.LoadBytes = []int64{8 << 10, 1 << 30}[r.Intn(2)], []int64{600, 2 << 10, 1 << 20}[r.Intn(3)]
	if m.Power || p.Large {
		p.MoveBytes, p.LoadBytes = 8*p.MoveBytes, 4*p.LoadBytes
	}
	p.Faults, p.Retention = p.Faults/2, min(p.Retention, wire.Second)
}

// operations returns the number of operations that a run must have.
func (p Plan) operations() int {
	if p.Moves || p.distance > 2*wire.Millisecond {
		return minOperations / 2
	}
	return minOperations
}

// sessionTimeout returns the lifetime of sessions, and of shards without slots. A commit with
// another shard can move the time of sessions by [participant.MaxAhead] at once. So the lifetime
// must be longer than that and the idle time together, as every timeout is that a node accepts.
func (p Plan) sessionTimeout() wire.Duration {
	if p.Moves {
		return sessionBound / 2
	}
	if p.longSessions {
		return cmp.Or(p.Settings.SessionTimeout, sessionBound+2*outageTime)
	}
	return cmp.Or(p.Settings.SessionTimeout, sessionBound)
}

// sessionIdle returns the idle time after which a client opens a new session. It is 0, the default
// of clients, if the nodes have a timeout that they accept.
func (p Plan) sessionIdle() wire.Duration {
	if p.Settings.SessionTimeout != 0 {
		return 0
	}
	return min(p.sessionTimeout(), sessionBound) / 4
}

// historyBytes returns the history of the first host. A watch has to outlast a move, and to
// show large values.
func (p Plan) historyBytes() int64 {
	if p.Settings.WatchHistory != 0 {
		return p.Settings.WatchHistory
	}
	if p.longHistory {
		return 4 << 20
	}
	if p.Moves || p.Large {
		return 16 * historyBytes
	}
	return historyBytes
}

// mostShards returns a number above that of every shard.
func (p Plan) mostShards() int {
	if p.Moves {
		return mostShards
	}
	return p.Shards
}
