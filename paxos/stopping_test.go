package paxos

import (
	"testing"

	"github.com/anodekv/anode/internal/wire"
)

// All replicas of a group are to stop at the same time, as by one command for all hosts. Each one
// is started again after it has stopped. They take turns, and the group keeps its data.
func TestReplicasThatAreToStopTakeTurns(t *testing.T) {
	for _, n := range []int{3, 5} {
		g := quietGroup(t, n, DefaultLimits())
		var queue []packet
		g.carry = func(p packet) { queue = append(queue, p) }
		pass := func(d Duration) {
			for end := g.now.Add(d); g.now < end; {
				g.now = g.now.Add(2 * wire.Millisecond)
				for _, h := range g.hosts {
					if h.core != nil {
						g.tick(h)
					}
				}
				for ; len(queue) > 0; queue = queue[1:] {
					g.deliver(queue[0])
				}
			}
		}
		waiting := map[*host]bool{}
		for _, h := range g.hosts {
			waiting[h] = true
		}
		rounds := 0
		for ; len(waiting) > 0 && rounds < 1000; rounds++ {
			var stopped []*host
			for i, h := range g.hosts {
				if waiting[h] && h.core.Stop(h.clock(g.now), uint32(1+(i+1)%n), true) == nil {
					stopped = append(stopped, h)
				}
			}
			if len(stopped) > 0 && rounds == 0 {
				t.Fatalf("%d replicas stop without having asked anybody", len(stopped))
			}
			for _, h := range stopped {
				delete(waiting, h)
				g.crash(h)
			}
			away := 0
			for _, h := range g.hosts {
				if h.core == nil || h.core.State().Status == Recovering {
					away++
				}
			}
			if away > n/2 {
				t.Fatalf("%d of %d replicas are without memory", away, n)
			}
			pass(20 * wire.Millisecond)
			for _, h := range stopped {
				g.start(h)
			}
		}
		if len(waiting) > 0 {
			t.Errorf("%d of %d replicas wait for ever", len(waiting), n)
		}
		pass(wire.Second)
		if g.serving() == nil {
			t.Errorf("a group of %d does not serve when all of it was restarted", n)
		}
	}
}

// A replica does not wait if it is alone, or if it has no state to lose.
func TestStoppingWaitsForWhatCanBeSaved(t *testing.T) {
	if missing := quietGroup(t, 1, DefaultLimits()).hosts[0].core.Stop(0, 1, true); missing != nil {
		t.Errorf("a group of one waits for %v", missing)
	}
	g := newGroup(3, 1, DefaultTiming(), DefaultLimits())
	g.carry = func(packet) {}
	g.start(g.hosts[0])
	if missing := g.hosts[0].core.Stop(0, 1, true); missing != nil {
		t.Errorf("a group that was never formed waits for %v", missing)
	}
}
