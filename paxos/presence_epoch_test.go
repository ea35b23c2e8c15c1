package paxos

import (
	"testing"

	"github.com/anodekv/anode/internal/wire"
)

// A replica that carries its copy into a new generation still knows since when it has no leader.
// A time of 0 would be shown as the moment at which the machine was started.
func TestPresenceKeepsItsTimesInANewGeneration(t *testing.T) {
	g := quietGroup(t, 3, DefaultLimits())
	g.auditor.wipes++
	g.passAll(wire.Second)
	if err := g.propose(g.hosts[0], "a"); err != nil {
		t.Fatal(err)
	}
	g.passAll(wire.Second)
	led := g.now.Add(-wire.Second)
	for _, h := range g.hosts[1:] {
		g.crash(h)
		g.start(h)
	}
	g.passAll(2 * wire.Second)
	if err := g.acceptLoss(g.hosts[0]); err != nil {
		t.Fatal(err)
	}
	for range 20 {
		for r, h := range g.hosts {
			p := h.core.Presence()
			if p.LedAt < led || p.Since < led && h.core.State().Epoch == generation(1) {
				t.Fatalf("replica %d had a leader at %d, and reports %+v", r, led, p)
			}
		}
		g.passAll(5 * wire.Millisecond)
	}
	if g.hosts[0].core.State().Epoch != generation(1) {
		t.Fatal(g.hosts[0].summary())
	}
}
