//go:build linux

package bpf

import (
	"bytes"
	"errors"
	"fmt"
	"testing"
	"unsafe"

	"github.com/anodekv/anode/bpf/hostile"
	"github.com/anodekv/anode/bpf/model"
	"github.com/anodekv/anode/internal/wire"
)

const (
	hostilePackets = 100_000 // over all hooks
	// hostileSeed is that of the attack on the first hook. Another one is another attack.
	hostileSeed = 7
	// hostileEvery is how often the counters are read: it takes longer than a packet.
	hostileEvery = 500
	// hostileSlots are the places of the follower's log: room for what it holds and for more.
	hostileSlots = 8
)

// TestSlowNothingHostileIsTaken sends a follower and a leader the packets of an attacker without a
// key. No packet may change the state, and the only replies are acknowledgements of entries that
// the follower has stored, to the leader's address. The model must agree for every packet.
func TestSlowNothingHostileIsTaken(t *testing.T) {
	for i := range len(families) * len(hooks) {
		f, h := families[i/len(hooks)], hooks[i%len(hooks)]
		t.Run(f.name+"/"+h.name, func(t *testing.T) {
			b := besiege(t, f, h)
			before := b.memory()
			seed := hostileSeed + uint64(i)
			a := f.attacker(seed)
			seen := map[string]int{}
			each := hostilePackets / len(hooks)
			if f == ipv6 {
				each /= 4 // the checks of the frame are the same
			}
			for i := range each {
				p := a.Next()
				reason, err := b.attack(p)
				if err == nil && !bytes.Equal(before, b.memory()) {
					err = errors.New("the memory has changed")
				}
				if err == nil && i%hostileEvery == hostileEvery-1 {
					err = b.counted(uint64(i + 1))
				}
				if err != nil {
					t.Fatalf("packet %d of seed %d, %s: %v\n%x", i, seed, p.Kind, err, p.Bytes)
				}
				seen[fmt.Sprintf("%-18s%v", p.Kind, reason)]++
			}
			for _, kind := range hostile.Kinds() {
				if n := each / len(hostile.Kinds()); b.drawn[kind] < n {
					t.Errorf("%s: %d packets, want %d", kind, b.drawn[kind], n)
				}
			}
			t.Log(seen)
			b.relieve()
		})
	}
}

// besieged is a follower and a leader in one kernel, and their models, after some regular traffic.
type besieged struct {
	t                *testing.T
	family           *family
	hook             hook
	kernel           *Kernel
	follower, leader *Slot
	machine          *model.Machine
	models           [2]*model.Slot
	sent             uint64 // before the attack
	drawn            map[string]int
	answer           []byte
}

func besiege(t *testing.T, f *family, h hook) *besieged {
	k := loadKernelFor(t, Options{LogSlots: hostileSlots})
	b := &besieged{t: t, family: f, hook: h, kernel: k, machine: model.NewMachine(hostileSlots), drawn: map[string]int{}}
	b.follower = f.open(t, k, hostile.Addr(hostile.Follower), hostile.Shard)
	b.leader = f.open(t, k, hostile.Addr(hostile.Leader), hostile.Shard)
	b.models = [2]*model.Slot{b.machine.Open(model.Key(b.follower.key)), b.machine.Open(model.Key(b.leader.key))}
	follow, lead := f.config(hostileConfig(hostile.Follower)), f.config(hostileConfig(hostile.Leader))
	if err := errors.Join(b.follower.Arm(follow, hostile.Base), b.leader.Lead(lead, make([]wire.Op, hostile.Members), hostile.Last)); err != nil {
		t.Fatal(err)
	}
	b.models[0].Arm(toModel(follow), hostile.Base)
	b.models[1].Lead(toModel(lead), make([]wire.Op, hostile.Members), hostile.Last)
	for _, p := range hostile.Genuine() {
		if _, err := b.run(f.packet(p)); err != nil {
			t.Fatal(err)
		}
		b.sent++
	}
	if last, _ := b.follower.Armed(); last != hostile.Held || b.leader.Chosen() != hostile.Base+4 {
		t.Fatalf("the follower holds %d ops, the leader knows %d to be chosen", last, b.leader.Chosen())
	}
	return b
}

