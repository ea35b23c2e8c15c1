package paxos

import (
	"errors"
	"math/rand"
	"testing"

	"github.com/anodekv/anode/internal/wire"
)

// A group of any size forms within a few round trips after the start of its last replica, in
// whatever order they start, and without a timeout.
func TestFormsWithoutWaiting(t *testing.T) {
	for n := 1; n <= wire.MaxReplicas; n += 2 {
		for seed := range int64(20) {
			rng := rand.New(rand.NewSource(seed))
			g := newGroup(n, seed, DefaultTiming(), DefaultLimits())
			var queue []packet
			g.carry = func(p packet) { queue = append(queue, p) }
			deliver := func(all bool) {
				for len(queue) > 0 && (all || rng.Intn(8) > 0) {
					i := rng.Intn(len(queue))
					p := queue[i]
					queue = append(queue[:i], queue[i+1:]...)
					g.deliver(p)
				}
			}
			for _, id := range rng.Perm(n) {
				g.start(g.hosts[id])
				deliver(false)
			}
			deliver(true)
			for _, h := range g.hosts {
				if s := h.core.State(); s.Status != Normal || s.Promised != 0 || s.Stage != Served || h.disk.Formation.Stage != Served {
					t.Fatalf("%d replicas, seed %d: %s", n, seed, h.summary())
				}
			}
			if g.auditor.err != nil {
				t.Fatal(g.auditor.err)
			}
		}
	}
}

// Before the group serves, its disks record that it has.
func TestServedIsSyncedFirst(t *testing.T) {
	g := newGroup(3, 1, DefaultTiming(), DefaultLimits())
	g.carry = func(packet) {}
	g.startAll()
	c := g.hosts[0].core
	for range 2 { // both rounds
		for r := ReplicaID(1); r < 3; r++ {
			other := g.hosts[r].core.formation
			other.Stage, other.Members = c.formation.Stage, c.formation.Members
			reply := FormReply{Nonce: c.poll.nonce, Formation: other, Status: Forming, Vector: make([]Incarnation, 3)}
			f := frame(wire.KindFormReply, 0, 0, 0, formReplyBody.Append(nil, &reply))
			f.Sender, f.Incarnation = r, 1
			c.Step(0, Message{Frame: f})
		}
	}
	r := c.Ready()
	if c.State().Status != Normal || r.Persist == nil || r.Persist.Formation.Stage != Served || r.Arm == nil {
		t.Fatalf("%v, persists %+v", c.State().Status, r.Persist)
	}
}

// A group of one has no other replicas to ask. When its replica restarts, all data is lost.
func TestOneReplicaLosesAll(t *testing.T) {
	g := quietGroup(t, 1, DefaultLimits())
	h := g.hosts[0]
	g.crash(h)
	g.start(h)
	if err := g.acceptLoss(h); !errors.Is(err, ErrNotLost) {
		t.Fatalf("%v before it can know", err)
	}
	for range 2 {
		g.now = g.now.Add(150 * wire.Millisecond)
		g.tick(h)
	}
	if s := h.core.State(); !s.Lost || !s.Role.Lost || s.Role.Serving {
		t.Fatalf("%+v", s)
	}
	if err := g.acceptLoss(h); err != nil {
		t.Fatal(err)
	}
	if s := h.core.State(); s.Status != Normal || s.Epoch != generation(1) || s.Last != s.Epoch.Base() || s.Lost {
		t.Fatalf("%+v", s)
	}
}

// generation returns the first epoch of a generation.
func generation(n int) Epoch { return wire.Generation(n).Epoch() }

// The number of replicas cannot be changed.
func TestNewRefusesAnotherSize(t *testing.T) {
	g := quietGroup(t, 3, DefaultLimits())
	p := g.hosts[0].disk
	cfg := Config{Cluster: 1, Group: 1, Self: 0, Replicas: 5, Timing: DefaultTiming(), Limits: DefaultLimits(), Rand: rand.New(rand.NewSource(1))}
	if _, err := New(cfg, p, 0); err == nil {
		t.Fatal("a replica of three has become one of five")
	}
	cfg.Replicas = 3
	if _, err := New(cfg, p, 0); err != nil {
		t.Fatal(err)
	}
	for name, spoil := range map[string]func(*Promise){
		"stage":   func(p *Promise) { p.Formation.Stage = 9 },
		"disk ID": func(p *Promise) { p.Formation.DiskID = 0 },
		"view":    func(p *Promise) { p.View = generation(3).First() },
		"loss":    func(p *Promise) { p.Formation.LossEpoch = generation(4) },
		"people":  func(p *Promise) { p.Formation.Members = nil },
	} {
		bad := p
		spoil(&bad)
		if _, err := New(cfg, bad, 0); err == nil {
			t.Errorf("%s: accepted %+v", name, bad)
		}
	}
}

// Messages of other epochs have no effect. Only a decision about a loss ends an epoch.
func TestOtherEpochsAreIgnored(t *testing.T) {
	g := quietGroup(t, 3, DefaultLimits())
	c := g.hosts[1].core
	c.formation.Epoch, c.promised, c.lastNormal = generation(1), generation(1).First(), generation(1).First()
	c.isLeader = c.members.leads(c.lastNormal)
	before := c.State()
	for i, f := range strangeFrames() {
		if f.Kind == wire.KindForm || f.Kind == wire.KindFormReply || !f.Kind.Known() {
			continue
		}
		f.View += generation(2 * (i % 2)).First()
		was := c.Ignored()
		c.Step(g.now, Message{Frame: f})
		is := c.Ignored()
		if f.Sender != 1 && f.Sender < 3 && is[IgnoredOldEpoch]+is[IgnoredFutureEpoch] != was[IgnoredOldEpoch]+was[IgnoredFutureEpoch]+1 {
			t.Fatalf("%v of epoch %#x was not ignored for it", f.Kind, f.View.Epoch())
		}
	}
	if after := c.State(); after != before {
		t.Fatalf("%+v has become %+v", before, after)
	}
}

