package paxos

import (
	"fmt"
	"testing"

	"github.com/anodekv/anode/internal/wire"
)

// lagStories return what is wrong. Each is named after the mutant that it catches.
var lagStories = map[string]func(*testing.T) string{
	"ready-before-heartbeat": restartedFollower,
	"lag-unreported":         followerWithoutEntries,
	"lag-by-newest":          followerUnderLoad,
	"ready-before-saved":     followerWithAnUnsavedSnapshot,
	"ready-by-old-heartbeat": func(t *testing.T) string { return followerAfterAPause(t, wire.KindHeartbeat, false) },
	"ready-by-old-entry":     func(t *testing.T) string { return followerAfterAPause(t, wire.KindAccept, false) },
	"ready-after-loading":    func(t *testing.T) string { return followerAfterAPause(t, wire.KindHeartbeat, true) },
	"ready-by-own-delay":     lastFollowerIsLate,
	"new-disk-is-old":        newDiskWhileAnotherIsDown,
}

func TestLag(t *testing.T) {
	for name, story := range lagStories {
		if wrong := story(t); wrong != "" {
			t.Errorf("%s: %s", name, wrong)
		}
	}
}

// journaledGroup has a leader, and a state that takes several bursts to copy.
func journaledGroup() *group {
	limits := DefaultLimits()
	limits.KeepEntries = 8
	g := newGroup(3, 1, DefaultTiming(), limits)
	g.durability, g.ballast = journaled, make([]byte, 200<<10)
	g.carry = func(packet) {}
	g.startFormed()
	g.passAll(20 * wire.Millisecond)
	return g
}

// load logs an entry every 5 ms. The disks keep up, but get no checkpoints.
func (g *group) load(t *testing.T, d Duration, each func()) {
	t.Helper()
	for end := g.now.Add(d); g.now < end; each() {
		var queue []packet
		g.carry = func(p packet) { queue = append(queue, p) }
		if err := g.propose(g.serving(), fmt.Sprint("at", g.now)); err != nil {
			t.Fatal(err)
		}
		for ; len(queue) > 0; queue = queue[1:] {
			if g.lose == nil || !g.lose(queue[0]) {
				g.deliver(queue[0])
			}
		}
		g.passAll(5 * wire.Millisecond)
		for _, h := range g.hosts {
			if h.core != nil && !h.journal.replaced() {
				g.syncJournal(h, len(h.journal.waiting))
			}
		}
	}
}

// behind checks what the last follower and the leader say about that follower.
func (g *group) behind(when string, want bool) string {
	own, seen := g.hosts[2].core.Presence().Behind, g.serving().core.Presence().Members[2].State
	if own != want || (seen == MemberBehind) != want {
		return fmt.Sprintf("%s: the follower says that it is behind: %v, and its leader has the state %d", when, own, seen)
	}
	return ""
}

// A follower that restarts with its journal follows at once, but cannot know what it has missed.
func restartedFollower(t *testing.T) string {
	g := journaledGroup()
	g.load(t, 50*wire.Millisecond, func() {})
	g.kill(g.hosts[2])
	g.start(g.hosts[2])
	if p := g.hosts[2].core.Presence(); !p.Led || !p.Behind {
		return fmt.Sprintf("before its first heartbeat: led %v, behind %v", p.Led, p.Behind)
	}
	g.load(t, 50*wire.Millisecond, func() {})
	return g.behind("after some heartbeats", false)
}

func followerWithoutEntries(t *testing.T) string {
	g := journaledGroup()
	g.lose = func(p packet) bool { return p.to == 2 && p.frame.Kind != wire.KindHeartbeat }
	g.load(t, 500*wire.Millisecond, func() {})
	if wrong := g.behind("after half a second", false); wrong != "" {
		return wrong
	}
	g.load(t, wire.Second, func() {})
	return g.behind("with heartbeats alone", true)
}

