package model

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"net/netip"
	"slices"
	"testing"

	"github.com/anodekv/anode/internal/wire"
)

// Each scenario checks one rule of the programs, and must fail on the mutant that breaks it.

func TestScenarios(t *testing.T) {
	for name, scenario := range map[string]func() error{
		"nothing is acknowledged that is not stored": nothingUnstoredIsAcknowledged,
		"a fence stands":                            aFenceStands,
		"an acknowledgement that jumps counts":      aJumpCounts,
		"what is stale counts nothing":              staleCountsNothing,
		"what is forged counts nothing":             forgedCountsNothing,
		"answers carry the op of their own packet":  answersCarryTheirOwnOp,
		"nothing hostile is taken":                  nothingHostileIsTaken,
		"a later generation has its own ops":        aLaterGenerationHasItsOwnOps,
		"answers are of the generation that claims": answersAreOfTheirGeneration,
		"a fenced replica confirms nothing":         aFencedReplicaConfirmsNothing,
		"no client is answered behind a fence":      noClientIsAnsweredBehindAFence,
		"what is recorded is read before a vote":    whatIsRecordedIsRead,
	} {
		if err := scenario(); err != nil {
			t.Errorf("%s: %v", name, err)
		}
	}
}

const shard = wire.ShardID(3)

func addr(i int) wire.Addr {
	return netip.AddrPortFrom(netip.AddrFrom4([4]byte{10, 0, 0, byte(i)}), 7000)
}

func config(n int, self wire.ReplicaID) Config {
	c := Config{Cluster: 1, View: 4 * 9, Self: self, Key: wire.NewKey([wire.KeySize]byte{1})}
	for i := range n {
		c.Members = append(c.Members, Member{addr(i), wire.Incarnation(i + 1)})
	}
	return c
}

func sealed(c Config, f wire.Frame) []byte {
	f.Cluster, f.Shard = c.Cluster, shard
	b, err := f.Append(nil)
	if err != nil {
		panic(err)
	}
	c.Key.Seal(b)
	return b
}

func acceptOf(c Config, op wire.Op, size int) []byte {
	return sealed(c, wire.Frame{Header: wire.Header{Kind: wire.KindAccept, View: c.View, Op: op,
		Sender: 0, Incarnation: 1}, Body: make([]byte, size)})
}

func acceptedOf(c Config, from wire.ReplicaID, op wire.Op) []byte {
	return sealed(c, wire.Frame{Header: wire.Header{Kind: wire.KindAccepted, View: c.View, Op: op,
		Sender: from, Incarnation: wire.Incarnation(from) + 1}})
}

func follower(logSlots int) (*Machine, *Slot, Config) {
	m := NewMachine(logSlots)
	s := m.Open(Key{addr(1), shard})
	c := config(3, 1)
	s.Arm(c, 0)
	return m, s, c
}

func leader(n int) (*Machine, *Slot, Config) {
	m := NewMachine(1)
	s := m.Open(Key{addr(0), shard})
	c := config(n, 0)
	s.Lead(c, make([]wire.Op, n), 100)
	return m, s, c
}

// answered returns the op that a reply acknowledges.
func answered(answer []byte) wire.Op { return wire.Op(binary.LittleEndian.Uint64(answer[32:])) }

// nothingUnstoredIsAcknowledged sends entries of all sizes repeatedly, until the log is full.
func nothingUnstoredIsAcknowledged() error {
	m, s, c := follower(2)
	for op := wire.Op(1); op <= 5; op++ {
		for _, size := range []int{MaxEntry + 1, MaxEntry + 1, 10, 10} {
			if v, answer := m.Datagram(addr(0), addr(1), acceptOf(c, op, size)); v == Answer {
				if place := s.place(Offset(answered(answer))); place.Tag != Pack(s.State.Generation(), Offset(op)) {
					return fmt.Errorf("op %d was acknowledged, its place holds %x", op, uint64(place.Tag))
				}
			}
		}
	}
	return nil
}

// aFenceStands fences the slot between the checks of an op and its claim.
func aFenceStands() error {
	m, s, c := follower(4)
	for op := wire.Op(1); op <= 2; op++ {
		m.Datagram(addr(0), addr(1), acceptOf(c, op, 10))
	}
	fenced := wire.Op(0)
	m.Between = func() { fenced = s.Fence() }
	v, _ := m.Datagram(addr(0), addr(1), acceptOf(c, 3, 10))
	if !s.State.Fenced() || wire.Op(s.State.Op()) != fenced || v != Pass {
		return fmt.Errorf("fenced at op %d, then the word is %x, verdict %d", fenced, uint64(s.State), v)
	}
	m.Datagram(addr(0), addr(1), acceptOf(c, 2, 10))
	if n := s.Drain(func(wire.Frame) {}); wire.Op(n) != fenced {
		return fmt.Errorf("fenced at op %d, drained %d", fenced, n)
	}
	return nil
}

