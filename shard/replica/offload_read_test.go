package replica_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/anodekv/anode/bpf/model"
	"github.com/anodekv/anode/internal/transport"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/internal/wire/readcache"
	"github.com/anodekv/anode/internal/wire/seal"
	"github.com/anodekv/anode/shard/replica"
)

// readShard is a shard of three whose leader, member 0, has the model of the programs.
type readShard struct {
	now     wire.Time
	hosts   [3]*readHost
	machine *model.Machine
	flying  []flying
	random  *rand.Rand
	// The faults: blind programs see no packets, and mute ones lose their answers.
	blind, mute bool
	loss        float64
	// asking means that clients ask the leader for offers. offered is its last answer.
	asking, offered bool
	fault           string
	everFailed      bool
	tests           int // that have reached the leader's host
}

// readHost is the engine, the offload and the connection of one member.
type readHost struct {
	listener
	shard *readShard
	self  int
	r     *replica.Replica
	cache *readcache.Cache
	next  replica.Ready
	// dead does nothing, and deaf gets no answers of the kernel.
	dead, deaf bool
}

type readKernel struct {
	replica.UserSpace
	shard  *readShard
	slot   *model.Slot
	config model.Config
}

var readPeers = []wire.Addr{at(0, 0), at(0, 1), at(0, 2)}

func newReadShard(mode wire.Encryption) *readShard {
	g := &readShard{now: wire.Time(wire.Second), machine: model.NewMachine(1), random: rand.New(rand.NewPCG(1, 2)), asking: true}
	file := wire.Keys{Replica: wire.NewKey([wire.KeySize]byte{1}), Client: wire.NewKey([wire.KeySize]byte{2})}
	for i := range g.hosts {
		h := &readHost{shard: g, self: i}
		cfg := replica.Config{Cluster: 7, Self: wire.ReplicaID(i), Peers: readPeers, Offloads: replica.OffloadRead, DatagramBytes: 1400,
			Keys: file.Bootstrapped(5), Secrets: seal.ForNode(file, mode).Bootstrapped(5), ProofKey: wire.NewKey([wire.KeySize]byte{3})}
		var offload replica.Offload = replica.UserSpace{}
		if i == 0 {
			offload = &readKernel{shard: g, slot: g.machine.Open(model.Key{Addr: readPeers[0]}), config: model.Config{
				Cluster: 7, View: 3, Members: []model.Member{{Addr: readPeers[0]}}, ClientKey: cfg.Keys.Client,
				NoteMaster: cfg.Secrets.NoteMaster(), Bootstrap: 5, ProofKey: cfg.ProofKey, AnswerBytes: 1400}}
		}
		h.r = replica.New(cfg, h, &replica.MemoryDisk{}, offload)
		g.hosts[i] = h
	}
	return g
}

func (h *readHost) SetReadCache(c *readcache.Cache) { h.cache = c }

func (h *readHost) State() (s replica.State) {
	s.Role.Leads = h.self == 0
	return s
}

func (h *readHost) Step(_ replica.Instant, _ wire.Addr, _ string, f wire.Frame) {
	panic(fmt.Sprintf("the engine got a frame of a test: %+v", f.Header))
}

// Ready does what a leader does for a client that asks for an offer.
func (h *readHost) Ready(t replica.Instant) (r replica.Ready) {
	if g := h.shard; h.self == 0 && g.asking && (h.cache.Active() || h.cache.Begin(0)) {
		g.offered = h.cache.Offer(0) != nil
	}
	h.cache.Extend(t.Now.Add(wire.Second), 0, 0)
	r, h.next = h.next, replica.Ready{}
	return r
}

func (h *readHost) Send(batch []transport.Datagram) error {
	for _, d := range batch {
		h.shard.send(h.self, slices.Index(readPeers, d.Addr), d.Data)
	}
	return nil
}

func (k *readKernel) BeginReads(wire.View, wire.Incarnation) (*readcache.Table, readcache.Generation, error) {
	table, generation := k.slot.BeginReads(k.config)
	return table, generation, nil
}

func (k *readKernel) ExtendReads(t readcache.Times)                  { k.slot.ExtendReads(t) }
func (k *readKernel) EndReads()                                      { k.slot.EndReads() }
func (*readKernel) Offers() replica.Offloads                         { return replica.OffloadRead }
func (*readKernel) Epoch() uint32                                    { return 1 }
func (*readKernel) Packets() (in, out uint64)                        { return 0, 0 }
func (*readKernel) PauseAcks(bool)                                   {}
func (*readKernel) PassedUp() bool                                   { return false }
func (*readKernel) LosesGSOBatches(replica.Offloads, wire.ReplicaID) {}

func (k *readKernel) Passed(o replica.Offloads, _ bool) {
	if o == replica.OffloadRead {
		k.shard.fault = ""
	}
}

func (k *readKernel) Failed(o replica.Offloads, _ wire.ReplicaID, unseen bool) {
	k.shard.fault, k.shard.everFailed = fmt.Sprintf("%v, unseen: %v", o, unseen), true
}

func (g *readShard) send(from, to int, data []byte) {
	if g.random.Float64() >= g.loss {
		g.flying = append(g.flying, flying{g.now.Add(wire.Millisecond), from, to, slices.Clone(data)})
	}
}

