package paxos

import (
	"math/rand"
	"slices"
	"testing"
)

// One member of a new group is Served, and loses its disk before the others have heard of that.
func TestFormsAfterTheOnlyServedDiskIsLost(t *testing.T) {
	for seed := range int64(50) {
		n, rng := 3+2*int(seed%2), rand.New(rand.NewSource(seed))
		g := newNamedGroup(n, n, seed, DefaultTiming(), DefaultLimits())
		var queue []packet
		g.carry = func(p packet) { queue = append(queue, p) }
		await := func(what string, holds func(*host) bool) *host {
			for range 10000 {
				if i := slices.IndexFunc(g.hosts, holds); i >= 0 {
					return g.hosts[i]
				}
				if len(queue) > 0 {
					i := rng.Intn(len(queue))
					p := queue[i]
					queue = slices.Delete(queue, i, i+1)
					g.deliver(p)
					continue
				}
				g.now = g.now.Add(DefaultTiming().Heartbeat)
				for _, h := range g.hosts {
					h.core.Tick(h.clock(g.now))
					g.carryOut(h)
				}
			}
			t.Fatalf("seed %d: no replica %s", seed, what)
			return nil
		}
		g.startAll()
		first := await("is Served", func(h *host) bool { return h.disk.Formation.Stage == Served })
		for _, h := range g.hosts {
			g.inform(h, &first.entries)
		}
		g.wipe(first)
		queue = nil
		g.start(first)
		if leader := await("serves", func(h *host) bool { return h.core.serving() }); !leader.entries.served {
			t.Errorf("seed %d: the leader serves, and has not published that", seed)
		}
		if g.auditor.err != nil {
			t.Fatal(g.auditor.err)
		}
	}
}
