package paxos

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/anodekv/anode/internal/wire"
)

// distant is a group whose messages take time.
type distant struct {
	*group
	t *testing.T
	// roundTrip is that between replica 0 and each other one, in milliseconds. Between these the
	// longer one counts.
	roundTrip [3]int
	underway  []timedPacket
	sent      map[wire.Kind]int
	// drop says which packets are lost, and slow by how many milliseconds a packet is late.
	drop     func(packet) bool
	slow     func(packet) int
	commands int
}

type timedPacket struct {
	packet
	due Time
}

// newDistant returns a group that has formed with these round trips, and is led by replica 0.
func newDistant(t *testing.T, first, second int, options ...func(*group)) *distant {
	d := &distant{group: newGroup(3, 1, DefaultTiming(), DefaultLimits()), t: t, roundTrip: [3]int{0, first, second}, sent: map[wire.Kind]int{}}
	for _, set := range options {
		set(d.group)
	}
	d.carry = d.post
	d.startAll()
	d.run(500, nil)
	if d.serving() != d.hosts[0] || !d.inView() {
		t.Fatal("the group has not formed under replica 0")
	}
	clear(d.sent)
	return d
}

func (d *distant) post(p packet) {
	if d.sent[p.frame.Kind]++; d.drop != nil && d.drop(p) {
		return
	}
	due := d.now.Add(Duration(max(d.roundTrip[min(p.from, 2)], d.roundTrip[min(p.to, 2)])) * wire.Millisecond / 2)
	if d.slow != nil {
		due = due.Add(Duration(d.slow(p)) * wire.Millisecond)
	}
	d.underway = append(d.underway, timedPacket{p, due})
}

// run passes some milliseconds, and calls each in every one of them.
func (d *distant) run(ms int, each func(ms int)) {
	for i := range ms {
		d.now = d.now.Add(wire.Millisecond)
		all := d.underway
		d.underway = slices.DeleteFunc(slices.Clone(all), func(p timedPacket) bool { return p.due <= d.now })
		for _, p := range all {
			if p.due <= d.now {
				d.deliver(p.packet)
			}
		}
		if each != nil {
			each(i)
		}
		for _, h := range d.hosts {
			d.tick(h)
		}
	}
}

// until returns the milliseconds until a condition holds.
func (d *distant) until(what string, each func(int), ok func() bool) (ms int) {
	d.t.Helper()
	for ; !ok(); ms++ {
		if ms == 5000 {
			d.t.Fatalf("never: %s", what)
		}
		d.run(1, each)
	}
	return ms
}

func (d *distant) put(bytes int) {
	d.commands++
	leader := cmp.Or(d.serving(), d.hosts[0])
	if err := d.propose(leader, fmt.Sprint(d.commands, strings.Repeat("x", bytes))); err != nil {
		d.t.Fatal(err)
	}
	d.carryOut(leader)
}

// every returns a load of one entry in so many milliseconds.
func (d *distant) every(interval int) func(int) {
	return func(ms int) {
		if ms%interval == 0 {
			d.put(0)
		}
	}
}

// resent waits until all replicas have the log, and returns how many Accepts were retransmissions
// since the last call.
func (d *distant) resent() int {
	d.until("all have the log", nil, d.inView)
	n := d.sent[wire.KindAccept] - 2*d.commands
	d.sent[wire.KindAccept] = 2 * d.commands
	return n
}

func atEachDistance(t *testing.T, story func(d *distant, roundTrip int)) {
	for _, ms := range []int{2, 10, 30} {
		t.Run(fmt.Sprint(ms, "ms"), func(t *testing.T) { story(newDistant(t, ms, ms), ms) })
	}
}

func TestDistantFollowersGetEachEntryOnce(t *testing.T) {
	atEachDistance(t, func(d *distant, _ int) {
		for _, interval := range []int{1, 20, 150} {
			if d.run(600, d.every(interval)); d.resent() != 0 {
				d.t.Errorf("with an entry in %d ms, some are sent again", interval)
			}
		}
	})
}

// A follower's kernel acknowledges sooner than its process answers heartbeats. With jitter on top,
// nothing is sent twice either.
func TestJitterCausesNoResends(t *testing.T) {
	d := newDistant(t, 10, 10)
	n := 0
	d.slow = func(p packet) int {
		if p.from == 0 || p.frame.Kind == wire.KindAsk || p.frame.Kind == wire.KindAnswer {
			return 0
		}
		n++
		return n * 7 % 23
	}
	d.run(300, nil)
	if d.run(1000, d.every(45)); d.resent() != 0 {
		t.Error("entries are sent again")
	}
}

