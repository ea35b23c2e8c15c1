package paxos

import (
	"fmt"
	"math"
	"testing"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/paxos/times"
)

const (
	stateBytes = 8 << 20
	pinBytes   = 512 << 10
)

// catchUpCase describes a leader under load, and a replica 2 that needs a snapshot of stateBytes.
type catchUpCase struct {
	// The leader is offered load bytes in a millisecond, in commands of value bytes.
	load, value int
	// room is that of the snapshot's pieces.
	room int
	// The receiver takes speed bytes of a snapshot in a millisecond, and is roundTrip milliseconds
	// away. It needs save milliseconds for a checkpoint.
	speed, roundTrip, save int
	durability             durability
	// link, if not 0, is how many bytes of entries reach it in a millisecond. Others are lost.
	link int
	// keepsState: it was only cut off, and has not lost its state.
	keepsState bool
	// firstView: the group is in view 0, where a follower counts nothing while it saves a snapshot.
	firstView bool
	// five: the group has five replicas.
	five bool
}

// catchingUp is a group in that situation.
type catchingUp struct {
	*distant
	catchUpCase
	offered   int  // bytes that the leader has not taken yet
	busyUntil Time // of the receiver
	saving    int  // milliseconds so far
	carried   int  // bytes in the queue of the link
	// chosen is the leader's chosen op in each millisecond, and taken the bytes that it has taken.
	chosen []Op
	taken  int
	// snapshots are those that were sent, and longest is the most that the leader's log has taken.
	snapshots map[Op]bool
	longest   int
}

func newCatchingUp(t *testing.T, c catchUpCase) *catchingUp {
	u := &catchingUp{catchUpCase: c, snapshots: map[Op]bool{}}
	u.distant = newDistant(t, 2, max(c.roundTrip, 2), func(g *group) {
		if c.five {
			*g = *newGroup(5, g.seed, g.timing, g.limits)
			g.auditor = newAuditor(g)
		}
		g.limits.KeepBytes, g.limits.PinBytes = pinBytes/pinFactor, pinBytes
		g.ballast, g.room = make([]byte, stateBytes, stateBytes+1<<10), c.room
	})
	if !c.firstView {
		u.hosts[0].core.agenda.open()
		u.hosts[0].core.leaveView(View(u.n))
	}
	if u.run(100, nil); c.keepsState && c.durability != inMemory {
		u.wipeReceiver()
		u.run(100, func(int) { u.runDisk(u.hosts[2]) })
	}
	u.drop = func(p packet) bool { return p.to == 2 || p.from == 2 }
	for u.hosts[0].core.log.base == 0 {
		u.pass(10)
	}
	if u.pass(600); !c.keepsState {
		u.wipeReceiver()
	}
	u.drop, u.slow, u.taken, u.longest = u.overflows, u.transferTime, 0, 0
	return u
}

func (u *catchingUp) wipeReceiver() {
	u.crash(u.hosts[2])
	u.group.durability = u.catchUpCase.durability
	u.start(u.hosts[2])
}

// overflows reports whether the link to the receiver loses a packet.
func (u *catchingUp) overflows(p packet) bool {
	if u.link == 0 || p.to != 2 || p.frame.Kind != wire.KindAccept {
		return false
	}
	if u.carried > 20*u.link {
		return true
	}
	u.carried += len(p.frame.Body)
	return false
}

// transferTime returns how many milliseconds a packet waits for the receiver.
func (u *catchingUp) transferTime(p packet) int {
	if p.frame.Kind != wire.KindSnapshot && p.frame.Kind != wire.KindEntries {
		return 0
	}
	if p.frame.Kind == wire.KindSnapshot {
		u.snapshots[p.frame.Op] = true
	}
	u.busyUntil = max(u.busyUntil, u.now).Add(timeFor(len(p.frame.Body), u.speed))
	return int(u.busyUntil.Sub(u.now) / wire.Millisecond)
}

// pass passes some milliseconds, and returns the percentage of the load that the leader has taken.
func (u *catchingUp) pass(ms int) int {
	before := u.taken
	u.run(ms, func(int) {
		if u.serving() == nil {
			return
		}
		leader := u.serving().core
		u.offered = min(u.offered+u.load, max(u.load, u.value))
		for empty := leader.lead.queue.len() == 0; empty && u.offered >= u.value; u.offered -= u.value {
			u.put(u.value)
			u.taken += u.value
		}
		u.chosen, u.longest = append(u.chosen, leader.log.chosen), max(u.longest, leader.KeptBytes())
		u.carried = max(u.carried-u.link, 0)
		u.runDisk(u.hosts[2])
	})
	return 100 * (u.taken - before) / (ms * u.load)
}

