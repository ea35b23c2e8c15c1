package paxos

import (
	"fmt"
	"math"
	"strings"
	"testing"

	"github.com/anodekv/anode/internal/wire"
)

var (
	plenty = Space{Room: 1 << 30, Later: 1 << 30, Free: 2 << 30, Grace: 1 << 10}
	// full leaves only the reserve.
	full = Space{Room: -2 << 10, Later: -2 << 10, Free: 16 << 20, Grace: 1 << 10}
)

// spacedGroup returns a group whose disks have some space, by replica.
func spacedGroup(t *testing.T, spaces ...Space) *group {
	g := quietGroup(t, len(spaces), DefaultLimits())
	g.setSpace(spaces...)
	return g
}

func (g *group) setSpace(spaces ...Space) {
	for r, s := range spaces {
		if h := g.hosts[r]; h.core != nil {
			h.core.Disks().SetSpace(s)
		}
	}
	g.passAll(300 * wire.Millisecond)
}

func (g *group) mustChoose(t *testing.T, command string) {
	t.Helper()
	if err := g.propose(g.serving(), command); err != nil {
		t.Fatal(err)
	}
	g.passAll(50 * wire.Millisecond)
}

// holding returns what is wrong unless the logs end with some ops, by replica.
func (g *group) holding(last ...Op) string {
	if g.auditor.err != nil {
		return g.auditor.err.Error()
	}
	for r, want := range last {
		if h := g.hosts[r]; h.core != nil && h.core.log.last() != want {
			return fmt.Sprintf("replica %d should have %d ops: %s", r, want, h.summary())
		}
	}
	return ""
}

// rooms returns what is wrong unless the leader has room now, and later, as said.
func (g *group) rooms(now, later bool) string {
	if room, then, _ := g.serving().core.Disks().Room(); room > noRoom != now || then > noRoom != later {
		return fmt.Sprintf("the leader has room for %d bytes, and later for %d", room, then)
	}
	return ""
}

func firstOf(wrong ...string) string { return strings.Join(wrong, "") }

