package replica_test

import (
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/anodekv/anode/internal/transport"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/paxos"
	"github.com/anodekv/anode/paxos/times"
	"github.com/anodekv/anode/shard/replica"
)

// tested is a shard of three on a simulated network, with a model of the kernel in each host.
// Member 0 leads, and sends one entry in each iteration.
type tested struct {
	t     *testing.T
	now   wire.Time
	hosts [3]*host
	// delay and loss apply to each packet.
	delay  wire.Duration
	loss   float64
	random *rand.Rand
	flying []flying
	// idle: the leader sends no entries. neighbours are the other replicas of each member's loop.
	idle       bool
	neighbours int
}

type flying struct {
	at       wire.Time
	from, to int
	data     []byte
}

// host is the engine, the offload and the connection of one member.
type host struct {
	follower
	transport.Conn
	shard *tested
	self  int
	r     *replica.Replica
	// sentAt is the time of the last entry.
	sentAt wire.Time

	// The faults of the host: dead does nothing, blind programs see no packets, mute ones lose
	// their replies, and deaf hosts get no copies.
	dead, blind, mute, deaf bool
	// late: the leader has its view, but does not lead yet.
	late bool
	hostGSOBatches

	armed, paused bool
	in, out       uint64
	faults        map[replica.Offloads]string
	everPaused    bool
	everFailed    bool
	// broadcastAt is when an entry was last left to the kernel, and ackedAt when the kernel last
	// acknowledged one.
	broadcastAt, ackedAt wire.Time
}

type hostKernel struct {
	replica.UserSpace
	*host
}

func newTested(t *testing.T, delay wire.Duration, loss float64) *tested {
	g := &tested{t: t, now: wire.Time(wire.Second), delay: delay, loss: loss, random: rand.New(rand.NewPCG(1, 2))}
	for i := range g.hosts {
		h := &host{shard: g, self: i, faults: map[replica.Offloads]string{}}
		cfg := replica.Config{Cluster: 7, Self: wire.ReplicaID(i), Peers: []wire.Addr{at(0, 0), at(0, 1), at(0, 2)},
			Offloads: replica.AllOffloads, DatagramBytes: 1400}
		h.r = replica.New(cfg, h, &replica.MemoryDisk{}, hostKernel{host: h})
		g.hosts[i] = h
	}
	return g
}

func (h *host) ArmConfig() (paxos.Arm, bool) {
	return paxos.Arm{View: 3, Vector: []wire.Incarnation{1, 1, 1}}, true
}
func (h *host) Standing() (wire.View, wire.Incarnation) { return 3, 1 }

func (h *host) State() (s replica.State) {
	s.Role.Leads, s.Role.Serving = h.self == 0 && !h.late, h.self == 0 && !h.late
	return s
}

func (h *host) Step(_ replica.Instant, _ wire.Addr, _ string, f wire.Frame) {
	if f.Kind != wire.KindAccept || f.Op == 0 {
		h.shard.t.Fatalf("the engine got a frame of a test: %+v", f.Header)
	}
}

func (h *host) Ready(t replica.Instant) (r replica.Ready) {
	if h.self == 0 && h.sentAt != t.Now && !h.shard.idle {
		h.sentAt = t.Now
		r.Send = []paxos.Envelope{{To: paxos.Everyone, Frame: wire.Frame{Header: wire.Header{Kind: wire.KindAccept, Cluster: 7, View: 3, Op: 1}}}}
		if h.large {
			r.Send = append(r.Send, r.Send[0])
			r.Send[1].Frame.Body = make([]byte, 2*packetBytes)
		}
	}
	return r
}

func (h *host) Close() error { return nil }

// Send is the way out, with the broadcast.
func (h *host) Send(batch []transport.Datagram) error {
	for _, d := range batch {
		to := slices.Index([]wire.Addr{at(0, 0), at(0, 1), at(0, 2)}, d.Addr)
		f, _, _, _ := wire.Parse(d.Data)
		if f.Flags&wire.FlagBroadcast != 0 && f.Op > 0 {
			h.broadcastAt = h.shard.now
		}
		gsoBatch := h.noteGSOBatch(&f)
		switch {
		case f.Flags&wire.FlagBroadcast == 0 || h.blind:
			h.shard.send(h.self, to, d.Data)
		case !h.shard.hosts[to].dead: // otherwise it waits for the hardware address
			h.out++
			for to, other := range h.shard.hosts {
				if to != h.self && !other.deaf && !(gsoBatch && other.deafToGSOBatches) {
					h.shard.send(h.self, to, d.Data)
				}
			}
		}
	}
	return nil
}