func TestResendsFollowAChangeOfTheRoundTrip(t *testing.T) {
	d := newDistant(t, 2, 2)
	d.roundTrip = [3]int{0, 30, 30}
	d.run(80, d.every(20))
	d.resent() // nobody can know of the change before the first echo
	if d.run(600, d.every(20)); d.resent() != 0 {
		t.Error("entries are sent again after the round trip has grown")
	}
	d.roundTrip = [3]int{0, 2, 2}
	d.run(1500, nil)
	if ms := d.repairTime(wire.KindGap, nil); ms > 15 {
		t.Errorf("after the round trip has shrunk, a repair takes %d ms", ms)
	}
}

// repairTime loses an entry on its way to replica 2, and all messages of a kind. It returns the
// milliseconds until the replica has the entry.
func (d *distant) repairTime(alsoLost wire.Kind, load func(int)) int {
	d.drop = func(p packet) bool { return p.to == 2 }
	d.put(0)
	op := d.hosts[0].core.log.last()
	d.drop = func(p packet) bool { return p.frame.Kind == alsoLost }
	defer func() { d.drop = nil }()
	return d.until("the entry is repaired", load, func() bool { return d.hosts[2].core.log.last() >= op })
}

func TestALostEntryIsRepairedSoonAndOnce(t *testing.T) {
	atEachDistance(t, func(d *distant, roundTrip int) {
		if ms, n := d.repairTime(wire.KindGap, nil), d.resent(); ms > roundTrip*3/2+12 || n != 1 {
			d.t.Errorf("the timer repairs it after %d ms, with %d copies", ms, n)
		}
		if ms, n := d.repairTime(0, nil), d.resent(); ms > roundTrip*3/2+12 || n != 1 {
			d.t.Errorf("an idle follower has it after %d ms, with %d copies", ms, n)
		}
		// Each further entry makes the follower report its gap. One burst answers all reports.
		if ms, n := d.repairTime(0, d.every(1)), d.resent(); ms > roundTrip*3/2+2 || n > d.limits.Burst {
			d.t.Errorf("a busy follower has it after %d ms, with %d copies", ms, n)
		}
	})
}

func TestALostRepairIsRepeated(t *testing.T) {
	atEachDistance(t, func(d *distant, roundTrip int) {
		op, copies := d.hosts[0].core.log.last()+1, 0
		d.drop = func(p packet) bool {
			if p.to != 2 || p.frame.Kind != wire.KindAccept || p.frame.Op != op {
				return false
			}
			copies++
			return copies <= 2
		}
		if ms := d.until("it is repaired", d.every(1), func() bool { return d.hosts[2].core.log.last() >= op }); ms > 3*roundTrip+6 {
			d.t.Errorf("it takes %d ms", ms)
		}
	})
}

// TCP needs a round trip for each doubling of its window, and heartbeats overtake the entry.
func TestLargeEntriesGetTimeForSlowStart(t *testing.T) {
	atEachDistance(t, func(d *distant, roundTrip int) {
		d.slow = func(p packet) int { return len(p.frame.Body) / (400 << 10) * 4 * roundTrip }
		if d.put(400 << 10); d.resent() != 0 {
			d.t.Error("it is sent again")
		}
	})
}

// readTime returns the milliseconds until a read is confirmed.
func (d *distant) readTime() int {
	leader := d.hosts[0]
	confirmed := func() uint64 { return leader.core.reads.counts.ByRound + leader.core.reads.counts.ByLease }
	before := confirmed()
	if err := d.read(leader, before+1); err != nil {
		d.t.Fatal(err)
	}
	d.carryOut(leader)
	return d.until("the read is confirmed", nil, func() bool { return confirmed() > before })
}

func TestADistantFollowerIsProbedOnce(t *testing.T) {
	atEachDistance(t, func(d *distant, roundTrip int) {
		for range 10 {
			d.readTime()
		}
		if n := d.sent[wire.KindReadIndexProbe]; n != 10 {
			d.t.Errorf("%d probes for 10 reads", n)
		}
		d.drop = func(p packet) bool { return p.to == 1 }
		if ms := d.readTime(); ms > 2*roundTrip+6 {
			d.t.Errorf("without the follower that is asked first, a read takes %d ms", ms)
		}
	})
}