func hostileConfig(self wire.ReplicaID) Config {
	c := Config{Cluster: hostile.Cluster, View: hostile.View, Self: self, Leader: hostile.Leader, Key: hostile.Key, ClientKey: hostile.ClientKey, Proposals: true}
	for r := range wire.ReplicaID(hostile.Members) {
		c.Members = append(c.Members, Member{hostile.Addr(r), hostile.Incarnation(r)})
	}
	return c
}

// run gives a packet to program and model, and compares the results.
func (b *besieged) run(p []byte) (model.Verdict, error) {
	b.machine.Now++
	v, out := b.hook.run(b.t, b.kernel, p)
	want, answer := b.machine.Ingress(p)
	b.answer = p
	if want == model.Answer {
		b.answer = answer
	}
	if v != want || !bytes.Equal(out, b.answer) {
		return v, fmt.Errorf("verdict %d, the model %d\nout   %x\nmodel %x", v, want, out, b.answer)
	}
	return v, nil
}

// attack runs a hostile packet, and returns the reason under which the model counted it.
func (b *besieged) attack(p hostile.Packet) (reason model.Reason, err error) {
	b.drawn[p.Kind]++
	counts, states := b.counts(), [2]modelState{state(b.models[0]), state(b.models[1])}
	v, err := b.run(p.Bytes)
	if err != nil {
		return 0, err
	}
	for i, s := range b.models {
		if now := state(s); now != states[i] {
			return 0, fmt.Errorf("the model was %v and is %v", states[i], now)
		}
	}
	total := uint64(0)
	for r, n := range b.counts() {
		if total += n - counts[r]; n != counts[r] {
			reason = model.Reason(r)
		}
	}
	switch {
	case total != 1:
		return reason, fmt.Errorf("the model counted it %d times", total)
	case p.Answer != nil:
		return reason, b.answered(v, p.Answer)
	case p.Again && v == model.Consume, v == model.Pass:
		return reason, nil
	}
	return reason, fmt.Errorf("verdict %d", v)
}

// answered checks a reply: the acknowledgement of a stored entry or the answer to a read-index
// probe, to the leader.
func (b *besieged) answered(v model.Verdict, frame []byte) error {
	if v != model.Answer {
		return fmt.Errorf("verdict %d for what may be answered", v)
	}
	f := b.family
	want := hostile.Wrap(f.addr(hostile.Addr(hostile.Follower)), f.addr(hostile.Addr(hostile.Leader)), frame)
	if !bytes.Equal(f.addresses(b.answer), f.addresses(want)) || !bytes.Equal(b.answer[f.udpAt:], want[f.udpAt:]) {
		return fmt.Errorf("answered %x, want %x", b.answer, want)
	}
	return nil
}

// counts returns the sum of the model's counters.
func (b *besieged) counts() (sum [model.Reasons]uint64) {
	for r := range sum {
		sum[r] = b.models[0].Counts[r] + b.models[1].Counts[r] + b.machine.Elsewhere[r]
	}
	return sum
}

// counted compares the programs' counters with the model's, and their sum with the number of
// packets.
func (b *besieged) counted(attacked uint64) error {
	total := uint64(0)
	for i, s := range []*Slot{b.follower, b.leader} {
		got, err := s.Counters()
		if err = errors.Join(err, compareCounts(got, b.models[i].Counts)); err != nil {
			return err
		}
		for _, n := range got {
			total += n
		}
	}
	got, err := b.kernel.Elsewhere()
	if err = errors.Join(err, compareCounts(got, b.machine.Elsewhere)); err != nil {
		return err
	}
	for _, n := range got {
		total += n
	}
	if want := b.sent + attacked; total != want {
		return fmt.Errorf("counted %d packets of %d", total, want)
	}
	return nil
}