func (u *catchingUp) runDisk(h *host) {
	if h.core == nil {
		return
	}
	u.syncJournal(h, len(h.journal.waiting))
	if !h.journal.replaced() {
		u.saving = 0
	} else if u.saving++; u.saving > u.save {
		u.checkpoint(h)
	}
}

// inStep reports whether the receiver has acknowledged what was chosen a moment ago.
func (u *catchingUp) inStep() bool {
	return u.saving == 0 && u.follows(2)
}

func (u *catchingUp) follows(r ReplicaID) bool {
	h := u.serving()
	return h != nil && h.core.followers.acked(r) >= u.chosen[len(u.chosen)-u.catchUpCase.roundTrip-20]
}

// untilReceived passes time until the receiver has some bytes of the snapshot.
func (u *catchingUp) untilReceived(bytes int) {
	u.until("a part of the snapshot arrives", nil, func() bool {
		u.pass(10)
		return len(u.hosts[2].staged) >= bytes
	})
}

// catchesUp returns what goes wrong until the receiver has caught up, or "". It must need one
// snapshot, and the log must stay within its budget. The leader must take a percentage of the load
// meanwhile, some of it in every second, and all of it afterwards.
func (u *catchingUp) catchesUp(percent int) string {
	const limit, second = 30_000, 1000
	ms, idle := 0, 0
	for ; !u.inStep() && len(u.snapshots) < 2 && ms < limit && idle < second; ms += 10 {
		before := u.taken
		if u.pass(10); u.taken > before {
			idle = 0
		}
		idle += 10
	}
	got := 100 * u.taken / max(ms*u.load, 1)
	u.t.Logf("%d ms, %d %% of the load, a log of %d KiB", ms, got, u.longest>>10)
	if !u.inStep() || len(u.snapshots) != 1 || got < percent || u.longest > pinBytes+u.catchUpCase.room {
		return fmt.Sprintf("after %d ms with %d %% of the load: in step %v, %d snapshots, a log of %d bytes, no write for %d ms",
			ms, got, u.inStep(), len(u.snapshots), u.longest, idle)
	}
	u.link = 0
	u.pass(200)
	if got := u.pass(200); got < 95 || !u.inStep() {
		return fmt.Sprintf("afterwards %d %% of the load, in step %v", got, u.inStep())
	}
	return ""
}

// catchUpCases have the least percentage of the load that the leader takes meanwhile. Without room,
// the state is sixteen times as large as the log may become.
var catchUpCases = map[string]struct {
	catchUpCase
	percent int
}{
	"small values":        {catchUpCase{load: 1000, value: 100, speed: 8000}, 15},
	"large values":        {catchUpCase{load: 4000, value: 20_000, speed: 8000}, 5},
	"a slow receiver":     {catchUpCase{load: 4000, value: 2000, speed: 1500}, 1},
	"a slow follower":     {catchUpCase{load: 3000, value: 3000, speed: 1000, room: stateBytes / 2, keepsState: true}, 5},
	"a narrow link":       {catchUpCase{load: 2600, value: 1300, speed: 8000, room: stateBytes / 2, link: 1500}, 20},
	"a distant receiver":  {catchUpCase{load: 1000, value: 1000, speed: 8000, roundTrip: 30}, 4},
	"a follower":          {catchUpCase{load: 2000, value: 1000, speed: 8000, keepsState: true}, 10},
	"a slow checkpoint":   {catchUpCase{load: 2000, value: 1000, speed: 8000, save: 2300, durability: journaled}, 50},
	"a silent checkpoint": {catchUpCase{load: 2000, value: 1000, speed: 8000, save: 2300, durability: journalOnDisk}, 5},
	"a very slow disk":    {catchUpCase{load: 500, value: 4000, speed: 8000, room: stateBytes, save: 4000, durability: journalOnDisk}, 99},
	"a busy node":         {catchUpCase{load: 2000, value: 2000, speed: 2000, save: 4500, durability: journalOnDisk}, 1},
	"slow after saving":   {catchUpCase{load: 2600, value: 1300, speed: 8000, link: 900, save: 2900, durability: journalOnDisk}, 1},
	"async in view 0":     {catchUpCase{load: 2000, value: 2000, speed: 8000, save: 500, durability: journaled, firstView: true}, 5},
	"sync in view 0":      {catchUpCase{load: 2000, value: 2000, speed: 8000, save: 500, durability: journalOnDisk, firstView: true}, 5},
	"room for the load":   {catchUpCase{load: 2000, value: 4000, speed: 8000, room: stateBytes}, 99},
	"room for a part":     {catchUpCase{load: 4000, value: 4000, speed: 8000, room: stateBytes / 4}, 30},
}

