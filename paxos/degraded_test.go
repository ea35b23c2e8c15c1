package paxos

import (
	"fmt"
	"testing"

	"github.com/anodekv/anode/internal/wire"
)

// limp lets replica 0 lose all its messages for 30 ms of each 100.
func (g *group) limp() {
	g.lose = func(p packet) bool { return (p.from == 0 || p.to == 0) && g.now/Time(wire.Millisecond)%100 < 30 }
	g.passAll(3 * wire.Second)
}

func (g *group) prefer(leader string) {
	news := entries{plan: g.newestEntries().plan + 1, leader: leader}
	for _, h := range g.hosts {
		g.inform(h, &news)
	}
}

func (g *group) ledBy(r int, v View) string {
	if h := g.hosts[r]; g.serving() != h || h.core.promised != v {
		return fmt.Sprintf("replica %d does not serve in view %d: %+v", r, v, h.core.Role())
	}
	return ""
}

// degradedScenarios have the names of the mutants that they find.
var degradedScenarios = map[string]func(*group) string{
	"sick-leader-stays": func(g *group) string {
		g.limp()
		return g.ledBy(1, 1)
	},
	"sick-member-preferred": func(g *group) string {
		g.prefer("0")
		g.limp()
		g.limp()
		if wrong := g.ledBy(1, 1); wrong != "" {
			return wrong
		}
		g.lose = nil
		g.passAll(5 * wire.Second)
		return g.ledBy(0, 3)
	},
	"sick-member-elected": func(g *group) string {
		g.limp()
		g.prefer("2")
		g.limp()
		g.crash(g.hosts[2])
		g.passAll(wire.Second / 2)
		return g.ledBy(1, 4)
	},
	"urgency-ignored": func(g *group) string {
		g.limp()
		past, d := g.hosts[1].entries.told()
		g.lose, d.Leader, d.Urgent = nil, "0", true
		g.hosts[1].core.SetMetadata(past, d)
		g.passAll(wire.Second / 2)
		return g.ledBy(0, 3)
	},
	"change-ends-resignation": func(g *group) string {
		g.limp()
		h := g.hosts[0]
		if h.core.rebuild(&h.disk); h.core.Fitness().Report(g.now).Resigned == 0 {
			return "among other members it can lead at once"
		}
		return ""
	},
	"cut-link-unnamed": func(g *group) string {
		g.lose = func(p packet) bool { return p.from == 0 && p.to == 1 }
		g.passAll(3 * wire.Second)
		if leader, follower := g.hosts[0].core.Presence(), g.hosts[1].core.Presence(); leader.Members[1].State != MemberCutOff || !follower.CutOff {
			return fmt.Sprintf("the leader sees %+v, and the follower %+v", leader, follower)
		}
		g.lose = func(p packet) bool { return p.from == 1 && p.to == 0 }
		g.passAll(3 * wire.Second)
		if follower := g.hosts[1].core.Presence(); follower.CutOff || !follower.Unheard {
			return fmt.Sprintf("an unheard follower sees %+v", follower)
		}
		return g.ledBy(0, 0)
	},
	"stall-is-a-cut": func(g *group) string {
		for range 12 { // the signs of several stalls do not add up
			g.lose = func(p packet) bool { return p.from == 1 || p.to == 1 }
			g.passAll(1200 * wire.Millisecond)
			g.lose = func(p packet) bool { return p.from == 0 && p.to == 1 } // heartbeats wait in a queue
			g.passAll(100 * wire.Millisecond)
			if g.hosts[0].core.Presence().Members[1].State == MemberCutOff || g.hosts[1].core.Presence().CutOff {
				return "the first requests after a silence count as a cut link"
			}
			g.lose = nil
			g.passAll(100 * wire.Millisecond)
		}
		return ""
	},
	"slow-disk-awaited": func(*group) string {
		g := onDisks(3)
		g.await(g.hosts[0], "vote", true)
		g.passAll(g.timing.Heartbeat)
		g.write(g.hosts[1])
		g.write(g.hosts[2])
		if g.await(g.hosts[0], "next vote", true); g.hosts[1].writes != 2 || g.hosts[2].writes != 2 {
			return fmt.Sprintf("the leader's disk hangs, and writes were asked for: %v", g.writesAsked())
		}
		return ""
	},
	"ailing-leader-steady": func(g *group) string {
		leader := g.hosts[0]
		leader.core.DiskLags(leader.clock(g.now), true) // the others stand in, so it stays
		g.passAll(3 * wire.Second)
		if !leader.core.Fitness().Ails() || leader.core.Ready().Steady {
			return fmt.Sprintf("a leader with a slow disk does not look for a successor after each event: %+v", leader.core.Role())
		}
		return ""
	},
	"write-ends-patience": func(*group) string {
		g := onDisks(3)
		g.announce(2000)
		if g.await(g.hosts[0], "vote", true); g.hosts[1].core.Strain() == 0 {
			return "a request for a write has ended the patience of a follower"
		}
		return ""
	},
}

func threeNamed() *group {
	g := newNamedGroup(3, 3, 1, DefaultTiming(), DefaultLimits())
	g.startFormed()
	g.passAll(wire.Second)
	return g
}

func TestDegradedMembers(t *testing.T) {
	for name, play := range degradedScenarios {
		if wrong := play(threeNamed()); wrong != "" {
			t.Errorf("%s: %s", name, wrong)
		}
	}
}
