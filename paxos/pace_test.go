package paxos

import (
	"strings"
	"testing"

	"github.com/anodekv/anode/internal/wire"
)

// accepts counts the Accepts that a group sends, and their bytes, by receiver.
type accepts struct {
	frames [3]int
	bytes  [3]int
}

func (a *accepts) watch(g *group) {
	g.carry = func(p packet) {
		if p.frame.Kind == wire.KindAccept {
			a.frames[p.to]++
			a.bytes[p.to] += len(p.frame.Body)
		}
	}
}

// An entry of 8 MiB needs more than a hundred milliseconds on a slow network. It is not sent again
// before, whoever asks, but it is sent again if it was lost.
func TestLargeEntriesAreGivenTimeToArrive(t *testing.T) {
	g := quietGroup(t, 3, DefaultLimits())
	leader := g.hosts[0]
	var seen accepts
	seen.watch(g)
	if err := g.propose(leader, strings.Repeat("x", 8<<20)); err != nil {
		t.Fatal(err)
	}
	g.carryOut(leader)
	last := leader.core.log.last()
	const due = 8 << 20 / paceBytes // ms
	for ms := range due - 1 {
		g.now = g.now.Add(wire.Millisecond)
		g.tick(leader)
		if ms%10 == 0 {
			gap := frame(wire.KindGap, leader.core.lastNormal, last-1, last-1, nil)
			gap.Sender, gap.Incarnation = 1, g.hosts[1].core.incarnation
			g.step(leader, gap, false)
		}
	}
	if seen.frames != [3]int{0, 1, 1} {
		t.Fatalf("sent %v times", seen.frames)
	}
	for range 20 {
		g.now = g.now.Add(wire.Millisecond)
		g.tick(leader)
	}
	if seen.frames != [3]int{0, 2, 2} {
		t.Errorf("sent %v times after it was lost", seen.frames)
	}
	if leader.core.ignored[IgnoredArriving] == 0 {
		t.Error("what was asked for in vain is not counted")
	}
}

// A burst ends with the entry that fills it, and the bytes in flight are bounded.
func TestBurstsAndTheWindowAreBoundedInBytes(t *testing.T) {
	g := quietGroup(t, 3, DefaultLimits())
	leader := g.hosts[0]
	var seen accepts
	seen.watch(g)
	const each = 3 << 20
	for range 12 {
		if err := g.propose(leader, strings.Repeat("x", each)); err != nil {
			t.Fatal(err)
		}
	}
	g.carryOut(leader)
	if want := (windowBytes + each - 1) / each; seen.frames[1] != want {
		t.Errorf("%d entries of %d bytes in flight, want %d", seen.frames[1], each, want)
	}
	seen = accepts{}
	core := leader.core
	core.resend(1, core.log.chosen, core.followers.fillGap(core.now, 1, core.log.chosen, &core.log))
	g.carryOut(leader)
	if seen.frames[1] != 1 {
		t.Errorf("a burst of %d large entries", seen.frames[1])
	}
}

// In a log transfer, each burst is sent once, and the next one as soon as it is requested.
func TestCopiesAreNotSentTwiceAtATime(t *testing.T) {
	g := quietGroup(t, 3, DefaultLimits())
	core := g.hosts[0].core
	for range 4 {
		core.log.append(make([]byte, 1<<20))
	}
	sent := func() (entries []Entries) {
		for _, e := range core.Ready().Send {
			var b Entries
			if e.Frame.Kind == wire.KindEntries && entriesBody.Decode(e.Frame.Body, &b) == nil {
				entries = append(entries, b)
			}
		}
		return entries
	}
	from := core.log.last() - 4
	core.sendEntries(1, Extend, from)
	core.sendEntries(1, Extend, from)
	if e := sent(); len(e) != 1 || len(e[0].Bodies) != 1 || e[0].Left != 0 {
		t.Fatalf("%d frames", len(e))
	}
	core.sendEntries(1, Extend, from+1)
	if e := sent(); len(e) != 1 {
		t.Errorf("the next one: %d frames", len(e))
	}
	core.now = core.now.Add(wire.Second)
	core.sendEntries(1, Extend, from+1)
	if e := sent(); len(e) != 1 {
		t.Errorf("lost, and asked for again: %d frames", len(e))
	}
}

// A follower is always one entry behind, on a fast network. A heartbeat that overtakes the entry
// causes no copy. But the entry is retransmitted in time if it is lost.
func TestTheWaitForLargeEntriesDoesNotAddUp(t *testing.T) {
	g := quietGroup(t, 3, DefaultLimits())
	core := g.hosts[0].core
	p := &core.followers.all[1]
	for range 100 {
		core.appendEntry(make([]byte, 30_000))
		core.acked(1, core.log.last()-1)
	}
	if !p.arriving(core.now) || p.arriving(core.now.Add(wire.Millisecond)) {
		t.Errorf("one entry has %v to arrive", p.arriveBy.Sub(core.now))
	}
	for range 200 {
		core.appendEntry(make([]byte, 30_000))
	}
	if p.arriving(core.now.Add(travelTime(2 * expectedBytes))) {
		t.Errorf("later entries delay the copy of a lost one by %v", p.arriveBy.Sub(core.now))
	}
	core.followers.fillGap(core.now, 1, p.acked, &core.log)
	core.acked(1, p.resent)
	if core.appendEntry(make([]byte, 30_000)); p.arriving(core.now) {
		t.Error("a burst has arrived, and the next one has to wait")
	}
}

// A leader has begun a snapshot for a follower whose entries were only late.
func TestAFollowerThatHasCaughtUpBeginsNoFurtherSnapshot(t *testing.T) {
	c, follow := follower(t)
	chunk := func(op Op, offset uint64) {
		body := appendSnapshotChunk(nil, &SnapshotChunk{Purpose: Extend, Offset: offset, Data: []byte{1}, Left: 1})
		f := frame(wire.KindSnapshot, c.promised, op, op, body)
		f.Incarnation = 1
		c.Step(c.now, Message{Frame: f})
	}
	last := c.log.last()
	if chunk(last+1, 0); !c.xfer.active() {
		t.Fatal("the first one is not begun")
	}
	follow([]byte("late"))
	chunk(last+5, 0)
	if chunk(last+5, 1); c.xfer.active() || c.xfer.snapshot.op != 0 {
		t.Errorf("it receives the snapshot at op %d", c.xfer.snapshot.op)
	}
}

// Commands that travel by TCP share entries. An entry that fits a datagram never grows beyond one,
// because it would leave the kernel path.
func TestLargeCommandsShareEntries(t *testing.T) {
	for name, c := range map[string]struct {
		sizes       []int
		limit, want int
	}{
		"large ones":                 {[]int{30000, 30000, 30000, 30000, 30000}, 0, 4},
		"a small one first":          {[]int{100, 30000}, 0, 1},
		"a small one second":         {[]int{30000, 100}, 0, 2},
		"small enough for UDP":       {[]int{10000, 10000}, 0, 1},
		"larger than a batch":        {[]int{1 << 20, 100}, 0, 1},
		"with a limit of the number": {[]int{30000, 30000}, 1, 1},
	} {
		limits := DefaultLimits()
		limits.BatchCommands = c.limit
		var commands [][]byte
		for _, size := range c.sizes {
			commands = append(commands, make([]byte, size))
		}
		if n, _ := quietGroup(t, 3, limits).hosts[0].core.cut(commands); n != c.want {
			t.Errorf("%s: %d commands in the entry, want %d", name, n, c.want)
		}
	}
}