// A replica that learns that the loss was accepted gives up its state, and fences its offload.
func TestToldOfALoss(t *testing.T) {
	g := quietGroup(t, 3, DefaultLimits())
	h := g.hosts[0]
	if err := g.propose(h, "a"); err != nil {
		t.Fatal(err)
	}
	g.carryOut(h)
	f := frame(wire.KindForm, generation(4).First(), 0, 0, formBody.Append(nil, &Form{1, Formation{DiskID: 9, Epoch: generation(4), LossEpoch: generation(4)}}))
	f.Sender, f.Incarnation = 2, 1
	h.core.Step(g.now, Message{Frame: f})
	if err := h.core.Propose(g.now, []byte("b")); !errors.Is(err, ErrNotServing) {
		t.Fatalf("it takes commands yet: %v", err)
	}
	h.core.Tick(g.now)
	h.core.Drained(g.now, 0)
	r := h.core.Ready()
	if !r.Ended || r.Persist == nil || len(r.Send) > 0 || r.Arm != nil {
		t.Fatalf("%+v", r)
	}
	p := r.Persist
	if p.Formation.Stage != Unformed || p.Formation.Epoch != generation(4) || p.Formation.LossEpoch != generation(4) || p.Formation.DiskID == h.disk.Formation.DiskID ||
		p.Incarnation <= h.disk.Incarnation || p.View != generation(4).First() {
		t.Fatalf("%+v", p)
	}
	if again := h.core.Ready(); !again.Empty() {
		t.Fatalf("a core that is over wants %+v", again)
	}
}

// strangeForms returns formation messages that nobody sends in this situation.
func strangeForms() (all []wire.Frame) {
	for _, ch := range []Formation{{DiskID: 1}, {DiskID: 1, Stage: Formed}, {DiskID: 1, Epoch: generation(9), LossEpoch: generation(9)}, {DiskID: 1, LossEpoch: generation(9)},
		{DiskID: 1, Stage: Served, Members: []uint64{1, 2, 3}}, {DiskID: 1, Stage: Served, Members: []uint64{1}}, {DiskID: 1, Stage: 9}} {
		for _, status := range []Status{0, Normal, Recovering, Forming, 9} {
			reply := FormReply{Nonce: 0, Formation: ch, Status: status, Vector: []Incarnation{7, 7, 7}}
			for sender := range ReplicaID(4) {
				f := frame(wire.KindForm, 1<<40, 0, 0, formBody.Append(nil, &Form{1, ch}))
				r := frame(wire.KindFormReply, 1<<40, 0, 0, formReplyBody.Append(nil, &reply))
				f.Sender, r.Sender = sender, sender
				all = append(all, f, r)
			}
		}
	}
	return all
}

// After the last generation a group cannot begin again: the loss of its data cannot be accepted,
// and its formation is not repeated.
func TestTheLastGenerationIsTheLast(t *testing.T) {
	g := quietGroup(t, 1, DefaultLimits())
	h := g.hosts[0]
	for _, last := range []bool{true, false} {
		g.crash(h)
		h.disk.Formation.Epoch = generation(int(wire.LastGeneration) - 1)
		if last {
			h.disk.Formation.Epoch = wire.LastGeneration.Epoch()
		}
		h.disk.View = h.disk.Formation.Epoch.First()
		g.start(h)
		for range 2 {
			g.now = g.now.Add(150 * wire.Millisecond)
			h.core.Tick(g.now)
		}
		if err := h.core.AcceptLoss(g.now); errors.Is(err, ErrLastGeneration) != last || !last && err != nil {
			t.Errorf("last generation %v: %v", last, err)
		}

		p := Promise{Cluster: 1, Group: 1, Incarnation: 1, View: h.disk.View,
			Formation: Formation{DiskID: 1, Epoch: h.disk.Formation.Epoch, Stage: Formed, Members: []uint64{1, 2, 3}}}
		c, err := New(Config{Cluster: 1, Group: 1, Replicas: 3, Timing: DefaultTiming(), Limits: DefaultLimits(), Rand: rand.New(rand.NewSource(1))}, p, 0)
		if err != nil {
			t.Fatal(err)
		}
		reply := FormReply{Nonce: c.poll.nonce, Formation: p.Formation, Status: Forming, Vector: make([]Incarnation, 3)}
		reply.Formation.DiskID = 9 // replaced since
		f := frame(wire.KindFormReply, p.View, 0, 0, formReplyBody.Append(nil, &reply))
		f.Sender, f.Incarnation = 1, 1
		c.Step(0, Message{Frame: f})
		if s := c.State(); s.Epoch.Generation() != wire.LastGeneration || last != (s.Stage == Formed) {
			t.Errorf("last generation %v: %v in epoch %#x", last, s.Stage, s.Epoch)
		}
	}
}

// A generation can begin in any configuration. The change with which one began names its leader.
func TestFormationInALaterConfiguration(t *testing.T) {
	for leader, want := range map[ReplicaID]bool{2: true, 3: false} {
		ch := Formation{DiskID: 1, Epoch: generation(2) + 2, LossEpoch: generation(2) + 1, Origin: Origin{Op: 1, Leader: leader}}
		if ch.valid(&members{n: 3, f: 1}) != want {
			t.Errorf("%+v: valid %v", ch, !want)
		}
	}
}
