package paxos

import (
	"bytes"
	"testing"

	"github.com/anodekv/anode/internal/wire"
)

// Replica 1 has acknowledged an op, and starts again with an older copy of its disk. Then the
// leader, the only other replica that has the op, is cut off. The two that are left must not elect
// a leader without the op.
func TestAnOldCopyOfADiskDoesNotVote(t *testing.T) {
	if wrong := restoreOldCopy(t); wrong != "" {
		t.Error(wrong)
	}
}

// copyDisk returns what a later start would find in the journal of a replica, if the disk were
// copied now.
func copyDisk(h *host) (*SavedState, toy) {
	s := &SavedState{Complete: true, View: h.core.lastNormal, Base: h.core.log.base, Applied: h.applied, Chosen: h.applied}
	for _, body := range h.core.log.bodies {
		s.Bodies = append(s.Bodies, bytes.Clone(body))
	}
	return s, h.toy
}

func restoreOldCopy(t *testing.T) string {
	g := quietGroup(t, 3, DefaultLimits())
	g.durability = journaled
	leader, h := g.hosts[0], g.hosts[1]
	write := func(command string) {
		t.Helper()
		if err := g.propose(leader, command); err != nil {
			t.Fatal(err)
		}
		g.passAll(30 * wire.Millisecond)
	}
	write("a")
	old, state := copyDisk(h)
	lost := map[wire.Kind]bool{wire.KindAccept: true, wire.KindEntries: true}
	g.lose = func(p packet) bool { return p.to == 2 && lost[p.frame.Kind] }
	write("b")
	if h.applied != 2 || g.hosts[2].applied != 1 {
		t.Fatalf("applied %d and %d", h.applied, g.hosts[2].applied)
	}

	g.crash(h)
	h.saved, h.savedState, h.forgets = old, state, true
	g.lose = func(p packet) bool { return p.from == 0 || p.to == 0 }
	g.start(h)
	g.auditor.err = nil // it does have less than it has acknowledged
	g.passAll(wire.Second)
	if g.auditor.err != nil {
		return g.auditor.err.Error()
	}
	if h.core.State().Status != Recovering {
		return "it takes part with its old copy: " + h.summary()
	}

	g.lose = nil
	g.passAll(wire.Second)
	if g.auditor.err != nil {
		return g.auditor.err.Error()
	}
	if !g.inView() || h.applied != 2 {
		return "it has not recovered: " + h.summary()
	}
	return ""
}

// Replicas 0 and 1 have chosen two ops. Replica 1 forgets them while nobody runs who could tell it,
// and goes on with replica 2. When replica 0 is back, it must neither join nor lose the ops.
func TestAReplicaAheadOfItsLeaderDiffers(t *testing.T) {
	if wrong := returnAhead(t); wrong != "" {
		t.Error(wrong)
	}
}

// stopWithDisk stops a replica. start lets it go on from all that it has had.
func (g *group) stopWithDisk(h *host) (start func()) {
	saved, state := copyDisk(h)
	g.crash(h)
	return func() {
		h.saved, h.savedState, h.lost = saved, state, false
		g.start(h)
	}
}

func returnAhead(t *testing.T) string {
	g := quietGroup(t, 3, DefaultLimits())
	g.durability = journaled
	ahead, forgetful := g.hosts[0], g.hosts[1]
	write := func(command string) {
		t.Helper()
		if err := g.propose(ahead, command); err != nil {
			t.Fatal(err)
		}
		g.passAll(30 * wire.Millisecond)
	}
	write("a")
	old, state := copyDisk(forgetful)
	startAbsent := g.stopWithDisk(g.hosts[2])
	write("b")
	write("c")
	startAhead := g.stopWithDisk(ahead)
	g.crash(forgetful)
	forgetful.saved, forgetful.savedState, forgetful.forgets = old, state, true
	g.start(forgetful)
	startAbsent()
	g.passAll(wire.Second)

	differs := false
	g.watch = func(h *host, _ *wire.Frame, step func()) {
		step()
		differs = differs || h == ahead && h.core.out.Differs
	}
	startAhead()
	g.passAll(200 * wire.Millisecond)
	g.auditor.err = nil // chosen ops are lost
	if !differs || ahead.core.status == Normal || ahead.core.log.last() != 3 {
		return "it does not stay out with its log: " + ahead.summary()
	}
	return ""
}