func catchUpStory(name string) func(*testing.T) string {
	return func(t *testing.T) string {
		c := catchUpCases[name]
		return newCatchingUp(t, c.catchUpCase).catchesUp(c.percent)
	}
}

var usualCase = catchUpCase{load: 2000, value: 1000, speed: 8000}

// receiverFails lets the receiver fail in the middle of a snapshot. Writes go on, and after the
// time of a pin they are as fast as before.
func receiverFails(t *testing.T, fail func(*catchingUp)) (*catchingUp, string) {
	u := newCatchingUp(t, usualCase)
	u.untilReceived(stateBytes * 3 / 4)
	fail(u)
	if first, _, last := u.pass(1000), u.pass(1300), u.pass(500); first < 3 || last < 99 {
		return u, fmt.Sprintf("%d %% of the load at first, and %d %% in the end", first, last)
	}
	return u, ""
}

func deadReceiver(t *testing.T) string {
	u, wrong := receiverFails(t, func(u *catchingUp) { u.crash(u.hosts[2]) })
	if kept := u.hosts[0].core.KeptBytes(); wrong != "" || kept > u.limits.KeepBytes {
		return fmt.Sprintf("%s; a log of %d bytes", wrong, kept)
	}
	clear(u.snapshots)
	u.start(u.hosts[2])
	return u.catchesUp(0)
}

// stuckReceiver keeps asking for a part that never arrives.
func stuckReceiver(t *testing.T) string {
	_, wrong := receiverFails(t, func(u *catchingUp) {
		u.drop = func(p packet) bool { return p.frame.Kind == wire.KindSnapshot }
	})
	return wrong
}

// crawlingReceiver is far slower than times.LeastSpeed, and so does not slow the leader down for
// long.
func crawlingReceiver(t *testing.T) string {
	u := newCatchingUp(t, catchUpCase{load: 2000, value: 1000, speed: times.LeastSpeed / 8, room: 2 * pinBytes})
	if got := u.pass(3000); got < 90 || u.longest > 3*pinBytes {
		return fmt.Sprintf("%d %% of the load, and a log of %d bytes", got, u.longest)
	}
	return ""
}

// restartingReceiver fails again and again before its snapshot is complete. It uses up the budget,
// and writes still go on.
func restartingReceiver(t *testing.T) string {
	u, least := newCatchingUp(t, usualCase), math.MaxInt
	for range 10 {
		before := u.taken
		u.untilReceived(stateBytes * 3 / 4)
		u.crash(u.hosts[2])
		u.start(u.hosts[2])
		least = min(least, u.taken-before)
	}
	if len(u.snapshots) < 2 || least < pinBytes/leastShare/2 {
		return fmt.Sprintf("%d snapshots, and one attempt with writes of %d bytes", len(u.snapshots), least)
	}
	return ""
}

// spentBudget lets the log reach its budget during a snapshot, as it does for a receiver that joins
// a snapshot late. Writes go on.
func spentBudget(t *testing.T) string {
	u := newCatchingUp(t, usualCase)
	u.untilReceived(stateBytes / 2)
	c := u.hosts[0].core
	c.log.kept = pinBytes
	if delay := Duration(c.followers.pace(c.now, &c.log) * float64(u.value)); delay == 0 || delay > wire.Second {
		return fmt.Sprintf("a command takes %d ms", delay/wire.Millisecond)
	}
	return ""
}

func TestAReplicaCatchesUpWithAStateFarLargerThanTheLog(t *testing.T) {
	if wrong := catchUpStory("large values")(t); wrong != "" {
		t.Error(wrong)
	}
}