// spaceStories have the names of the mutants that they find.
var spaceStories = map[string]func(*testing.T) string{
	"short-follower-stores": func(t *testing.T) string {
		g := spacedGroup(t, plenty, plenty, full)
		g.mustChoose(t, "a")
		if wrong := firstOf(g.holding(1, 1, 0), g.rooms(true, true)); wrong != "" {
			return wrong
		}
		g.setSpace(plenty, plenty, plenty)
		return g.holding(1, 1, 1)
	},
	"short-leader-stays": func(t *testing.T) string {
		g := spacedGroup(t, full, plenty, plenty)
		if wrong := g.ledBy(1, 1); wrong != "" {
			return wrong
		}
		g.mustChoose(t, "a")
		return firstOf(g.holding(0, 1, 1), g.rooms(true, true))
	},
	"transfer-without-majority": func(t *testing.T) string {
		g := spacedGroup(t, plenty, plenty, full)
		g.setSpace(full)
		return firstOf(g.ledBy(0, 0), g.rooms(false, false))
	},
	"needed-member-rests": func(t *testing.T) string {
		g := spacedGroup(t, plenty, full, full, full, plenty)
		g.mustChoose(t, "a delete")
		if g.hosts[0].applied != 1 {
			return "nothing is chosen"
		}
		return firstOf(g.holding(1, 1, 0, 0, 1), g.rooms(false, false))
	},
	"dead-member-counted-on": func(t *testing.T) string {
		g := spacedGroup(t, plenty, plenty, full)
		g.mustChoose(t, "a")
		g.crash(g.hosts[1])
		g.passAll(2 * wire.Second)
		if g.serving() == nil {
			return "the group has no leader"
		}
		if wrong := g.rooms(false, false); wrong != "" {
			return wrong
		}
		g.mustChoose(t, "a delete")
		return g.holding(2, 0, 2)
	},
	"stalled-log-spares": func(t *testing.T) string {
		g := spacedGroup(t, plenty, plenty, full)
		g.lose = func(p packet) bool { return p.to == 1 && p.frame.Kind == wire.KindAccept }
		g.mustChoose(t, "a")
		g.passAll(4 * wire.Second)
		return g.holding(1, 0, 1)
	},
	"no-grace": func(t *testing.T) string {
		filling := Space{Room: -1, Later: -1, Free: 16 << 20, Grace: 1 << 20}
		g := spacedGroup(t, filling, filling, filling)
		g.mustChoose(t, "a delete")
		return firstOf(g.holding(1, 1, 1), g.rooms(false, false))
	},
	"checkpoints-not-awaited": func(t *testing.T) string {
		freeing := full
		freeing.Later = 1 << 20
		return spacedGroup(t, freeing, freeing, full).rooms(false, true)
	},
	"new-view-ends-rest": func(t *testing.T) string {
		g := spacedGroup(t, plenty, plenty, plenty, plenty, full)
		g.mustChoose(t, "a")
		wrong := ""
		g.lose = func(p packet) bool {
			if c := g.hosts[1].core; c.leads() && !c.Disks().spared().Has(4) {
				wrong = "the new leader needs the member without room"
			}
			return false
		}
		g.crash(g.hosts[0])
		g.passAll(2 * wire.Second)
		g.mustChoose(t, "b")
		if wrong := firstOf(wrong, g.holding(0, 2, 2, 2, 0)); wrong != "" {
			return wrong
		}
		g.setSpace(plenty, plenty, plenty, plenty, plenty)
		return g.holding(0, 2, 2, 2, 2)
	},
	"short-member-elected": func(t *testing.T) string {
		g := spacedGroup(t, plenty, full, plenty, plenty, plenty)
		wrong := ""
		g.lose = func(p packet) bool {
			if p.frame.Sender == 1 && p.frame.Kind == wire.KindNewView {
				wrong = "the member without room has begun a view"
			}
			return false
		}
		g.crash(g.hosts[0])
		g.passAll(wire.Second)
		return firstOf(wrong, g.ledBy(2, 2))
	},
	"large-entry-takes-reserve": func(t *testing.T) string {
		g := spacedGroup(t, plenty, plenty, Space{Room: 500, Later: 500, Free: 16 << 20})
		g.mustChoose(t, "a")
		g.mustChoose(t, strings.Repeat("b", 1000))
		g.mustChoose(t, "c")
		return g.holding(3, 3, 1)
	},
	"copy-takes-reserve": func(t *testing.T) string {
		g := spacedGroup(t, plenty, plenty, plenty, plenty, full)
		for i := range 20 {
			g.mustChoose(t, fmt.Sprintf("%0100d", i))
		}
		g.crash(g.hosts[0])
		g.passAll(wire.Second)
		g.setSpace(plenty, plenty, plenty, plenty, Space{Room: 500, Later: 500, Free: 16 << 20})
		return g.holding(0, 20, 20, 20, 0)
	},
	"deletes-end-no-rest": func(t *testing.T) string {
		g := spacedGroup(t, plenty, plenty, full)
		g.mustChoose(t, "a delete")
		g.hosts[2].core.Disks().SetDataBytes(1 << 20)
		g.passAll(300 * wire.Millisecond)
		return g.holding(1, 1, 1)
	},
	"wanted-room-ignored": func(t *testing.T) string {
		g := spacedGroup(t, Space{Room: 1 << 20, Later: 1 << 20, Free: 16 << 20}, plenty, plenty)
		g.hosts[0].core.Disks().WantRoom(2 << 20)
		g.passAll(300 * wire.Millisecond)
		return g.ledBy(1, 1)
	},
	"short-leader-steady": func(t *testing.T) string {
		g := spacedGroup(t, plenty, plenty, plenty)
		g.lose = func(p packet) bool { return p.frame.Sender == 2 }
		g.passAll(wire.Second)
		g.setSpace(full)
		// An acknowledgement is the first sign that a majority has room without the leader.
		g.lose = func(p packet) bool { return (p.frame.Sender == 2) != (p.frame.Kind == wire.KindAccepted) }
		g.mustChoose(t, "a delete")
		g.lose = nil
		g.passAll(300 * wire.Millisecond)
		return firstOf(g.holding(), g.ledBy(1, 1))
	},
	"short-member-preferred": func(*testing.T) string {
		g := threeNamed()
		g.setSpace(plenty, plenty, full)
		g.prefer("2")
		g.passAll(2 * wire.Second)
		return g.ledBy(0, 0)
	},
}

func TestDisksThatAreShortOfSpace(t *testing.T) {
	for name, story := range spaceStories {
		t.Run(name, func(t *testing.T) {
			if wrong := story(t); wrong != "" {
				t.Error(wrong)
			}
		})
	}
}

// The leader of the last release spares nobody, and its followers report no room.
func TestMembersWithoutALimit(t *testing.T) {
	g := spacedGroup(t, Space{}, full, full)
	g.mustChoose(t, "a")
	if wrong := g.holding(1, 1, 1); wrong != "" {
		t.Error(wrong)
	}
	if room, later, _ := spacedGroup(t, Space{}, Space{}, Space{}).serving().core.Disks().Room(); room != math.MaxInt64 || later != math.MaxInt64 {
		t.Errorf("room for %d bytes, and later for %d", room, later)
	}
}
