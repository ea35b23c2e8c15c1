package paxos

import (
	"fmt"
	"testing"

	"github.com/anodekv/anode/internal/wire"
)

// A process ends when its journal has a new view, and its promise file does not. The next one
// starts in that view, and saves the promise before it sends anything.
func TestAViewThatOnlyTheJournalHas(t *testing.T) {
	for _, complete := range []bool{true, false} {
		t.Run(fmt.Sprintf("complete %v", complete), func(t *testing.T) {
			g := quietGroup(t, 3, DefaultLimits())
			g.durability = journaled
			h := g.hosts[2]
			promised := h.disk.View
			g.crash(h)
			h.saved = &SavedState{Complete: complete, View: promised + 1}
			g.start(h)
			if s := h.core.State(); h.disk.View <= promised || s.LastNormal != promised+1 {
				t.Errorf("it starts in view %d, and has promised view %d: %s", s.LastNormal, h.disk.View, h.summary())
			}
			if g.auditor.err != nil {
				t.Error(g.auditor.err)
			}
		})
	}
}

// The disks with the journals fail. An operator accepts the loss, and the group begins again
// without data. Later the old disks are back, and all replicas restart. They must not go on from
// what was given up, but report that the newer data is lost.
func TestTheJournalOfAFormerGenerationIsVoid(t *testing.T) {
	if wrong := restoreFormerGeneration(t); wrong != "" {
		t.Error(wrong)
	}
}

func restoreFormerGeneration(t *testing.T) string {
	g := quietGroup(t, 3, DefaultLimits())
	g.durability = journaled
	write := func(command string) {
		t.Helper()
		if err := g.propose(g.serving(), command); err != nil {
			t.Fatal(err)
		}
		g.passAll(30 * wire.Millisecond)
	}
	write("given up")
	former := make([]*SavedState, g.n)
	states := make([]toy, g.n)
	for i, h := range g.hosts {
		former[i], states[i] = copyDisk(h)
		g.crash(h)
	}
	g.startAll()
	g.passAll(2 * wire.Second)
	if err := g.acceptLoss(g.hosts[0]); err != nil {
		t.Fatal(err)
	}
	g.passAll(wire.Second)
	write("new")

	for i, h := range g.hosts {
		g.crash(h)
		h.saved, h.savedState = former[i], states[i]
	}
	g.startAll()
	g.passAll(2 * wire.Second)
	for _, h := range g.hosts {
		if s := h.core.State(); s.Status != Recovering || !s.Lost {
			return "it does not report the loss: " + h.summary()
		}
	}
	if g.auditor.err != nil {
		t.Error(g.auditor.err)
	}
	return ""
}