// aJumpCounts compares the chosen op with the f-th largest acknowledgement. Packets that are passed
// up may be lost: user space reads the chosen op and the cells.
func aJumpCounts() error {
	m, s, c := leader(5)
	acked := make([]wire.Op, 5)
	for _, a := range []struct {
		from wire.ReplicaID
		op   wire.Op
	}{{1, 1}, {2, 2}, {3, 9}, {4, 7}, {1, 8}, {2, 8}, {4, 9}, {4, 3}} {
		before := s.Chosen()
		v, _ := m.Datagram(addr(int(a.from)), addr(0), acceptedOf(c, a.from, a.op))
		acked[a.from] = max(acked[a.from], a.op)
		sorted := slices.Sorted(slices.Values(acked[1:]))
		if want := sorted[len(sorted)-2]; s.Chosen() != want {
			return fmt.Errorf("acknowledged %v, chosen %d", acked[1:], s.Chosen())
		}
		if passed := v == Pass; passed != (s.Chosen() != before) {
			return fmt.Errorf("chosen %d after %d, verdict %d", s.Chosen(), before, v)
		}
	}
	if fmt.Sprint(s.Acks(nil)) != fmt.Sprint(acked) {
		return fmt.Errorf("acknowledged %v, cells %v", acked, s.Acks(nil))
	}
	return nil
}

func untouched(s *Slot, what string) error {
	for i, cell := range s.Cell {
		if cell.Op() != 0 {
			return fmt.Errorf("%s: cell %d holds op %d", what, i, cell.Op())
		}
	}
	if s.Chosen() != 0 {
		return fmt.Errorf("%s: chosen %d", what, s.Chosen())
	}
	return nil
}

func staleCountsNothing() error {
	m, s, c := leader(3)
	old := c
	old.View--
	m.Datagram(addr(1), addr(0), acceptedOf(old, 1, 5))
	if err := untouched(s, "an older view"); err != nil {
		return err
	}
	// A CPU that was stalled between its checks and its cell finds the cell renewed.
	m.Between = func() {
		m.Between = nil
		next := c
		next.View++
		s.Lead(next, make([]wire.Op, 3), 100)
	}
	m.Datagram(addr(1), addr(0), acceptedOf(c, 1, 5))
	return untouched(s, "a view that ended meanwhile")
}

func forgedCountsNothing() error {
	m, s, c := leader(3)
	for _, from := range []wire.ReplicaID{0, 3, 8, 9, 64, wire.ClientSender} {
		m.Datagram(addr(1), addr(0), acceptedOf(c, from, 5))
		if err := untouched(s, from.String()); err != nil {
			return err
		}
	}
	m.Datagram(addr(2), addr(0), acceptedOf(c, 1, 5))
	if err := untouched(s, "another's address"); err != nil {
		return err
	}
	forged := acceptedOf(c, 1, 5)
	forged[60]++
	m.Datagram(addr(1), addr(0), forged)
	return untouched(s, "a wrong code")
}

// answersCarryTheirOwnOp lets another CPU handle a packet between the checks of another one and its
// reply.
func answersCarryTheirOwnOp() error {
	m, _, c := follower(8)
	for op := wire.Op(1); op <= 4; op++ {
		m.Datagram(addr(0), addr(1), acceptOf(c, op, 10))
	}
	m.Between = func() {
		m.Between = nil
		m.Datagram(addr(0), addr(1), acceptOf(c, 4, 10))
	}
	if _, answer := m.Datagram(addr(0), addr(1), acceptOf(c, 2, 10)); answered(answer) != 2 {
		return fmt.Errorf("op 2 was answered with op %d", answered(answer))
	}
	return nil
}

