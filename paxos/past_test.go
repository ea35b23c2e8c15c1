package paxos

import (
	"errors"
	"fmt"
	"math/rand"
	"testing"

	"github.com/anodekv/anode/internal/wire"
)

// passKnowing lets time pass while the owners of some replicas know the past of the group.
func (g *group) passKnowing(d Duration, p Past, knowing ...*host) {
	for end := g.now.Add(d); g.now < end; {
		for _, h := range knowing {
			if h.core != nil {
				h.core.SetPast(p)
			}
		}
		g.passAll(5 * wire.Millisecond)
	}
}

// replaceAllDisks returns a group whose replicas have all started on new disks.
func replaceAllDisks(t *testing.T, n int) *group {
	g := quietGroup(t, n, DefaultLimits())
	for _, h := range g.hosts {
		g.wipe(h)
	}
	g.carry = func(packet) {}
	g.startAll()
	return g
}

// allDisksReplaced replaces all disks of a group. Only one replica is told that it has served, and
// of an earlier generation than its last one.
func allDisksReplaced(t *testing.T, n int) string {
	const known, last = 100, 103
	g, past := replaceAllDisks(t, n), Past{Served: true, Epoch: generation(known)}
	told := g.hosts[1]
	g.passKnowing(2*wire.Second, past, told)
	if s := told.core.State(); g.serving() != nil || !s.Lost || !s.Role.Lost {
		return "the group does not wait for a decision: " + told.summary()
	}
	g.auditor.decided = wire.LastGeneration.Epoch()
	if err := g.acceptLoss(told); err != nil {
		return err.Error()
	}
	g.passKnowing(wire.Second, past, told)
	if g.serving() == nil {
		return "the group does not serve after the decision"
	}
	if f := g.serving().disk.Formation; f.Epoch <= generation(last) || f.LossEpoch != f.Epoch {
		return "the group serves, " + formationName(&f)
	}
	return ""
}

func TestAGroupThatHasServedDoesNotFormAgain(t *testing.T) {
	for _, n := range []int{3, 5} {
		if wrong := allDisksReplaced(t, n); wrong != "" {
			t.Errorf("%d replicas: %s", n, wrong)
		}
	}
}

// onlyDiskReplaced starts a group of one on a new disk.
func onlyDiskReplaced() string {
	cfg := Config{Cluster: 1, Group: 1, Replicas: 1, Timing: DefaultTiming(), Limits: DefaultLimits(),
		Past: Past{Served: true}, Rand: rand.New(rand.NewSource(1))}
	c, err := New(cfg, Promise{Cluster: 1, Group: 1, Incarnation: 1}, 0)
	if err != nil {
		return err.Error()
	}
	now := Time(0)
	for ; now < Time(wire.Second); now = now.Add(cfg.Timing.Heartbeat) {
		c.Tick(now)
	}
	if s := c.State(); !s.Lost || s.Status != Forming {
		return fmt.Sprintf("the group does not wait for a decision: %+v", s)
	}
	if err := c.AcceptLoss(now); err != nil {
		return err.Error()
	}
	if c, err = New(cfg, *c.Ready().Persist, now); err != nil || c.State().Status != Normal {
		return fmt.Sprintf("the group does not serve after the decision: %v", err)
	}
	return ""
}

func TestAGroupOfOneDoesNotFormAgain(t *testing.T) {
	if wrong := onlyDiskReplaced(); wrong != "" {
		t.Error(wrong)
	}
}

// The disks were only not mounted. The group is lost without them, and no decision is possible
// while one may still come back.
func TestALostGroupJoinsADiskThatComesBack(t *testing.T) {
	g, past := quietGroup(t, 3, DefaultLimits()), Past{Served: true}
	kept := g.hosts[0].disk
	for _, h := range g.hosts {
		g.wipe(h)
	}
	g.carry = func(packet) {}
	g.start(g.hosts[1])
	g.start(g.hosts[2])
	g.passKnowing(2*wire.Second, past, g.hosts...)
	if err := g.acceptLoss(g.hosts[1]); !g.hosts[1].core.State().Lost || !errors.Is(err, ErrNotLost) {
		t.Fatalf("%v: %s", err, g.hosts[1].summary())
	}
	g.hosts[0].disk = kept
	g.start(g.hosts[0])
	g.passKnowing(wire.Second, past, g.hosts...)
	if c := g.hosts[1].core; c.status != Recovering || !c.formation.sameGroup(&kept.Formation) {
		t.Error(g.hosts[1].summary())
	}
}

// An owner that cannot tell at first says that the group may have served.
func TestAGroupFormsWhenItTurnsOutToBeNew(t *testing.T) {
	g := newGroup(3, 1, DefaultTiming(), DefaultLimits())
	g.carry = func(packet) {}
	g.startAll()
	g.passKnowing(wire.Second, Past{Served: true}, g.hosts...)
	g.passKnowing(wire.Second, Past{}, g.hosts...)
	if h := g.serving(); h == nil || h.core.State().Epoch != 0 || g.auditor.err != nil {
		t.Errorf("%s: %v", g.hosts[0].summary(), g.auditor.err)
	}
}

// The replica that is left was down during later generations.
func TestADecisionSkipsTheGenerationsThatOthersKnow(t *testing.T) {
	g, past := quietGroup(t, 3, DefaultLimits()), Past{Served: true, Epoch: generation(2)}
	for _, h := range g.hosts[1:] {
		g.wipe(h)
		g.start(h)
	}
	g.passKnowing(2*wire.Second, past, g.hosts...)
	g.auditor.decided = generation(3)
	if err := g.acceptLoss(g.hosts[1]); err != nil {
		t.Fatal(err)
	}
	g.passKnowing(2*wire.Second, past, g.hosts...)
	if h := g.serving(); h == nil || h.core.State().Epoch != generation(3) {
		t.Error(g.hosts[0].summary())
	}
}
