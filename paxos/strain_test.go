package paxos

import (
	"fmt"
	"testing"

	"github.com/anodekv/anode/internal/wire"
)

// freeze stops all replicas for a time, and tells them so.
func (g *group) freeze(ms Duration) {
	g.now = g.now.Add(ms * wire.Millisecond)
	for _, h := range g.hosts {
		if h.core != nil {
			h.core.Late(h.clock(g.now), ms*wire.Millisecond)
		}
	}
}

// lull loses the messages of replica 0 for a time, and then none for 50 ms.
func (g *group) lull(ms Duration) {
	g.lose = func(p packet) bool { return p.frame.Sender == 0 }
	g.passAll(ms * wire.Millisecond)
	g.lose = nil
	g.passAll(50 * wire.Millisecond)
}

// announce tells replica 0 of large work.
func (g *group) announce(ms Duration) {
	h := g.hosts[0]
	h.core.Expect(h.clock(g.now), ms*wire.Millisecond)
	g.passAll(50 * wire.Millisecond)
}

// kept complains if replica 0 does not serve any more.
func (g *group) kept() string {
	g.passAll(wire.Second / 2)
	if h := g.hosts[0]; g.serving() != h || h.core.promised != 0 {
		return "the leader was replaced"
	}
	return ""
}

// replaced crashes replica 0, calls each every 5 ms, and complains if no other replica serves in
// time.
func (g *group) replaced(ms Duration, each func()) string {
	g.crash(g.hosts[0])
	for end := g.now.Add(ms * wire.Millisecond); g.now < end; g.passAll(5 * wire.Millisecond) {
		each()
	}
	if g.serving() == nil {
		return fmt.Sprintf("no leader after %d ms", ms)
	}
	return ""
}

// strainScenarios have the names of the mutants that they find.
var strainScenarios = map[string]func(*group) string{
	"own-stall-blamed": func(g *group) string {
		g.freeze(400)
		return g.kept()
	},
	"stalls-excuse-for-ever": func(g *group) string { return g.replaced(1100, func() { g.freeze(30) }) },
	"timeout-stays-short": func(g *group) string {
		for _, ms := range []Duration{65, 65, 65, 120, 250, 600, 600} {
			g.hosts[0].core.Fitness().Busy(g.now.Add(ms * wire.Millisecond))
			g.lull(ms)
		}
		return g.kept()
	},
	"patience-unannounced": func(g *group) string {
		g.announce(2000)
		g.lull(1500)
		return g.kept()
	},
	"patience-ends-with-the-work": func(g *group) string {
		g.announce(2000)
		g.announce(0)
		g.lull(1500)
		return g.kept()
	},
	"patience-ends-in-silence": func(g *group) string {
		g.announce(2000)
		g.passAll(1500 * wire.Millisecond)
		g.lose = func(p packet) bool { return p.frame.Sender != 0 }
		g.passAll(wire.Second)
		g.announce(0)
		g.lose = nil
		return g.kept()
	},
	"patience-stays": func(g *group) string {
		g.announce(2000)
		g.passAll(2 * wire.Second)
		g.announce(0)
		return g.replaced(160, func() {})
	},
	"one-silence-counts": func(g *group) string {
		g.freeze(400)
		g.passAll(200 * wire.Millisecond)
		return g.replaced(160, func() {})
	},
	"timeout-stays-long": func(g *group) string {
		for range 3 {
			g.freeze(800)
			g.passAll(50 * wire.Millisecond)
		}
		g.passAll(18 * wire.Second)
		return g.replaced(160, func() {})
	},
}

func TestABusyGroupKeepsItsLeaderAndReplacesADeadOne(t *testing.T) {
	for name, play := range strainScenarios {
		if wrong := play(quietGroup(t, 3, DefaultLimits())); wrong != "" {
			t.Errorf("%s: %s", name, wrong)
		}
	}
}