// aLaterGenerationHasItsOwnOps runs a follower and a leader in a generation whose ops fit a state
// word only relative to its base.
func aLaterGenerationHasItsOwnOps() error {
	for _, generation := range []wire.Generation{1, 2, wire.LastGeneration} {
		base := generation.Base()
		m, c, l := NewMachine(4), config(3, 1), config(3, 0)
		c.View, l.View = generation.Epoch().First()+3, generation.Epoch().First()+3
		f, s := m.Open(Key{addr(1), shard}), m.Open(Key{addr(0), shard})
		f.Arm(c, base)
		s.Lead(l, make([]wire.Op, 3), base)
		for _, op := range []wire.Op{0, 1, base, base - 1, base + 2, base - 1<<44 + 1, base + 1<<44, base + 1<<44 + 1, base + 1<<48 + 1} {
			if v, _ := m.Datagram(addr(0), addr(1), acceptOf(c, op, 10)); v != Pass || f.Pending() != 0 {
				return fmt.Errorf("generation %d: op %d of another generation, or out of turn: verdict %d", generation, op, v)
			}
		}
		for op := base + 1; op <= base+3; op++ {
			v, answer := m.Datagram(addr(0), addr(1), acceptOf(c, op, 10))
			if v != Answer || answered(answer) != op {
				return fmt.Errorf("generation %d: op %d: verdict %d", generation, op, v)
			}
			s.Extend(op)
			m.Datagram(addr(1), addr(0), answer)
			if s.Chosen() != op || s.Acks(nil)[1] != op {
				return fmt.Errorf("generation %d: op %d was acknowledged, chosen %d, cells %v", generation, op, s.Chosen(), s.Acks(nil))
			}
		}
		if f.Claim(4) || !f.Claim(base+4) {
			return fmt.Errorf("generation %d: the next op, and only it, can be claimed", generation)
		}
		var got []wire.Op
		if end := f.Fence(); end != base+4 {
			return fmt.Errorf("generation %d: fenced at %d", generation, end)
		}
		f.Drain(func(f wire.Frame) { got = append(got, f.Op-base) })
		if fmt.Sprint(got) != "[1 2 3]" {
			return fmt.Errorf("generation %d: drained %v", generation, got)
		}
	}
	return nil
}

// answersAreOfTheirGeneration ends the generation after the claim of an op, and overwrites its
// configuration before the reply.
func answersAreOfTheirGeneration() error {
	m, s, c := follower(8)
	later := c
	later.Members = slices.Clone(c.Members)
	later.Members[1].Incarnation++
	m.Behind = func() {
		m.Behind = nil
		for range 2 {
			s.Fence()
			s.Drain(func(wire.Frame) {})
			s.Arm(later, 1)
		}
	}
	_, answer := m.Datagram(addr(0), addr(1), acceptOf(c, 1, 10))
	f, _, _, err := wire.Parse(answer)
	if err != nil || f.Incarnation != c.Members[1].Incarnation {
		return fmt.Errorf("incarnation %d acknowledges what incarnation %d has stored (%v)", f.Incarnation, c.Members[1].Incarnation, err)
	}
	return nil
}

func TestWordsComeToTheirEnd(t *testing.T) {
	m, s, c := follower(8)
	m.OpMax = 6
	var got []Verdict
	for op := wire.Op(1); op <= 7; op++ {
		v, _ := m.Datagram(addr(0), addr(1), acceptOf(c, op, 10))
		got = append(got, v)
	}
	if !slices.Equal(got, []Verdict{Answer, Answer, Answer, Answer, Answer, Answer, Pass}) || s.Claim(7) {
		t.Errorf("verdicts %v; what is beyond the word cannot be claimed", got)
	}
	if !s.Exhausted(1) || s.Exhausted(0) {
		t.Error("at its last op the word is worn, with a margin")
	}
	if s.Fence(); s.Exhausted(1) {
		t.Error("a word that is fenced needs no fence")
	}
}

func TestClaimedOpsAreSkipped(t *testing.T) {
	m, s, c := follower(8)
	send := func(op wire.Op) { m.Datagram(addr(0), addr(1), acceptOf(c, op, 1)) }
	send(1)
	if s.Claim(3) || !s.Claim(2) {
		t.Error("the next op, and only it, can be claimed")
	}
	send(3)
	var got []wire.Op
	s.Drain(func(f wire.Frame) { got = append(got, f.Op) })
	if fmt.Sprint(got) != "[1 3]" {
		t.Errorf("drained %v", got)
	}
}

func TestBroadcastGoesToEveryOtherMember(t *testing.T) {
	m, s, c := leader(5)
	f := acceptOf(c, 9, 30)
	f[6] = byte(wire.FlagBroadcast)
	to, out := m.Broadcast(addr(0), f)
	if fmt.Sprint(to) != fmt.Sprint([]wire.Addr{addr(1), addr(2), addr(3), addr(4)}) || !c.Key.Verify(out) || out[6] != 0 {
		t.Errorf("went to %v, flags %d", to, out[6])
	}
	s.Retire()
	if to, _ := m.Broadcast(addr(0), f); len(to) != 0 {
		t.Errorf("without a leader it went to %v", to)
	}
}

