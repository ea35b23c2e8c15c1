package paxos

import (
	"math/rand"
	"strings"
	"testing"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/paxos/times"
)

// leaseAudit is what the auditor knows about leases.
type leaseAudit struct {
	// opened is the highest view whose leader has become Normal in it.
	opened View
	// byLease has the reads that were confirmed by a lease and are not answered yet.
	byLease map[uint64]bool
	// leased counts all reads that were confirmed by a lease.
	leased int
}

// readBy records a read that was confirmed by a lease. While the lease is valid no other leader may
// open a view.
func (a *auditor) readBy(h *host, ticket uint64, lease bool) {
	if !lease {
		return
	}
	a.leases.leased++
	a.leases.byLease[ticket] = true
	own := h.core.State().LastNormal
	a.demand(a.leases.opened <= own, "replica %d: reads by its lease of view %d, and view %d is open", h.id, own, a.leases.opened)
}

// answered checks that a read by lease returns everything that is chosen on any replica.
func (a *auditor) answered(h *host, ticket uint64) {
	if a.leases.byLease[ticket] {
		a.demand(h.applied >= a.top(), "replica %d: read %d by its lease is answered at op %d, and op %d is chosen", h.id, ticket, h.applied, a.top())
		delete(a.leases.byLease, ticket)
	}
}

// drawLeases enables leases in half of the runs. In some of them, every incarnation of a replica
// uses leases of another length, as when the configuration is changed. The clocks differ from the
// true time by up to a tenth. It has its own source of randomness, so that it does not change the
// rest of a run.
func (e *explorer) drawLeases(seed int64) {
	rng := rand.New(rand.NewSource(^seed))
	if rng.Intn(2) == 0 {
		return
	}
	e.rebels.rng = rng
	t := &e.timing
	longest := t.Election - wire.Millisecond
	t.Lease = 2*t.Heartbeat + Duration(rng.Int63n(int64(longest-2*t.Heartbeat+1)))
	t.DriftPPM = 1_100_000*1000/900 - 1_000_000
	if rng.Intn(3) > 0 {
		return
	}
	e.leaseOf = func(*host) Duration {
		if rng.Intn(3) == 0 {
			return 0
		}
		return 2*t.Heartbeat + Duration(rng.Int63n(int64(longest-2*t.Heartbeat+1)))
	}
}

// rebels make replicas open a view while the earlier leader still has a lease, and make that leader
// read.
type rebels struct {
	rng    *rand.Rand // nil without leases
	victim *host
	til    Time
}

// coup makes a replica suspect its leader without reason, because leases must be correct whenever
// the view changes. The leader receives none of that, and serves reads until its lease has expired
// on every clock.
func (e *explorer) coup() {
	r := &e.rebels
	switch {
	case r.rng == nil:
	case r.victim == nil && r.rng.Intn(100) == 0:
		if s := e.serving(); s != nil {
			r.victim, r.til = s, e.now.Add(2*e.timing.Election)
			e.isolate(s.id, r.rng.Intn(2)*2)
			e.suspectAtOnce(e.hosts[(int(s.id)+1+r.rng.Intn(e.n-1))%e.n])
		}
	case r.victim != nil && e.now >= r.til:
		for x := range e.n {
			e.cuts[x][r.victim.id], e.cuts[r.victim.id][x] = false, false
		}
		r.victim = nil
	case r.victim != nil && r.victim.core != nil && e.paused[r.victim.id] <= e.now:
		e.counter++
		_ = e.read(r.victim, uint64(e.counter))
		e.carryOut(r.victim)
	}
}

func (e *explorer) suspectAtOnce(h *host) {
	c := h.core
	if c == nil || e.paused[h.id] > e.now || c.status != Normal || c.fencing {
		return
	}
	c.now = h.clock(e.now)
	c.agenda.open()
	c.leaveView(c.promised + 1)
	e.auditor.stepped(h)
	e.carryOut(h)
}

// setLease handles "lease R ms": R uses leases of this length from its next start on.
func (s *scenario) setLease(a *arguments) {
	id, length := a.replica(), Duration(a.replica())*wire.Millisecond
	before := s.leaseOf
	s.leaseOf = func(h *host) Duration {
		switch {
		case h.id == id:
			return length
		case before != nil:
			return before(h)
		}
		return s.timing.Lease
	}
}

// setClock handles "clock R n": the clock of R is too fast by n thousandths.
func (s *scenario) setClock(a *arguments) {
	h, drift := s.host(a), Duration(a.number("too-fast", 0)-a.number("too-slow", 0))
	h.skew += Duration(s.now) * (h.drift - drift) / 1000
	h.drift = drift
}

func TestLeasesThatCannotBe(t *testing.T) {
	for name, c := range map[string]struct {
		change func(*Timing)
		want   string
	}{
		"negative":      {func(t *Timing) { t.Lease = -1 }, "before it is renewed"},
		"short":         {func(t *Timing) { t.Lease = 2*t.Heartbeat - 1 }, "choose at least twice the heartbeat interval"},
		"long":          {func(t *Timing) { t.Lease = t.Election }, "choose less than the election timeout"},
		"perfect clock": {func(t *Timing) { t.DriftPPM = 0 }, "between 1 and 250000 parts in a million, not 0"},
		"any clock":     {func(t *Timing) { t.DriftPPM = maxDriftPPM + 1 }, "not 250001"},
	} {
		timing := DefaultTiming()
		timing.Lease = timing.Election / 2
		if err := timing.validateLease(); err != nil {
			t.Fatal(err)
		}
		c.change(&timing)
		if err := timing.validateLease(); err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: %v", name, err)
		}
	}
}

