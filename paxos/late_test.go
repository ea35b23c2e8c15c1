package paxos

import (
	"fmt"
	"testing"

	"github.com/anodekv/anode/internal/wire"
)

// disturbedStories are about what can happen while a replica catches up.
var disturbedStories = map[string]func(*testing.T) string{
	"late gaps":                  lateCopies(wire.KindGap, largeCase),
	"late fetches":               lateCopies(wire.KindFetch, largeCase),
	"late gaps of a follower":    lateCopies(wire.KindGap, followerCase),
	"late fetches of a follower": lateCopies(wire.KindFetch, followerCase),
	"a late first request":       lateFirstRequest,
	"a copy that is given up":    copyGivenUp,
	"a copy frees the log":       copyFreesLog,
	"a gap while saving":         gapWhileSaving,
	"a restart while saving":     restartWhileSaving,
	"a pause":                    pausedReceiver,
	"another view":               viewChanges(3, 1),
	"another leader":             viewChanges(1, 2),
	"two receivers":              twoReceivers,
	"after a dead receiver":      afterADeadReceiver,
	"slower than the load":       slowerThanTheLoad,
	"the pin ends":               pinEnds,
}

var (
	largeCase    = catchUpCase{load: 4000, value: 4000, speed: 8000, room: stateBytes / 4}
	followerCase = catchUpCase{load: 4000, value: 4000, speed: 8000, room: stateBytes / 4, keepsState: true}
)

// answerLateGaps lets a leader answer a late gap with a snapshot, as an older version does. So
// followers get snapshots that they do not need, which must be safe.
func answerLateGaps(h *host, f *wire.Frame, step func()) {
	c := h.core
	before := len(c.out.Snapshots)
	if step(); f.Kind != wire.KindGap || !c.leads() || c.lead.silent || len(c.out.Snapshots) > before {
		return
	}
	current := f.View == c.promised && f.Incarnation == c.vector[f.Sender]
	if current && f.Op < c.log.base && c.followers.reportGap(c.now, f.Sender, f.Op) {
		c.requestSnapshot(f.Sender, Extend, &Fetch{})
	}
}

// repeat delivers a packet once more, some milliseconds later.
func (u *catchingUp) repeat(p packet, ms int) {
	u.underway = append(u.underway, timedPacket{p, u.now.Add(Duration(ms) * wire.Millisecond)})
}

// lateCopies lets each request of a kind arrive again, after the following ones.
func lateCopies(kind wire.Kind, c catchUpCase) func(*testing.T) string {
	return func(t *testing.T) string {
		u := newCatchingUp(t, c)
		u.drop = func(p packet) bool {
			// In a long snapshot, only the last requests are delivered again: each one costs a
			// burst.
			if p.from == 2 && p.frame.Kind == kind && (kind == wire.KindGap || u.nearlyReceived()) {
				u.repeat(p, 20)
				u.repeat(p, 150)
			}
			return false
		}
		if wrong := u.catchesUp(10); wrong != "" || len(u.snapshots) != 1 {
			return fmt.Sprintf("%s; %d snapshots", wrong, len(u.snapshots))
		}
		return ""
	}
}

// nearlyReceived reports whether the receiver lacks little or nothing of its snapshot.
func (u *catchingUp) nearlyReceived() bool {
	s := &u.hosts[2].core.xfer.snapshot
	return s.offset > stateBytes-stateBytes/32
}

func TestALateGapCausesNoSecondSnapshot(t *testing.T) {
	if wrong := disturbedStories["late gaps"](t); wrong != "" {
		t.Error(wrong)
	}
}

// lateFirstRequest lets the first request arrive again while the receiver saves, and is silent.
func lateFirstRequest(t *testing.T) string {
	u := newCatchingUp(t, catchUpCase{load: 2000, value: 2000, speed: 8000, save: 2300, durability: journalOnDisk})
	var first *packet
	u.drop = func(p packet) bool {
		if first == nil && p.frame.Kind == wire.KindFetch {
			first = &p
		}
		return false
	}
	u.untilSaving()
	u.repeat(*first, 1)
	return u.catchesUp(5)
}

func (u *catchingUp) untilSaving() {
	u.until("the receiver saves its snapshot", nil, func() bool { u.pass(10); return u.saving > 0 })
}

// gapWhileSaving lets a follower that waits for its disk miss entries while it saves its snapshot.
// What it may claim to hold is still its state before.
func gapWhileSaving(t *testing.T) string {
	u := newCatchingUp(t, catchUpCase{
		load: 2000, value: 2000, speed: 8000, save: 2600, durability: journalOnDisk, keepsState: true,
	})
	u.untilSaving()
	u.drop = func(p packet) bool { return p.to == 2 && p.frame.Kind == wire.KindAccept }
	u.pass(100)
	u.drop = nil
	return u.catchesUp(3)
}

// copyFreesLog checks that the entries which a follower copies after its snapshot leave the budget
// at once, although it acknowledges them only in the end.
func copyFreesLog(t *testing.T) string {
	u := newCatchingUp(t, followerCase)
	x := &u.hosts[2].core.xfer
	u.until("it copies entries", nil, func() bool { u.pass(1); return len(x.bodies) > 200 })
	if base := u.hosts[0].core.log.base; base <= x.from {
		return fmt.Sprintf("the log begins after op %d, and the follower has op %d", base, x.have())
	}
	return ""
}