// answers reports whether the leader's programs take a packet.
func (g *readShard) answers(p flying) bool {
	if p.to != 0 || wire.KindOf(p.data) != wire.KindCachedRead {
		return false
	}
	g.tests++
	if g.blind {
		return false
	}
	g.machine.Now = g.now
	v, answer := g.machine.Datagram(readPeers[p.from], readPeers[0], slices.Clone(p.data))
	if v == model.Answer && !g.mute && !g.hosts[p.from].deaf {
		g.send(0, p.from, answer)
	}
	return v == model.Answer
}

func (g *readShard) run(length wire.Duration) {
	for end := g.now.Add(length); g.now < end; g.now = g.now.Add(2 * wire.Millisecond) {
		var in [3][]transport.Datagram
		for len(g.flying) > 0 && g.flying[0].at <= g.now {
			p := g.flying[0]
			g.flying = g.flying[1:]
			if !g.answers(p) {
				in[p.to] = append(in[p.to], transport.Datagram{Addr: readPeers[p.from], Data: p.data})
			}
		}
		for i, h := range g.hosts {
			if h.dead {
				continue
			}
			if err := h.r.Step(replica.Instant{Now: g.now, Wall: 1<<60 + int64(g.now)}, in[i], h); err != nil {
				panic(err)
			}
		}
	}
}

func (g *readShard) state() string { return fmt.Sprintf("offered: %v; %s", g.offered, g.fault) }

const readsWork = "offered: true; "

// lostAnswers says what goes wrong when the kernel's answers do not arrive, or it sees no reads.
func lostAnswers() string {
	for _, mode := range []wire.Encryption{wire.EncryptionOff, wire.EncryptionRequired} {
		g := newReadShard(mode)
		for _, step := range []struct {
			blind, mute bool
			want        string
		}{
			{false, false, readsWork}, {false, true, "offered: false; read, unseen: false"}, {false, false, readsWork},
			{true, false, "offered: true; read, unseen: true"}, {false, false, readsWork},
		} {
			g.blind, g.mute = step.blind, step.mute
			g.run(wire.Second)
			for range 3 {
				g.run(wire.Second)
				if g.state() != step.want {
					return fmt.Sprintf("encryption %v, %+v: %s", mode, step, g.state())
				}
			}
		}
		if n := g.hosts[1].r.Counters(); n.NotForServers+n.BadFrames[transport.RejectMAC] > 0 {
			return fmt.Sprintf("a follower rejects frames of the tests: %+v", n)
		}
	}
	return ""
}

func TestALeaderWhoseAnswersAreLostMakesNoOffers(t *testing.T) {
	if wrong := lostAnswers(); wrong != "" {
		t.Error(wrong)
	}
}

func TestTheNetworkIsNoFaultOfTheOffloadRead(t *testing.T) {
	g := newReadShard(wire.EncryptionRequired)
	g.loss = 0.2
	g.run(30 * wire.Second)
	g.loss = 0
	for _, h := range g.hosts[1:] {
		h.deaf = true
		g.run(3 * wire.Second)
		h.deaf = false
	}
	g.hosts[1].dead = true
	g.run(2 * wire.Second)
	before := g.tests
	g.run(2 * wire.Second)
	if g.everFailed || g.tests == before {
		t.Errorf("failed: %v; %d tests while a follower is dead", g.everFailed, g.tests-before)
	}
}

func TestAShardWithoutReadsSendsNoTests(t *testing.T) {
	g := newReadShard(wire.EncryptionRequired)
	g.run(wire.Second)
	g.asking = false
	g.run(wire.Second)
	before := g.tests
	g.run(5 * wire.Second)
	if before == 0 || g.tests != before {
		t.Errorf("%d tests with reads, and %d without", before, g.tests-before)
	}
}

// answersAfter says whether the kernel goes on answering after an event that ends the service.
func answersAfter(event func(*readHost)) string {
	g := newReadShard(wire.EncryptionRequired)
	g.run(wire.Second)
	leader := g.hosts[0]
	if !leader.r.Offload().Reads.Answering {
		return "the kernel has never answered"
	}
	g.asking = false
	event(leader)
	g.run(2 * wire.Millisecond)
	if leader.cache.Active() {
		return "the kernel goes on answering"
	}
	return ""
}

// endsOfReads are by the names of their mutants.
var endsOfReads = map[string]func(*readHost){
	"different-data-is-read": func(h *readHost) { h.next.Differs = true },
	"left-replica-is-read":   func(h *readHost) { h.next.Left = true },
	"reads-stay-on":          func(h *readHost) { h.r.SetOffloads(replica.NoOffloads) },
}

func TestTheKernelStopsAnsweringWithItsReplica(t *testing.T) {
	for name, event := range endsOfReads {
		if wrong := answersAfter(event); wrong != "" {
			t.Errorf("%s: %s", name, wrong)
		}
	}
}

// Programs of earlier versions fail on a name that they do not know.
func TestJSONNamesOnlyTheFirstOffloads(t *testing.T) {
	for set, want := range map[replica.Offloads]string{
		replica.AllOffloads: "all", replica.AllOffloads &^ replica.OffloadRead: "all",
		replica.OffloadRead: "none", replica.OffloadRead | replica.OffloadQuorum: "quorum",
	} {
		if got, err := set.MarshalText(); err != nil || string(got) != want {
			t.Errorf("%v is %q, want %q: %v", set, got, want, err)
		}
	}
}