// aFencedReplicaConfirmsNothing sends read-index probes to a follower: armed, fenced between the
// checks and the reply, fenced, and armed in a later view. A reply after a fence could confirm a
// read although another replica leads.
func aFencedReplicaConfirmsNothing() error {
	m, s, c := follower(4)
	probe := func(c Config) []byte {
		return sealed(c, wire.Frame{Header: wire.Header{Kind: wire.KindReadIndexProbe, View: c.View, Chosen: 7, Sender: 0, Incarnation: 1}})
	}
	want := sealed(c, wire.Frame{Header: wire.Header{Kind: wire.KindReadIndexReply, View: c.View, Chosen: 7, Sender: 1, Incarnation: 2}})
	if v, answer := m.Datagram(addr(0), addr(1), probe(c)); v != Answer || !bytes.Equal(answer, want) || s.AckedAt != 0 {
		return fmt.Errorf("armed: verdict %d, %x, acknowledged at %v", v, answer, s.AckedAt)
	}
	m.Between = func() { s.Fence() }
	if v, _ := m.Datagram(addr(0), addr(1), probe(c)); v != Pass {
		return fmt.Errorf("fenced meanwhile: verdict %d", v)
	}
	m.Between = nil
	if v, _ := m.Datagram(addr(0), addr(1), probe(c)); v != Pass {
		return fmt.Errorf("fenced: verdict %d", v)
	}
	later := c
	later.View += 3
	s.Drain(func(wire.Frame) {})
	s.Arm(later, 0)
	if v, _ := m.Datagram(addr(0), addr(1), probe(c)); v != Pass {
		return fmt.Errorf("armed in a later view: verdict %d", v)
	}
	return nil
}

// whatIsRecordedIsRead sends proposals, some of which conflict, and fences the slot between the
// checks of the last one and its claim. User space finds what was answered, and no conflict.
func whatIsRecordedIsRead() error {
	m, s, c := follower(16)
	s.Fence()
	c.Proposals, c.Taken = true, []wire.Cell{9}
	s.Arm(c, 0)
	var answered, drained []uint64
	for seq, cell := range []wire.Cell{1, 2, 1, 9, 3, 4} {
		if seq == 5 {
			m.Between = func() { s.Fence() }
		}
		p := wire.Proposal{ProposalID: wire.ProposalID{Seq: uint64(seq)}, Command: []byte{1}}
		for i := range p.Cells {
			p.Cells[i] = cell
		}
		f := wire.Frame{Header: wire.Header{Kind: wire.KindPropose, Cluster: c.Cluster, Shard: shard, Sender: wire.ClientSender}, Body: p.Append(nil)}
		b, err := f.Append(nil)
		if err != nil {
			return err
		}
		if v, answer := m.Datagram(addr(99), addr(1), b); v == Answer {
			noted, _ := wire.ParseNoted(answer[wire.HeaderSize:])
			answered = append(answered, noted.Seq)
		}
	}
	want := []uint64{0, 1, 4}
	if !slices.Equal(answered, want) {
		return fmt.Errorf("answered %d, want %d", answered, want)
	}
	s.Drain(func(f wire.Frame) {
		p, _ := wire.ParseProposal(f.Body)
		drained = append(drained, p.Seq)
	})
	if !slices.Equal(drained, want) {
		return fmt.Errorf("answered %d, drained %d", answered, drained)
	}
	return nil
}

func noClientIsAnsweredBehindAFence() error {
	m, s, c := follower(16)
	want := wire.Confirmation{Tag: 1, Number: 2, Asked: 3}
	question := sealed(Config{Cluster: c.Cluster}, wire.Frame{Header: wire.Header{Kind: wire.KindConfirm, Sender: wire.ClientSender}, Body: want.Append(nil)})
	want.View, want.Incarnation = c.View, 2
	if _, answer := m.Datagram(addr(99), addr(1), question); len(answer) != len(question) || !bytes.HasSuffix(answer, want.Append(nil)) {
		return fmt.Errorf("the answer is %x", answer)
	}
	m.Between = func() { s.Fence() }
	for _, when := range []string{"during", "after"} {
		if v, _ := m.Datagram(addr(99), addr(1), question); v != Pass {
			return fmt.Errorf("a question %s the fence is answered", when)
		}
	}
	return nil
}
