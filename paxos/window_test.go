package paxos

import (
	"testing"

	"github.com/anodekv/anode/internal/wire"
)

// While disks lag, writes are chosen by f+1 others. Without them they wait. The leader and its
// followers stay, and what has waited is chosen when the disks have caught up.
func TestDisksThatLag(t *testing.T) {
	for name, c := range map[string]struct {
		lag    []int
		chosen bool
	}{
		"a follower": {[]int{1}, true}, "the leader": {[]int{0}, true},
		"two": {[]int{0, 2}, false}, "all": {[]int{0, 1, 2}, false},
	} {
		t.Run(name, func(t *testing.T) {
			g := quietGroup(t, 3, DefaultLimits())
			leader := g.hosts[0]
			for _, i := range c.lag {
				g.hosts[i].core.DiskLags(g.hosts[i].clock(g.now), true)
			}
			view, before := leader.role.View, leader.applied
			if err := g.propose(leader, "a"); err != nil {
				t.Fatal(err)
			}
			if err := g.read(leader, 1); err != nil {
				t.Fatal(err)
			}
			g.passAll(wire.Second)
			if got := leader.applied > before; got != c.chosen {
				t.Errorf("chosen: %v", got)
			}
			if g.auditor.confirmations != 1 || leader.core.Role().View != view || !leader.core.Role().Serving {
				t.Errorf("%d reads are confirmed, and the leader is in %+v", g.auditor.confirmations, leader.core.Role())
			}
			for _, h := range g.hosts {
				h.core.DiskLags(h.clock(g.now), false)
				g.carryOut(h)
			}
			g.passAll(50 * wire.Millisecond)
			if leader.applied != before+1 || !g.inView() {
				t.Errorf("the disks have caught up, and op %d is applied after op %d", leader.applied, before)
			}
			if g.auditor.err != nil {
				t.Error(g.auditor.err)
			}
		})
	}
}