// receive is the way in. It reports whether the packet goes on to the process.
func (h *host) receive(p flying) bool {
	if h.blind {
		return true
	}
	h.in++
	f, _, rest, _ := wire.Parse(p.data)
	gsoBatch := f.Size() > packetBytes
	switch {
	case !h.armed || len(rest) > 0, h.joins && f.Kind == wire.KindReadIndexProbe, h.splitsTests && gsoBatch && f.Op == 0:
		return true
	case f.Kind == wire.KindAccept && f.Op > 0 && !h.paused:
		h.ackedAt, h.kept = h.shard.now, append(h.kept, f)
		return false
	case f.Kind != wire.KindReadIndexProbe && (!gsoBatch || f.Chosen == 0):
		return true
	}
	f.Kind, f.Sender, f.Body = wire.KindReadIndexReply, wire.ReplicaID(h.self), nil
	if reply, _ := f.Append(nil); !h.mute && !(gsoBatch && h.muteToGSOBatches) {
		h.shard.send(h.self, p.from, reply)
	}
	return false
}

func (hostKernel) Offers() replica.Offloads        { return replica.AllOffloads }
func (hostKernel) Acks(to []wire.Op) []wire.Op     { return to }
func (hostKernel) Lead(paxos.Arm, []wire.Op) error { return nil }
func (hostKernel) Broadcast(int) (wire.Addr, bool) { return at(0, 1), true }
func (hostKernel) Epoch() uint32                   { return 1 }
func (k hostKernel) Packets() (in, out uint64)     { return k.in, k.out }
func (k hostKernel) PauseAcks(paused bool) {
	k.paused, k.everPaused = paused, k.everPaused || paused
}

func (k hostKernel) Passed(o replica.Offloads, _ bool) { delete(k.faults, o) }

func (k hostKernel) Failed(o replica.Offloads, member wire.ReplicaID, unseen bool) {
	k.faults[o], k.everFailed = fmt.Sprint("lost with ", int(member)), true
	if unseen {
		k.faults[o] = "unseen"
	}
}

func (k hostKernel) Arm(paxos.Arm) error {
	k.armed = true
	return nil
}

func (k hostKernel) Fence(func(wire.Frame)) wire.Time {
	k.armed = false
	return 0
}

func (g *tested) send(from, to int, data []byte) {
	if g.random.Float64() >= g.loss {
		g.flying = append(g.flying, flying{g.now.Add(g.delay), from, to, slices.Clone(data)})
	}
}

func (g *tested) run(length wire.Duration) {
	for end := g.now.Add(length); g.now < end; g.now = g.now.Add(2 * wire.Millisecond) {
		var in [3][]transport.Datagram
		for len(g.flying) > 0 && g.flying[0].at <= g.now {
			p := g.flying[0]
			if g.flying = g.flying[1:]; !g.hosts[p.to].dead && g.hosts[p.to].receive(p) {
				in[p.to] = append(in[p.to], transport.Datagram{Addr: at(0, p.from), Data: p.data})
			}
		}
		for i, h := range g.hosts {
			if h.dead {
				continue
			}
			out := replica.NewOutboxes(nil, 0)
			out.Regroup(1 + g.neighbours)
			if err := h.r.StepWith(replica.Instant{Now: g.now}, in[i], h, out); err != nil {
				g.t.Fatal(err)
			}
			out.Flush()
		}
	}
}

func (g *tested) faults() string {
	return fmt.Sprint(g.hosts[0].faults, g.hosts[1].faults, g.hosts[2].faults)
}

// inUse reports whether entries were lately broadcast, and acknowledged by the kernel of member 2.
func (g *tested) inUse() (broadcast, ack bool) {
	lately := g.now.Add(-100 * wire.Millisecond)
	return g.hosts[0].broadcastAt > lately, g.hosts[2].ackedAt > lately
}

const noFaults = "map[] map[] map[]"

// sleeper is a host whose engine has no deadline.
type sleeper struct{ *host }

func (sleeper) NextDeadline() wire.Time { return math.MaxInt64 }

// A regular round waits for the next heartbeat, but not for ever. A round after a miss does not.
func TestOnlyAnUrgentProofWakesAReplicaAtOnce(t *testing.T) {
	g := newTested(t, 0, 0)
	h := g.hosts[0]
	cfg := replica.Config{Cluster: 7, Peers: []wire.Addr{at(0, 0), at(0, 1), at(0, 2)}, Offloads: replica.AllOffloads, DatagramBytes: 1400}
	h.r = replica.New(cfg, sleeper{h}, &replica.MemoryDisk{}, hostKernel{host: h})
	g.run(wire.Second + times.ProofEvery/2)
	if wait, want := h.r.BeforeWait(g.now), times.ProofEvery/2+times.ProofSlack; wait != want {
		t.Errorf("it waits for %d ns, want %d", wait, want)
	}
	g.hosts[2].deaf = true
	g.run(times.ProofEvery/2 + times.ProofAgain)
	if wait := h.r.BeforeWait(g.now); wait > times.ProofAgain {
		t.Errorf("after a miss it waits for %d ns", wait)
	}
}