// The usable part of a lease ends on the leader's clock before the voter's lease ends on its own,
// for any drift within the bound.
func TestUsableLease(t *testing.T) {
	rng := rand.New(rand.NewSource(1))
	for range 100_000 {
		timing := Timing{DriftPPM: 1 + rng.Intn(maxDriftPPM)}
		lease := wire.Millisecond + Duration(rng.Int63n(int64(60*wire.Second)))
		usable := timing.usable(lease)
		// The leader's clock is the slower one, so the voter's clock counts more time.
		if counted := float64(usable) * (1 + float64(timing.DriftPPM)/1e6); counted >= float64(lease) {
			t.Fatalf("of %d ns %d are used, which a clock that drifts by %d ppm counts as %.0f", lease, usable, timing.DriftPPM, counted)
		}
		if lost := lease - usable; float64(lost) > float64(lease)*float64(timing.DriftPPM)/1e6+float64(2*times.ClockGrain) {
			t.Fatalf("of %d ns %d are lost to a drift of %d ppm", lease, lost, timing.DriftPPM)
		}
	}
}

func TestSendings(t *testing.T) {
	var off sendTimes
	off.record(1, 5)
	if off.when(0) != 0 || off.when(1) != 0 {
		t.Error("it remembers, and nobody wants to know")
	}
	s := newSendTimes(4)
	if s.when(0) != 0 || s.when(1) != 0 {
		t.Error("it remembers what has not been")
	}
	for n := uint64(10); n <= 16; n++ {
		s.record(n, Time(100+n))
	}
	for n, want := range map[uint64]Time{0: 0, 9: 0, 10: 0, 12: 0, 13: 113, 16: 116, 17: 0, 1 << 63: 0} {
		if got := s.when(n); got != want {
			t.Errorf("%d was sent at %d, it says %d", n, want, got)
		}
	}
}

func mayVote(c *Core) bool { return c.leases.voteTime(c.now) == c.now }

// A replica may have granted a lease just before it crashed, so it does not vote right after a
// start.
func TestNoVoteAfterAStart(t *testing.T) {
	timing := DefaultTiming()
	timing.Lease = 80 * wire.Millisecond
	g := newGroup(3, 1, timing, DefaultLimits())
	g.carry = func(packet) {}
	g.startFormed()
	h := g.hosts[1]
	g.now = g.now.Add(wire.Second)
	g.crash(h)
	g.start(h)
	for _, step := range []struct {
		wait Duration
		may  bool
	}{{0, false}, {80*wire.Millisecond - 1, false}, {1, true}} {
		g.now = g.now.Add(step.wait)
		g.tick(h)
		if mayVote(h.core) != step.may {
			t.Errorf("%d ns later it may vote: %v", step.wait, !step.may)
		}
	}
	g.leaseOf = func(*host) Duration { return 0 }
	g.crash(h)
	if g.start(h); !mayVote(h.core) {
		t.Error("without leases there is nothing to wait for")
	}
}

// Leases do not delay a failover: the voters have heard nothing from the failed leader for longer
// than a lease.
func TestLeasesDoNotHoldUpAFailover(t *testing.T) {
	outage := func(lease Duration) Duration {
		timing := DefaultTiming()
		timing.Lease = lease
		s := &scenario{group: newGroup(3, 1, timing, DefaultLimits())}
		s.carry = func(p packet) { s.pool = append(s.pool, p) }
		s.startFormed()
		s.runFor(50 * wire.Millisecond)
		s.group.crash(s.hosts[0])
		from := s.now
		for s.serving() == nil && s.now.Sub(from) < wire.Second {
			s.runFor(wire.Millisecond)
		}
		return s.now.Sub(from)
	}
	without, with := outage(0), outage(DefaultTiming().Election-1)
	if without != with || without >= wire.Second {
		t.Errorf("a new leader serves after %d ms, and with leases after %d ms", without/wire.Millisecond, with/wire.Millisecond)
	}
}

// The kernel answers until the time that until returns, so that must be when the lease ends.
func TestALeaseIsHeldUntilItsEnd(t *testing.T) {
	rng, timing := rand.New(rand.NewSource(1)), Timing{Lease: 50 * wire.Millisecond, DriftPPM: 1000}
	names := []string{"a", "b", "c", "d", "e"}
	for range 1000 {
		m, _ := membersNamed(names[:1+2*rng.Intn(3)], "a")
		var l leases
		for _, r := range m.others() {
			l.echoed(r, Time(rng.Intn(4))*Time(10*wire.Millisecond), Duration(rng.Intn(3))*40*wire.Millisecond)
		}
		end := l.until(&m, &timing)
		if l.held(max(end, 1), &m, &timing) || end > 0 && !l.held(end-1, &m, &timing) {
			t.Fatalf("the leases %+v end at %d", l, end)
		}
	}
}
