package paxos

import (
	"testing"

	"github.com/anodekv/anode/internal/wire"
)

// passAll advances the time. All messages arrive at once.
func (g *group) passAll(d Duration) {
	var queue []packet
	g.carry = func(p packet) {
		if g.lose == nil || !g.lose(p) {
			queue = append(queue, p)
		}
	}
	for end := g.now.Add(d); g.now < end; {
		g.now = g.now.Add(5 * wire.Millisecond)
		for _, h := range g.hosts {
			g.tick(h)
		}
		for ; len(queue) > 0; queue = queue[1:] {
			g.deliver(queue[0])
		}
	}
}

// Replica 0 has the newest copy and is unreachable. A new disk replaces it, and the group continues
// from the older copy of replica 1. When replica 0 is back with its state, it learns that the epoch
// has ended. Its copy is not used any more, and it recovers from the others.
func TestANewerCopyComesTooLate(t *testing.T) {
	g := quietGroup(t, 5, DefaultLimits())
	g.auditor.wipes++
	write := func(command string, to func(p packet) bool) {
		t.Helper()
		g.carry = func(p packet) {
			if to(p) {
				g.deliver(p)
			}
		}
		if err := g.propose(g.hosts[0], command); err != nil {
			t.Fatal(err)
		}
		g.carryOut(g.hosts[0])
	}
	write("a", func(packet) bool { return true })
	g.passAll(30 * wire.Millisecond)
	write("b", func(p packet) bool { return p.from != 1 && p.to != 1 })
	if g.hosts[0].applied != 2 || g.hosts[1].applied != 1 {
		t.Fatalf("applied %d and %d", g.hosts[0].applied, g.hosts[1].applied)
	}

	away := *g.hosts[0]
	g.wipe(g.hosts[0])
	g.start(g.hosts[0])
	for _, h := range g.hosts[2:] {
		g.crash(h)
		g.start(h)
	}
	g.passAll(wire.Second)
	g.auditor.copied = 0
	if err := g.acceptLoss(g.hosts[3]); err != nil {
		t.Fatal(err)
	}
	g.passAll(100 * wire.Millisecond)
	if !g.inView() || g.hosts[0].core.State().Epoch != generation(1) || g.auditor.begun != 1 {
		t.Fatalf("%s", g.hosts[0].summary())
	}

	if g.auditor.err != nil {
		t.Fatal(g.auditor.err)
	}

	h, replaced := g.hosts[0], g.hosts[0].disk
	*h = away
	g.auditor.started(h)
	for end := g.now.Add(wire.Second); h.core.State().Epoch == 0 && g.now < end; {
		g.passAll(5 * wire.Millisecond)
	}
	g.auditor.err = nil // it did not know the decision
	g.passAll(wire.Second)
	if s := h.core.State(); !g.inView() || s.Epoch != generation(1) || h.digest != g.hosts[1].digest || h.disk.Incarnation <= replaced.Incarnation {
		t.Fatalf("%s, incarnation %d after %d", h.summary(), h.disk.Incarnation, replaced.Incarnation)
	}
	if g.auditor.err != nil {
		t.Fatal(g.auditor.err)
	}
}