func TestOnlyIdleShardsOfACrowdedLoopSkipProofs(t *testing.T) {
	rounds := func(neighbours int) uint64 {
		g := newTested(t, 0, 0)
		g.idle, g.neighbours = true, neighbours
		g.run(wire.Second)
		before := g.hosts[0].out
		g.run(90 * times.ProofEvery)
		return g.hosts[0].out - before
	}
	if few, many := rounds(6), rounds(63); few != 90 || many != 10 {
		t.Errorf("%d rounds with 7 shards, and %d with 64; want 90 and 10", few, many)
	}
	for idle, within := range map[bool]wire.Duration{false: wire.Second, true: 3 * wire.Second} {
		g := newTested(t, 0, 0)
		g.idle, g.neighbours = true, 63
		g.run(wire.Second / 2)
		g.idle, g.hosts[2].deaf = idle, true
		g.run(within)
		if g.hosts[0].faults[replica.OffloadBroadcast] == "" {
			t.Errorf("idle: %v: no fault within %d ns", idle, within)
		}
	}
}

func TestAnOffloadThatFailsEndsWithinASecond(t *testing.T) {
	for _, c := range []struct {
		name           string
		fault          func(g *tested) *bool
		want           string
		broadcast, ack bool // what goes on
	}{
		{"lost copies", func(g *tested) *bool { return &g.hosts[2].deaf }, "map[broadcast:lost with 2] map[] map[]", false, true},
		{"a blind leader", func(g *tested) *bool { return &g.hosts[0].blind }, "map[broadcast:unseen quorum:unseen] map[] map[]", false, true},
		{"lost replies", func(g *tested) *bool { return &g.hosts[2].mute }, "map[] map[] map[ack:lost with 0]", true, false},
		{"a blind follower", func(g *tested) *bool { return &g.hosts[2].blind }, "map[] map[] map[ack:unseen]", true, false},
	} {
		for _, delay := range []wire.Duration{0, 15 * wire.Millisecond} {
			t.Run(fmt.Sprint(c.name, "/", delay), func(t *testing.T) {
				g := newTested(t, delay, 0)
				g.run(wire.Second + 50*wire.Millisecond)
				*c.fault(g) = true
				g.run(wire.Second)
				broadcastAt, ackedAt := g.hosts[0].broadcastAt, g.hosts[2].ackedAt
				for range 10 { // trials must not put entries at risk, nor end the fault
					if broadcast, ack := g.inUse(); g.faults() != c.want || broadcast != c.broadcast || ack != c.ack {
						t.Fatalf("faults %s, broadcast %t, ack %t", g.faults(), broadcast, ack)
					}
					g.run(500 * wire.Millisecond)
				}
				if !c.broadcast && g.hosts[0].broadcastAt != broadcastAt || !c.ack && g.hosts[2].ackedAt != ackedAt {
					t.Error("entries took an offload that does not work")
				}
				*c.fault(g) = false
				g.run(8 * wire.Second)
				if broadcast, ack := g.inUse(); g.faults() != noFaults || !broadcast || !ack {
					t.Errorf("after the repair: faults %s, broadcast %t, ack %t", g.faults(), broadcast, ack)
				}
			})
		}
	}
}

func TestTheNetworkIsNoFaultOfAnOffload(t *testing.T) {
	never := func(g *tested) {
		t.Helper()
		if slices.ContainsFunc(g.hosts[:], func(h *host) bool { return h.everFailed }) {
			t.Errorf("a test has failed: %s", g.faults())
		}
	}
	g := newTested(t, 15*wire.Millisecond, 0.2)
	g.run(60 * wire.Second)
	never(g)

	for _, dead := range []int{0, 1} { // broadcasts were sent through 1
		g = newTested(t, 0, 0)
		g.run(wire.Second)
		g.hosts[dead].dead = true
		g.run(3 * wire.Second)
		if broadcast, ack := g.inUse(); dead != 0 && (!broadcast || !ack) {
			t.Errorf("while a follower is dead: broadcast %t, ack %t", broadcast, ack)
		}
		g.hosts[dead].dead = false
		g.run(3 * wire.Second)
		never(g)
		if g.hosts[2].everPaused {
			t.Error("silence has paused the acknowledgements")
		}
	}
}

func TestALateLeaderIsNoFaultOfAnOffload(t *testing.T) {
	g := newTested(t, 0, 0)
	g.hosts[0].late = true
	g.run(3 * wire.Second)
	if g.hosts[1].everFailed || g.hosts[2].everFailed {
		t.Errorf("a test has failed: %s", g.faults())
	}
}