// copyGivenUp lets a follower lose the entries that it has copied. It gets a snapshot in the end,
// although the log has not moved.
func copyGivenUp(t *testing.T) string {
	u := newCatchingUp(t, followerCase)
	c := u.hosts[0].core
	u.drop = func(p packet) bool { return p.from == 2 }
	u.run(20, nil) // the load ends
	c.sendEntries(2, Extend, c.log.base)
	u.drop = nil
	if u.run(2200, nil); len(u.snapshots) == 0 {
		return "no snapshot"
	}
	return ""
}

// restartWhileSaving lets the receiver lose its snapshot before it has saved it. It gets the same
// one again, more slowly than the leader would wait for a checkpoint.
func restartWhileSaving(t *testing.T) string {
	u := newCatchingUp(t, catchUpCase{load: 2000, value: 2000, speed: 8000, room: stateBytes / 2, save: 100, durability: journalOnDisk})
	u.untilSaving()
	u.speed = 1500
	u.wipeReceiver()
	return u.catchesUp(5)
}

// pausedReceiver pauses the receiver twice: during its snapshot, and while it gets the log after
// it. What is sent meanwhile arrives afterwards.
func pausedReceiver(t *testing.T) string {
	u := newCatchingUp(t, followerCase)
	pause := func(ms int) {
		end := u.now.Add(Duration(ms) * wire.Millisecond)
		u.slow = func(p packet) int {
			if p.from == 2 || p.to == 2 {
				return int(end.Sub(u.now)/wire.Millisecond) + 1
			}
			return 0
		}
		u.pass(ms)
		u.slow = u.transferTime
	}
	u.untilReceived(stateBytes / 2)
	pause(700)
	u.until("it has its snapshot", nil, func() bool { u.pass(5); return u.hosts[2].core.xfer.snapshot.staged })
	pause(700)
	return u.catchesUp(5)
}

// viewChanges moves the group on by some views in the middle of a snapshot. Only another leader
// needs another snapshot.
func viewChanges(views View, snapshots int) func(*testing.T) string {
	return func(t *testing.T) string {
		for _, c := range []catchUpCase{largeCase, followerCase} {
			u := newCatchingUp(t, c)
			if u.untilReceived(stateBytes / 2); snapshots > 1 {
				u.pass(1)
				clear(u.snapshots)
				u.drop = func(p packet) bool { return p.from == 0 && p.frame.Kind == wire.KindSnapshot }
			}
			leader := u.hosts[0].core
			leader.leaveView(leader.promised + views)
			if wrong := u.catchesUp(10); wrong != "" {
				return wrong
			}
		}
		return ""
	}
}

// twoReceivers lets a second replica lose its state while the first one gets its snapshot. They
// share the snapshot and the leader's link.
func twoReceivers(t *testing.T) string {
	c := largeCase
	c.five = true
	u := newCatchingUp(t, c)
	u.untilReceived(stateBytes / 2)
	u.crash(u.hosts[3])
	u.start(u.hosts[3])
	for ms := 0; ms < 10_000 && (!u.follows(2) || !u.follows(3)); ms += 10 {
		u.pass(10)
	}
	if !u.follows(3) {
		return "the second one does not catch up"
	}
	return u.catchesUp(0)
}

// afterADeadReceiver lets a receiver die after its last part, so its log is kept for a long time.
// That log does not slow the leader down for the next receiver, whose load fits into the budget.
func afterADeadReceiver(t *testing.T) string {
	u := newCatchingUp(t, catchUpCase{load: 1000, value: 2000, speed: 8000, room: stateBytes, five: true})
	leader := u.hosts[0]
	u.drop = func(p packet) bool { return p.from == 2 && leader.core.followers.all[2].pin.stage == saving }
	for leader.core.KeptBytes() < stateBytes*7/8 {
		u.pass(10)
	}
	leader.gallery = nil // a node drops a snapshot that nobody reads
	u.crash(u.hosts[3])
	u.start(u.hosts[3])
	if got := u.pass(2000); got < 99 || !u.follows(3) {
		return fmt.Sprintf("%d %% of the load, in step %v", got, u.follows(3))
	}
	return ""
}

// slowerThanTheLoad has a follower that takes only a part of the load, all the time. The shard runs
// at its speed, and it needs no further snapshot: also not if the load returns after a while.
func slowerThanTheLoad(t *testing.T) string {
	u := newCatchingUp(t, catchUpCase{load: 2600, value: 1300, speed: 8000, link: 1500})
	if wrong := u.catchesUp(5); wrong != "" {
		return wrong
	}
	u.run(2500, u.every(20))
	u.link = 1500
	if got := u.pass(3000); got < 25 || len(u.snapshots) != 1 || u.longest > pinBytes {
		return fmt.Sprintf("%d %% of the load, %d snapshots, a log of %d bytes", got, len(u.snapshots), u.longest)
	}
	return ""
}

// pinEnds lets a receiver stay in step for long. Then it is a follower like any other.
func pinEnds(t *testing.T) string {
	u := newCatchingUp(t, largeCase)
	if wrong := u.catchesUp(10); wrong != "" {
		return wrong
	}
	u.run(19_000, u.every(50))
	if c := u.hosts[0].core; c.followers.all[2].pin.holds(c.now, &c.log) {
		return "the pin holds"
	}
	return ""
}