// memory returns all shared memory except the time of the last acknowledgement, which a
// retransmitted acknowledgement changes.
func (b *besieged) memory() (all []byte) {
	for _, s := range []*Slot{b.follower, b.leader} {
		control := *s.control
		control.AckedAt = 0
		all = append(all, bytesOf(&control)...)
		for i := range configsPerSlot {
			all = append(all, bytesOf(&b.kernel.configs.of[int(s.index)*configsPerSlot+i])...)
		}
		all = append(all, s.records.bytes...)
		all = append(all, bytesOf(s.cells)...)
	}
	return all
}

func bytesOf[T any](v *T) []byte { return unsafe.Slice((*byte)(unsafe.Pointer(v)), unsafe.Sizeof(*v)) }

// modelState is the state of a model that no packet may change.
type modelState struct {
	words [7]model.StateWord
	wake  model.Wake
	cells [wire.MaxReplicas]model.StateWord
	tags  [hostileSlots]model.StateWord
}

func state(s *model.Slot) modelState {
	m := modelState{words: [7]model.StateWord{s.State, s.Released, s.Proposals, s.ProposalsReleased, s.LeadState, s.LeadLast, s.ChosenMark}, wake: s.Wake, cells: s.Cell}
	for i := range m.tags {
		m.tags[i] = s.Log[i].Tag
	}
	return m
}

// relieve delivers the packets that the attacker had held back. They are accepted, which shows that
// the replicas were able to accept packets.
func (b *besieged) relieve() {
	for _, p := range hostile.Caught() {
		if _, err := b.run(b.family.packet(p)); err != nil {
			b.t.Error(err)
		}
	}
	var got [][]byte
	b.follower.Drain(func(f wire.Frame) { got = append(got, hostile.Seal(f)) })
	if !bytes.Equal(got[0], hostile.Seal(hostile.Propose(1))) {
		b.t.Errorf("the proposal is %x", got[0])
	}
	got = got[1:]
	for i, frame := range got {
		if !bytes.Equal(frame, hostile.Seal(hostile.Accept(hostile.Base+wire.Op(i+1)))) {
			b.t.Errorf("op %d: %x", i+1, frame)
		}
	}
	if len(got) != int(hostile.Held-hostile.Base)+1 || b.leader.Chosen() != hostile.Base+8 {
		b.t.Errorf("%d ops were stored, op %d is chosen", len(got), b.leader.Chosen())
	}
}

// A new generation can have a new key. Frames with a MAC under the old one are passed up.
func TestKeysChangeWithTheGeneration(t *testing.T) {
	for _, h := range hooks {
		t.Run(h.name, func(t *testing.T) {
			k := loadKernelFor(t, Options{LogSlots: hostileSlots})
			s, l := open(t, k, Key{replicaAddr(1), testShard}), open(t, k, Key{replicaAddr(0), testShard})
			follow, lead := testConfig(3, 1), testConfig(3, 0)
			for change := range 2 {
				last := wire.Op(change)
				before := follow
				follow.Key[15], lead.Key[15], before.Key[15] = byte(change), byte(change), byte(1-change)
				s.Fence()
				s.Drain(func(wire.Frame) {})
				if err := errors.Join(s.Arm(follow, last), l.Lead(lead, make([]wire.Op, 3), last+1)); err != nil {
					t.Fatal(err)
				}
				entry := func(c Config) []byte { return toFollower(accept(c, testShard, last+1, nil)) }
				if v, _ := h.run(t, k, entry(before)); v != model.Pass {
					t.Errorf("change %d: an entry under another key: verdict %d", change, v)
				}
				if v, _ := h.run(t, k, toLeader(before, 1, last+1)); v != model.Pass || l.Chosen() != 0 {
					t.Errorf("change %d: an acknowledgement under another key: verdict %d, op %d is chosen", change, v, l.Chosen())
				}
				v, out := h.run(t, k, entry(follow))
				if v != model.Answer || !wire.NewKey(follow.Key).Verify(out[42:]) {
					t.Errorf("change %d: an entry under the present key: verdict %d, %x", change, v, out)
				}
				if v, _ := h.run(t, k, toLeader(lead, 1, last+1)); v != model.Pass || l.Chosen() != last+1 {
					t.Errorf("change %d: an acknowledgement under the present key: verdict %d, op %d is chosen", change, v, l.Chosen())
				}
			}
		})
	}
}
