package paxos

import (
	"fmt"
	"testing"

	"github.com/anodekv/anode/internal/wire"
)

const hour = 3600 * wire.Second

// run advances the time in small steps, on a network without losses.
func (g *group) run(d Duration) {
	var queue []packet
	g.carry = func(p packet) { queue = append(queue, p) }
	for end := g.now.Add(d); g.now < end; g.now = g.now.Add(5 * wire.Millisecond) {
		for _, h := range g.hosts {
			g.tick(h)
		}
		for ; len(queue) > 0; queue = queue[1:] {
			g.deliver(queue[0])
		}
	}
}

// stamp proposes a command, and returns how far the time of its entry is ahead of the true time.
func (g *group) stamp(t testing.TB) Duration {
	t.Helper()
	leader := g.serving()
	if leader == nil {
		t.Fatal("nobody serves")
	}
	if err := g.propose(leader, fmt.Sprint("at ", g.now)); err != nil {
		t.Fatal(err)
	}
	g.carryOut(leader)
	var b Batch
	if err := DecodeBatch(leader.core.Body(leader.core.State().Last), &b); err != nil {
		t.Fatal(err)
	}
	return Duration(b.Proposed - int64(g.now))
}

// oneClockIsWrong advances the clock of each member, one after the other. It returns the error in
// the log's hybrid logical clock, or nothing.
func oneClockIsWrong(t *testing.T, n int) string {
	g := quietGroup(t, n, DefaultLimits())
	for _, h := range g.hosts {
		for _, wrong := range []Duration{hour, -hour, 0} {
			h.wrong = wrong
			for range 3 { // at once, and when all members know the clocks
				if off := g.stamp(t); off > 0 || off < -100*wire.Millisecond {
					return fmt.Sprintf("the clock of %d is off by %d s, and the log's by %d ms", h.id, wrong/wire.Second, off/wire.Millisecond)
				}
				g.run(100 * wire.Millisecond)
			}
		}
	}
	return ""
}

func TestOneWrongClockDoesNotMoveTheLogs(t *testing.T) {
	for _, n := range []int{3, 5} {
		if wrong := oneClockIsWrong(t, n); wrong != "" {
			t.Errorf("%d members: %s", n, wrong)
		}
	}
}

// The leader crashes while another clock is ahead or behind. The next leader remembers the clock of
// the last one.
func TestANewLeaderKnowsTheClocksOfAMajority(t *testing.T) {
	for i, by := range []Duration{hour, hour, -hour, -hour} {
		wrong := 1 + i%2
		g := quietGroup(t, 3, DefaultLimits())
		g.hosts[wrong].wrong = by
		g.run(100 * wire.Millisecond)
		g.crash(g.hosts[0])
		for g.serving() == nil {
			g.run(5 * wire.Millisecond)
		}
		if n := g.serving().core.clocks.count(); n < 2 {
			t.Fatalf("a leader serves and knows %d clocks", n)
		}
		if off := g.stamp(t); off > 0 || off < -100*wire.Millisecond {
			t.Errorf("with the clock of %d wrong the log's is off by %d ms", wrong, off/wire.Millisecond)
		}
	}
}

// delaysMoveTheClock lets all messages take 40 ms, and replaces the leader. The clocks agree. It
// returns the first error in the time of a leader that serves, or nothing.
func delaysMoveTheClock(t *testing.T, n int) string {
	const step, steps = 5 * wire.Millisecond, 8
	g := quietGroup(t, n, DefaultLimits())
	var underWay [steps][]packet
	served := map[ReplicaID]bool{}
	for i := range 400 {
		if i == 50 {
			g.crash(g.hosts[0])
		}
		g.now = g.now.Add(step)
		arriving := underWay[i%steps]
		underWay[i%steps] = nil
		g.carry = func(p packet) { underWay[i%steps] = append(underWay[i%steps], p) }
		for _, p := range arriving {
			g.deliver(p)
			if h := g.serving(); h != nil {
				served[h.id] = true
				if off := Duration(h.core.Wall(g.now) - int64(g.now)); off != 0 {
					return fmt.Sprintf("the time of leader %d is off by %d ms", h.id, off/wire.Millisecond)
				}
			}
		}
		for _, h := range g.hosts {
			g.tick(h)
		}
	}
	if len(served) < 2 {
		return "no second leader has served"
	}
	return ""
}

func TestDelaysDoNotMoveTheLogsClock(t *testing.T) {
	for _, n := range []int{3, 5} {
		if wrong := delaysMoveTheClock(t, n); wrong != "" {
			t.Errorf("%d members: %s", n, wrong)
		}
	}
}

// mergesTooEarly has five members. A call began at 100. The new leader 1 and the voter 2 have its
// proposal. The former leader and the voter 3 were last heard before the call.
func mergesTooEarly() string {
	const now = 150
	var k clocks
	for r, wall := range []int64{90, 150, 110, 95} {
		k.learn(ReplicaID(r), wall, now)
	}
	if at := k.ofVoters([]*vote{nil, {}, {}, {}, nil}, now); at < 100 {
		return fmt.Sprint("the proposal gets the time ", at)
	}
	return ""
}

func TestAMergedProposalIsNotOlderThanItsCall(t *testing.T) {
	if wrong := mergesTooEarly(); wrong != "" {
		t.Error(wrong)
	}
}

// A group of one has only its own clock.
func TestAGroupOfOneHasOneClock(t *testing.T) {
	g := quietGroup(t, 1, DefaultLimits())
	g.hosts[0].wrong = hour
	if off := g.stamp(t); off != hour {
		t.Errorf("it is off by %d", off)
	}
}

// A time that is ahead would delete keys at once, so of two clocks the lower one counts.
func TestTheLowerOfTwoClocksCounts(t *testing.T) {
	var c Core
	c.clocks.learn(0, int64(hour), 0)
	c.clocks.learn(1, 5, 0)
	if wall := c.EarliestWall(0); wall != 5 {
		t.Errorf("the time is %d", wall)
	}
}