// A frame has waited in the socket of a follower that was paused, or has loaded its data. It
// shows no gap, and the follower takes half a second to work off its copies.
func followerAfterAPause(t *testing.T, kind wire.Kind, restarts bool) string {
	g := journaledGroup()
	g.load(t, 50*wire.Millisecond, func() {})
	var waited []packet
	g.lose = func(p packet) bool {
		if p.to == 2 && p.frame.Kind == kind && waited == nil {
			waited = append(waited, p)
		}
		return p.to == 2
	}
	g.passAll(50 * wire.Millisecond)
	paused := g.hosts[2].core
	g.hosts[2].core = nil
	g.load(t, 5*wire.Second, func() {})
	g.hosts[2].core = paused
	if restarts {
		g.kill(g.hosts[2])
		g.start(g.hosts[2])
	}
	g.deliver(waited[0])
	g.now = g.now.Add(500 * wire.Millisecond)
	g.deliver(waited[0])
	if p := g.hosts[2].core.Presence(); !p.Led || !p.Behind {
		return fmt.Sprintf("after an old frame: led %v, behind %v", p.Led, p.Behind)
	}
	return ""
}

// The last replica has missed its leader, and then waits for the processor.
func lastFollowerIsLate(*testing.T) string {
	g, election := journaledGroup(), DefaultTiming().Election
	g.kill(g.hosts[0])
	g.kill(g.hosts[1])
	g.passAll(3 * election)
	last := g.hosts[2].core
	if last.Late(g.now, election); last.Presence().Led {
		return "it reports a leader"
	}
	return ""
}

// A follower that lacks the newest entries at each heartbeat is in step.
func followerUnderLoad(*testing.T) string {
	var l lag
	for i := range 1000 {
		l.observe(Time(i+1)*Time(10*wire.Millisecond), Op(100*i+150), Op(100*i), true, wire.Second)
		if i > 1 && !l.inStep {
			return fmt.Sprint("it is behind at heartbeat ", i)
		}
	}
	return ""
}

// A follower is behind while it copies a snapshot, and until its disk has that.
func followerWithAnUnsavedSnapshot(t *testing.T) string {
	g := journaledGroup()
	// In the first view, the follower would not count the snapshot anyway.
	g.kill(g.hosts[0])
	g.passAll(2 * wire.Second)
	g.start(g.hosts[0])
	g.passAll(wire.Second)
	g.load(t, 50*wire.Millisecond, func() {})
	h := g.hosts[2]
	g.kill(h)
	g.load(t, 5*wire.Second, func() {})
	g.start(h)
	var copied CopyProgress
	g.lose = func(p packet) bool {
		if now := h.core.Presence().Copy; now.Bytes > 0 && copied.Bytes == 0 {
			copied = now
		}
		return false
	}
	g.passAll(2 * wire.Second) // without new entries, so the snapshot has all that is chosen
	if !copied.Active || copied.Bytes >= copied.Size || copied.Size < int64(len(g.ballast)) {
		return fmt.Sprintf("the progress of the snapshot was %+v", copied)
	}
	if wrong := g.behind("before its checkpoint", true); wrong != "" || !h.core.Presence().Unsaved {
		return wrong + "; it must say that its state is unsaved"
	}
	g.checkpoint(h)
	g.load(t, 100*wire.Millisecond, func() {})
	return g.behind("after its checkpoint", false)
}

// A new disk waits for the member that is down. It is no old copy, although the others know a
// higher incarnation.
func newDiskWhileAnotherIsDown(t *testing.T) string {
	l := newLiving(t, 3)
	h := l.hosts[2]
	l.crash(h)
	l.start(h)
	l.pass(wire.Second)
	l.hosts[1].core = nil
	l.crash(h)
	l.wipe(h)
	l.start(h)
	l.pass(2 * wire.Second)
	if p := h.core.Presence(); p.Superseded != 0 || h.core.status != Recovering {
		return fmt.Sprintf("%v, superseded by %d", h.core.status, p.Superseded)
	}
	return ""
}