func TestReadsAskTheNearestFollower(t *testing.T) {
	d := newDistant(t, 30, 2)
	if got := d.hosts[0].core.RoundTrip(); got != 2*wire.Millisecond {
		t.Errorf("the round trip of the quorum is %d ns", got)
	}
	for range 5 {
		if ms := d.readTime(); ms > 2 {
			t.Errorf("a read takes %d ms", ms)
		}
		d.run(40, nil)
	}
	d.crash(d.hosts[2])
	d.readTime()
	d.run(150, nil)
	clear(d.sent)
	if ms := d.readTime(); ms > 30 || d.sent[wire.KindReadIndexProbe] != 1 {
		t.Errorf("without it, a read takes %d ms and %d probes", ms, d.sent[wire.KindReadIndexProbe])
	}
}

func TestLeasesAndLeadersLastAtADistance(t *testing.T) {
	d := newDistant(t, 30, 30, func(g *group) { g.timing.Lease = 80 * wire.Millisecond })
	d.run(1000, func(int) {
		if ms := d.readTime(); ms != 0 {
			t.Fatal("the lease has ended")
		}
		if d.hosts[1].core.detector.asking || d.hosts[2].core.detector.asking {
			t.Fatal("a follower misses its leader")
		}
	})
}

func TestOneViewChangeReplacesADistantLeader(t *testing.T) {
	atEachDistance(t, func(d *distant, roundTrip int) {
		d.drop = func(p packet) bool { return p.to == 1 && p.frame.Kind == wire.KindAccept }
		d.run(60, d.every(5)) // the next leader must fetch these
		d.drop = nil
		view := d.hosts[0].role.View
		d.crash(d.hosts[0])
		ms := d.until("there is a leader", nil, func() bool { return d.serving() != nil })
		if got := d.serving().role.View; got != view+1 || ms > 160+6*roundTrip {
			d.t.Errorf("%d view changes take %d ms", got-view, ms)
		}
	})
}

// A follower that has lost its state copies a log, or a snapshot. It retransmits requests only
// until it has seen that the answers were slow.
func TestADistantReplicaCopiesEachPartOnce(t *testing.T) {
	for kind, keep := range map[wire.Kind]int{wire.KindEntries: 1 << 10, wire.KindSnapshot: 4} {
		parts := func(roundTrip int) int {
			d := newDistant(t, 2, roundTrip, func(g *group) { g.limits.KeepEntries, g.limits.Burst, g.limits.BatchBytes = keep, 2, 100 })
			d.run(200, func(int) { d.put(60) })
			d.resent()
			d.crash(d.hosts[2])
			d.start(d.hosts[2])
			d.until("it has recovered", nil, d.inView)
			return d.sent[kind]
		}
		near := parts(2)
		for _, roundTrip := range []int{10, 30} {
			if far := parts(roundTrip); near == 0 || far > near+8 {
				t.Errorf("%v: %d parts with a round trip of %d ms, and %d with 2 ms", kind, far, roundTrip, near)
			}
		}
	}
}

// A follower that falls behind the leader's log reports its gap until the snapshot arrives.
func TestOneSnapshotAnswersTheReportsOfAGap(t *testing.T) {
	d := newDistant(t, 2, 30, func(g *group) { g.limits.KeepEntries = 4 })
	d.drop = func(p packet) bool {
		return p.to == 2 && p.frame.Kind == wire.KindAccept || p.frame.Kind == wire.KindGap
	}
	d.run(30, d.every(1))
	d.drop = nil
	d.until("the snapshot arrives", d.every(1), func() bool { return d.hosts[2].core.log.base > 20 })
	if d.auditor.images != 1 {
		t.Errorf("%d snapshots", d.auditor.images)
	}
}

// The client is beside a follower, which so gets each proposal a round trip before its entry.
func TestADistantFollowerForwardsOnlyLostProposals(t *testing.T) {
	atEachDistance(t, func(d *distant, roundTrip int) {
		offer := func(i int, toLeader bool) {
			command := fmt.Sprint("t", i, "/a")
			d.offer(d.hosts[2], command)
			if d.run(roundTrip/2, nil); toLeader {
				d.offer(d.hosts[0], command)
			}
		}
		for i := range 30 {
			offer(i, true)
			if d.run(2*roundTrip, nil); i == 0 {
				clear(d.sent)
			}
		}
		if n := d.sent[wire.KindForward]; n != 0 {
			d.t.Errorf("%d of 29 proposals are forwarded", n)
		}
		offer(30, false)
		if ms := d.until("it is forwarded", nil, func() bool { return d.sent[wire.KindForward] > 0 }); ms > roundTrip+11 {
			d.t.Errorf("a lost proposal is forwarded after %d ms", ms)
		}
	})
}
