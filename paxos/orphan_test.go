package paxos

import (
	"fmt"
	"testing"

	"github.com/anodekv/anode/internal/wire"
)

// losePromises restarts some replicas with their journals, and without their promises.
func (g *group) losePromises(hosts ...*host) {
	var starts []func()
	for _, h := range hosts {
		starts = append(starts, g.stopWithDisk(h))
		h.disk = Promise{Cluster: 1, Group: 1, Replica: h.id}
	}
	for _, start := range starts {
		start()
	}
}

// groupWith returns a group with journals whose replicas have applied three commands.
func groupWith(t *testing.T, n int) *group {
	g := quietGroup(t, n, DefaultLimits())
	g.durability = journaled
	for _, command := range []string{"a", "b", "c"} {
		g.mustChoose(t, command)
	}
	return g
}

// orphanStories have the names of the mutants that they find.
var orphanStories = map[string]func(*testing.T) string{
	"orphan-ignored": func(t *testing.T) string { return acceptOrphans(t, 1) },
	"orphan-forms":   func(t *testing.T) string { return acceptOrphans(t, 3) },
	"orphan-replayed": func(t *testing.T) string {
		g := groupWith(t, 3)
		h := g.hosts[1]
		g.losePromises(h)
		g.passAll(wire.Second)
		g.mustChoose(t, "d")
		if g.auditor.err != nil {
			return g.auditor.err.Error()
		}
		if !g.inView() || h.applied != 4 || h.core.HoldsCopy() {
			return "it has not recovered: " + h.summary()
		}
		return ""
	},
}

// All replicas lose their promises. The group stays closed, and then goes on with all of its log.
func acceptOrphans(t *testing.T, n int) string {
	g := groupWith(t, n)
	g.losePromises(g.hosts...)
	g.passAll(3 * wire.Second)
	h := g.hosts[0]
	best, err := h.core.BestCopy()
	if err != nil || best.Op != 3 || g.serving() != nil {
		return fmt.Sprintf("the best copy is %+v, %v: %s", best, err, h.summary())
	}
	if err := h.core.AcceptLoss(g.now); err != nil {
		return err.Error()
	}
	g.carryOut(h)
	g.passAll(wire.Second)
	if leader := g.serving(); leader == nil || leader.core.formation.Source.Op != 3 {
		return "the group does not go on from the journal: " + h.summary()
	}
	return ""
}

func TestAJournalWithoutItsPromiseIsACopy(t *testing.T) {
	for name, story := range orphanStories {
		t.Run(name, func(t *testing.T) {
			if wrong := story(t); wrong != "" {
				t.Error(wrong)
			}
		})
	}
}
