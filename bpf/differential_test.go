//go:build linux

package bpf

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/anodekv/anode/bpf/model"
	"github.com/anodekv/anode/internal/wire"
	sealing "github.com/anodekv/anode/internal/wire/seal"
)

const (
	differentialSeeds = 60
	differentialSteps = 500
)

// TestSlowModelAndProgramsAgree gives random packets and calls of user space to the programs and to
// the model. After every step verdicts, replies and state must be equal.
func TestSlowModelAndProgramsAgree(t *testing.T) {
	t.Run(ipv4.name, func(t *testing.T) { compareWithModel(t, ipv4, differentialSeeds) })
	t.Run(ipv6.name, func(t *testing.T) { compareWithModel(t, ipv6, differentialSeeds/3) })
}

func compareWithModel(t *testing.T, f *family, seeds uint64) {
	namespace(t)
	seen := Counters{}
	k := loadKernelFor(t, Options{LogSlots: 8})
	for seed := uint64(1); seed <= seeds; seed++ {
		w := newTwins(t, k, f, seed)
		for step := range differentialSteps {
			what := w.step()
			if err := w.compare(); err != nil {
				t.Fatalf("seed %d, step %d, %s: %v", seed, step, what, err)
			}
		}
		w.close(&seen)
	}
	// What the model can say must have been said: a test that never comes there compares nothing.
	impossible := map[Reason]bool{
		0: true, Reason(kernelReasonREASON_UNREADABLE): true, Reason(kernelReasonREASON_NO_LOG): true,
		Reason(kernelReasonREASON_CONTENDED): true, Reason(kernelReasonREASON_RACED): true,
		Reason(kernelReasonREASON_UNANSWERED): true, Reason(kernelReasonREASON_OLD_CELL): true,
		Reason(kernelReasonREASON_SEGMENTED): true, Reason(kernelReasonREASON_CLONE_FAILED): true,
	}
	for i, n := range seen[:ReasonReadHit] { // TestModelAndProgramsAgreeOnReads has the rest
		t.Logf("%-18v %d", Reason(i), n)
		if r := Reason(i); n == 0 != impossible[r] {
			t.Errorf("%v was counted %d times", r, n)
		}
	}
}

// twins has the programs and the model in the same state: a follower and the leader of one shard,
// and a follower of another shard at the address of the first. Keys, configurations and packets are
// drawn for IPv4, and translated when they are used.
type twins struct {
	t       *testing.T
	rng     *rand.Rand
	family  *family
	kernel  *Kernel
	machine *model.Machine
	pairs   []*pair
	sent    [][]byte // for replays
}

// pair is a slot in both.
type pair struct {
	key     Key
	self    wire.ReplicaID
	real    *Slot
	model   *model.Slot
	follow  Config // of the last arm
	lead    Config
	ackedAt [2]wire.Time
}

// newTwins opens slots. Their generations continue those of earlier owners, so the model begins
// with them.
func newTwins(t *testing.T, k *Kernel, f *family, seed uint64) *twins {
	w := &twins{t: t, rng: rand.New(rand.NewPCG(seed, 1)), family: f, kernel: k, machine: model.NewMachine(8)}
	elsewhere, err := k.Elsewhere()
	if err != nil {
		t.Fatal(err)
	}
	w.machine.Elsewhere = elsewhere
	for _, p := range []*pair{
		{key: Key{replicaAddr(1), testShard}, self: 1},
		{key: Key{replicaAddr(0), testShard}, self: 0},
		{key: Key{replicaAddr(1), testShard + 1}, self: 1},
	} {
		key := Key{f.addr(p.key.Addr), p.key.Shard}
		s, err := openOnLoopback(k, key)
		if err != nil {
			t.Fatal(err)
		}
		p.real, p.model = s, w.machine.Open(model.Key(key))
		p.model.State, p.model.LeadState = model.StateWord(s.control.State), model.StateWord(s.control.Lead)
		p.model.Proposals = model.StateWord(s.control.Proposals)
		w.pairs = append(w.pairs, p)
		w.arm(p)
		w.lead(p)
	}
	return w
}

func (w *twins) close(seen *Counters) {
	all := []Counters{w.machine.Elsewhere}
	for _, p := range w.pairs {
		c, err := p.real.Counters()
		if err != nil {
			w.t.Fatal(err)
		}
		all = append(all, c)
		if err := p.real.Close(); err != nil {
			w.t.Fatal(err)
		}
	}
	for _, c := range all {
		for i, n := range c {
			seen[i] += n
		}
	}
}

// config draws a configuration.
func (w *twins) config(self wire.ReplicaID) Config {
	c := testConfig(3+2*w.rng.IntN(3), self)
	c.View += wire.View(w.rng.IntN(2)) + wire.Generation(w.rng.IntN(3)/2*(1+w.rng.IntN(1<<16-1))).Epoch().First() // mostly the first
	c.Leader = wire.ReplicaID(w.rng.IntN(4) / 3 * 2)                                                              // mostly 0
	for i := range c.Members {
		c.Members[i].Incarnation += wire.Incarnation(w.rng.IntN(2))
	}
	if w.rng.IntN(3) == 0 {
		c.Key = [wire.KeySize]byte{}
	}
	c.Proposals = w.rng.IntN(4) != 0
	if c.ClientKey = testClientKey; w.rng.IntN(3) == 0 {
		c.ClientKey = [wire.KeySize]byte{}
	}
	if c.Decrypts = w.rng.IntN(4) != 0; w.rng.IntN(2) == 0 {
		c.NoteMaster, c.Bootstrap = [wire.KeySize]byte{byte(w.rng.IntN(2)), 15: 1}, w.rng.Uint64()
	}
	for w.rng.IntN(3) == 0 {
		c.Taken = append(c.Taken, w.cell())
	}
	return c
}

// cell draws a cell. There are few, so that some proposals conflict.
func (w *twins) cell() wire.Cell { return wire.CellMask - wire.Cell(w.rng.IntN(80)) }

func toModel(c Config) model.Config {
	m := model.Config{Cluster: c.Cluster, View: c.View, Self: c.Self, Leader: c.Leader, Key: wire.NewKey(c.Key),
		ClientKey: wire.NewKey(c.ClientKey), Proposals: c.Proposals, Taken: c.Taken,
		Decrypts: c.Decrypts, NoteMaster: wire.NewKey(c.NoteMaster), Bootstrap: c.Bootstrap,
		ProofKey: wire.NewKey(c.ProofKey), AnswerBytes: c.AnswerBytes}
	for _, member := range c.Members {
		m.Members = append(m.Members, model.Member(member))
	}
	return m
}

// opNear returns an op near the beginning of a view's generation.
func opNear(v wire.View, n int) wire.Op { return v.Epoch().Base() + wire.Op(n) }

func (w *twins) arm(p *pair) {
	p.real.Fence()
	p.model.Fence()
	w.drain(p)
	p.follow = w.config(p.self)
	last := opNear(p.follow.View, w.rng.IntN(30))
	if err := p.real.Arm(w.family.config(p.follow), last); err != nil {
		w.t.Fatal(err)
	}
	p.model.Arm(toModel(w.family.config(p.follow)), last)
}

func (w *twins) lead(p *pair) {
	p.lead = w.config(p.self)
	end := w.rng.IntN(30)
	last := opNear(p.lead.View, end)
	acked := make([]wire.Op, len(p.lead.Members))
	for i := range acked {
		if n := w.rng.IntN(end + 1); n > 0 { // 0 stands for nothing
			acked[i] = opNear(p.lead.View, n)
		}
	}
	if err := p.real.Lead(w.family.config(p.lead), acked, last); err != nil {
		w.t.Fatal(err)
	}
	p.model.Lead(toModel(w.family.config(p.lead)), acked, last)
	for i := range wire.ReplicaID(wire.MaxReplicas) {
		p.real.SetNeighbour(i, nil)
		p.model.Neighbours[i] = nil
		if w.rng.IntN(8) != 0 {
			h := model.Hardware{2, 0, 0, 0, 0, byte(i)}
			p.real.SetNeighbour(i, h[:])
			p.model.Neighbours[i] = &h
		}
	}
}

// drain drains both, and compares the frames.
func (w *twins) drain(p *pair) {
	var got, want [][]byte
	encode := func(to *[][]byte) func(wire.Frame) {
		return func(f wire.Frame) {
			b, err := f.Append(nil)
			if err != nil {
				w.t.Fatal(err)
			}
			*to = append(*to, b)
		}
	}
	p.real.Drain(encode(&got))
	p.model.Drain(encode(&want))
	if fmt.Sprintf("%x", got) != fmt.Sprintf("%x", want) {
		w.t.Fatalf("drained\n%x, the model\n%x", got, want)
	}
}

// step does one random thing to both.
func (w *twins) step() string {
	p := w.pairs[w.rng.IntN(len(w.pairs))]
	if _, armed := p.real.Armed(); !armed && w.rng.IntN(6) == 0 {
		w.arm(p)
		return "arm"
	}
	if p.model.LeadState.Fenced() && w.rng.IntN(6) == 0 {
		w.lead(p)
		return "lead"
	}
	switch w.rng.IntN(60) {
	case 0:
		w.arm(p)
		return "arm"
	case 1:
		w.lead(p)
		return "lead"
	case 2:
		p.real.Fence()
		p.model.Fence()
		return "fence"
	case 3:
		p.real.Retire()
		p.model.Retire()
		return "retire"
	case 4:
		w.drain(p)
		return "drain"
	case 5:
		cells := []wire.Cell{w.cell(), w.cell()}
		if got, want := p.real.Take(cells), p.model.Take(cells); got != want {
			w.t.Fatalf("took the cells %d: %v, the model %v", cells, got, want)
		}
		return "take"
	case 6:
		cells := []wire.Cell{w.cell(), w.cell(), w.cell(), w.cell()}
		p.real.Free(cells)
		p.model.Free(cells)
		return "free"
	case 7:
		return w.claim(p)
	case 8, 9:
		op := opNear(p.lead.View, int(p.model.LeadLast.Op())+w.rng.IntN(5))
		p.real.Extend(op)
		p.model.Extend(op)
		return "extend"
	case 10:
		mode := w.rng.IntN(3)
		p.real.Wake(WakeMode(mode))
		p.model.Wake = model.Wake(mode)
		return "wake"
	case 11:
		member, op := wire.ReplicaID(w.rng.IntN(10)), opNear(p.lead.View, w.rng.IntN(40))
		p.real.Acknowledge(member, op)
		p.model.Acknowledge(member, op)
		return "acknowledge"
	case 12, 13, 14:
		return w.leave(p)
	case 15, 16:
		p.real.AckUntil(1)
		p.model.Until = 1
		w.machine.Now++ // both clocks are past it
		defer func() {
			p.real.AckUntil(0)
			p.model.Until = 0
		}()
		return w.arrive(p)
	default:
		return w.arrive(p)
	}
}

func (w *twins) claim(p *pair) string {
	op := opNear(p.follow.View, int(p.model.State.Op())+w.rng.IntN(3))
	if got, want := p.real.Claim(op), p.model.Claim(op); got != want {
		w.t.Fatalf("claim of op %d: %v, the model %v", op, got, want)
	}
	return "claim"
}

// arrive runs one packet through one of the two ingress programs and through the model.
func (w *twins) arrive(p *pair) string {
	w.machine.Now++
	in := w.translate(w.packet(p))
	h := hooks[w.rng.IntN(len(hooks))]
	v, out := h.run(w.t, w.kernel, in)
	counted := w.counted()
	wantV, answer := w.machine.Ingress(in)
	if n := w.counted() - counted; n != 1 {
		w.t.Fatalf("%x was counted under %d reasons", in, n)
	}
	want := in
	if wantV == model.Answer {
		want = answer
	}
	if v != wantV || !bytes.Equal(out, want) {
		w.t.Fatalf("%s: verdict %d, the model %d\nin    %x\nout   %x\nmodel %x", h.name, v, wantV, in, out, want)
	}
	return fmt.Sprintf("%s packet %x", h.name, in)
}

// counted returns the sum of all counters of the model.
func (w *twins) counted() (n uint64) {
	rows := [][model.Reasons]uint64{w.machine.Elsewhere}
	for _, p := range w.pairs {
		rows = append(rows, p.model.Counts)
	}
	for _, row := range rows {
		for _, c := range row {
			n += c
		}
	}
	return n
}

// leave runs one packet through the egress program. The copies are sent on the loopback; only the
// original packet can be compared.
func (w *twins) leave(p *pair) string {
	f := w.acceptFrame(p, p.lead)
	f.Sender, f.Incarnation, f.Flags = p.self, p.lead.Members[p.self].Incarnation, f.Flags|wire.FlagBroadcast
	in := packet(p.key.Addr, replicaAddr(2), seal(p.lead, f))
	if w.rng.IntN(2) == 0 {
		in = w.damage(in)
	}
	in = w.translate(in)
	if at := w.family.udpAt + 6; w.rng.IntN(8) == 0 && len(in) > at+1 {
		in[at], in[at+1] = 0, 0 // no checksum
	}
	_, out := runProgram(w.t, w.kernel.objects.AnodeEgress, in)
	all := w.machine.Egress(in)
	if want := all[len(all)-1]; !bytes.Equal(out, want) {
		w.t.Fatalf("egress\nin    %x\nout   %x\nmodel %x", in, out, want)
	}
	return fmt.Sprintf("leaving %x", in)
}

// packet draws a packet that is valid in most respects.
func (w *twins) packet(p *pair) []byte {
	var in []byte
	switch {
	case len(w.sent) > 0 && w.rng.IntN(8) == 0:
		return w.sent[w.rng.IntN(len(w.sent))]
	case w.rng.IntN(4) == 0:
		c, f := p.follow, w.proposeFrame(p)
		if c.Key = c.ClientKey; (c.NoteMaster != [wire.KeySize]byte{}) != (w.rng.IntN(10) == 0) {
			c.Key = w.addTicket(&f, c)
		}
		if w.rng.IntN(4) == 0 {
			w.makeQuestion(&f)
		}
		in = packet(clientAddr, p.key.Addr, seal(c, w.mistake(f, c)))
	case w.rng.IntN(6) == 0:
		f := w.mistake(w.probeFrame(p), p.follow)
		in = packet(w.source(p.follow, f.Sender), p.key.Addr, seal(p.follow, f))
	case w.rng.IntN(2) == 0:
		f := w.mistake(w.acceptFrame(p, p.follow), p.follow)
		in = packet(w.source(p.follow, f.Sender), p.key.Addr, seal(p.follow, f))
	default:
		f := w.mistake(w.acceptedFrame(p), p.lead)
		in = packet(w.source(p.lead, f.Sender), p.key.Addr, seal(p.lead, f))
	}
	if w.rng.IntN(4) == 0 {
		in = w.damage(in)
	}
	w.sent = append(w.sent, in)
	return in
}

func (w *twins) acceptFrame(p *pair, c Config) wire.Frame {
	op := opNear(c.View, int(p.model.State.Op())+1)
	switch w.rng.IntN(9) {
	case 0:
		op = opNear(c.View, w.rng.IntN(40))
	case 1:
		op += 2
	case 2:
		op = wire.Op(w.rng.IntN(2))<<48 + wire.Op(w.rng.IntN(40)) // of another generation
	}
	size := w.rng.IntN(120)
	if w.rng.IntN(6) == 0 {
		size = 1300 + w.rng.IntN(150)
	}
	body := make([]byte, size)
	for i := range body {
		body[i] = byte(w.rng.Uint32())
	}
	return wire.Frame{Header: wire.Header{
		Kind: wire.KindAccept, Cluster: c.Cluster, Shard: p.key.Shard, View: c.View, Op: op,
		Chosen: wire.Op(w.rng.IntN(40)), Sender: c.Leader, Incarnation: c.Members[c.Leader].Incarnation,
		Flags: wire.FlagSilent*wire.Flags(w.rng.IntN(3)/2) | wire.FlagEncrypted*wire.Flags(w.rng.IntN(3)/2),
	}, Body: body}
}

func (w *twins) probeFrame(p *pair) wire.Frame {
	c := p.follow
	f := wire.Frame{Header: wire.Header{
		Kind: wire.KindReadIndexProbe, Cluster: c.Cluster, Shard: p.key.Shard, View: c.View, Chosen: wire.Op(w.rng.Uint64()),
		Sender: c.Leader, Incarnation: c.Members[c.Leader].Incarnation,
	}}
	if w.rng.IntN(8) == 0 {
		f.Body = make([]byte, 1+w.rng.IntN(20))
	}
	return f
}

func (w *twins) proposeFrame(p *pair) wire.Frame {
	proposal := wire.Proposal{ProposalID: wire.ProposalID{Client: w.rng.Uint64(), Seq: w.rng.Uint64(), Hash: w.rng.Uint64()}}
	few := w.cell()
	for i := range proposal.Cells {
		if proposal.Cells[i] = few; w.rng.IntN(4) == 0 {
			proposal.Cells[i] = w.cell()
		}
	}
	proposal.Command = make([]byte, w.rng.IntN(20))
	if w.rng.IntN(8) == 0 {
		proposal.Command = make([]byte, 1300+w.rng.IntN(100))
	}
	body := proposal.Append(nil)
	body[25] |= byte(w.rng.IntN(4) << 6) // a cell has 14 bits
	return wire.Frame{Header: wire.Header{Kind: wire.KindPropose, Cluster: p.follow.Cluster, Shard: p.key.Shard,
		Chosen: wire.Op(w.rng.Uint64()), Sender: wire.ClientSender}, Body: body[:len(body)-w.rng.IntN(2)]}
}

// makeQuestion cuts a proposal to the size of a client's question for the view, or nearly so.
func (w *twins) makeQuestion(f *wire.Frame) {
	size := ticketAt - wire.HeaderSize
	if f.Flags == wire.FlagEncrypted {
		size += sealing.SignedOverhead
	}
	if w.rng.IntN(6) == 0 {
		size += w.rng.IntN(33) - 16
	}
	f.Kind, f.Body = wire.KindConfirm, f.Body[:min(size, len(f.Body))]
}

// addTicket gives a proposal the form of an encrypted one, and returns the key for its MAC.
func (w *twins) addTicket(f *wire.Frame, c Config) [wire.KeySize]byte {
	t := wire.Ticket{Credential: wire.CredentialID(w.rng.Uint64()), Random: w.rng.Uint64()}
	added := binary.LittleEndian.AppendUint64(binary.LittleEndian.AppendUint64(nil, uint64(t.Credential)), t.Random)
	added = append(added, make([]byte, sealing.NodeOverhead)...)
	f.Flags, f.Body = wire.FlagEncrypted, slices.Insert(f.Body, min(ticketAt-wire.HeaderSize, len(f.Body)), added...)
	return sealing.NoteKey(sealing.TicketKey(wire.NewKey(c.NoteMaster), t), c.Bootstrap).Bytes()
}

func (w *twins) acceptedFrame(p *pair) wire.Frame {
	c := p.lead
	from := wire.ReplicaID(w.rng.IntN(len(c.Members)))
	return wire.Frame{Header: wire.Header{
		Kind: wire.KindAccepted, Cluster: c.Cluster, Shard: p.key.Shard, View: c.View,
		Op: opNear(c.View, max(0, int(p.model.LeadLast.Op())+2-w.rng.IntN(12))), Sender: from,
		Incarnation: c.Members[from].Incarnation,
	}}
}

// mistake sometimes gives a valid frame one wrong field.
func (w *twins) mistake(f wire.Frame, c Config) wire.Frame {
	switch w.rng.IntN(24) {
	case 0:
		f.Cluster++
	case 1:
		f.Shard = testShard + wire.ShardID(w.rng.IntN(3))
	case 2:
		f.View += wire.View(w.rng.IntN(3)) - 1
	case 3:
		f.Sender = wire.ReplicaID(w.rng.IntN(1 << 16))
	case 4:
		f.Sender = wire.ReplicaID(w.rng.IntN(len(c.Members) + 2))
	case 5:
		f.Incarnation++
	case 6:
		f.Op = wire.Op(w.rng.Uint64())
	case 7:
		f.Flags = wire.FlagBroadcast
	case 8:
		f.Kind = []wire.Kind{wire.KindHeartbeat, wire.KindReadIndexProbe, wire.KindReadIndexReply, wire.KindAccept}[w.rng.IntN(4)]
	case 9:
		f.Flags = wire.FlagSilent
	case 10:
		f.Flags ^= wire.FlagEncrypted
	}
	return f
}

// source returns the address of a member, or rarely another.
func (w *twins) source(c Config, sender wire.ReplicaID) wire.Addr {
	if int(sender) >= len(c.Members) || w.rng.IntN(20) == 0 {
		return replicaAddr(w.rng.IntN(9))
	}
	return c.Members[sender].Addr
}

// damage changes bits, lengths or headers of a packet without a new MAC.
func (w *twins) damage(in []byte) []byte {
	p := bytes.Clone(in)
	switch w.rng.IntN(7) {
	case 0:
		p[w.rng.IntN(len(p))] ^= 1 << w.rng.IntN(8)
	case 1:
		p[w.rng.IntN(106)] = byte(w.rng.Uint32())
	case 2:
		p = p[:34+w.rng.IntN(len(p)-34)] // Program.Run takes nothing shorter
	case 3:
		p = append(p, make([]byte, 1+w.rng.IntN(64))...)
	case 4:
		p[14] = 0x46 // an option
	case 5:
		p[20] |= 0x20 // more fragments
	case 6:
		p[98+w.rng.IntN(8)] ^= 1 // the MAC
	}
	return p
}

// translate returns the packet in the family of the slots. With IPv6 it sometimes changes a bit of
// the IP header, or keeps the other family.
func (w *twins) translate(in []byte) []byte {
	if w.family == ipv4 || w.rng.IntN(40) == 0 {
		return in
	}
	p := w.family.packet(in)
	if w.rng.IntN(12) == 0 {
		p[14+w.rng.IntN(40)] ^= 1 << w.rng.IntN(8)
	}
	return p
}

// compare compares all shared memory with the model.
func (w *twins) compare() error {
	for i, p := range w.pairs {
		if err := p.compare(); err != nil {
			return fmt.Errorf("slot %d: %w", i, err)
		}
	}
	elsewhere, err := w.kernel.Elsewhere()
	if err != nil {
		return err
	}
	return compareCounts(elsewhere, w.machine.Elsewhere)
}

func (p *pair) compare() error {
	c, m := p.real.control, p.model
	words := []struct {
		name      string
		got, want uint64
	}{
		{"word", c.State, uint64(m.State)}, {"released", c.Released, uint64(m.Released)},
		{"proposals", c.Proposals, uint64(m.Proposals)}, {"released proposals", c.ProposalsReleased, uint64(m.ProposalsReleased)},
		{"lead", c.Lead, uint64(m.LeadState)}, {"last", c.LeadLast, uint64(m.LeadLast)},
		{"chosen", c.Chosen, uint64(m.ChosenMark)}, {"wake", c.Wake, uint64(m.Wake)},
	}
	for _, w := range words {
		if w.got != w.want {
			return fmt.Errorf("%s %x, the model %x", w.name, w.got, w.want)
		}
	}
	for i := range c.Cells {
		if c.Cells[i] != uint64(m.Cell[i]) {
			return fmt.Errorf("cell %d %x, the model %x", i, c.Cells[i], uint64(m.Cell[i]))
		}
	}
	if p.real.cells.Bits != m.Taken {
		return fmt.Errorf("the cells are %x, those of the model %x", p.real.cells.Bits, m.Taken)
	}
	// Two clocks: what can be compared is whether the time was noted at all.
	was := p.ackedAt
	p.ackedAt = [2]wire.Time{p.real.AckedAt(), m.AckedAt}
	if (was[0] != p.ackedAt[0]) != (was[1] != p.ackedAt[1]) {
		return fmt.Errorf("acknowledged at %d after %d, the model at %d after %d", p.ackedAt[0], was[0], p.ackedAt[1], was[1])
	}
	if fmt.Sprint(p.real.Acks(nil), p.real.Chosen()) != fmt.Sprint(m.Acks(nil), m.Chosen()) {
		return fmt.Errorf("read cells %v, the model %v", p.real.Acks(nil), m.Acks(nil))
	}
	if err := p.compareLog(); err != nil {
		return err
	}
	counts, err := p.real.Counters()
	if err != nil {
		return err
	}
	return compareCounts(counts, m.Counts)
}

func (p *pair) compareLog() error {
	all := append(slices.Clone(p.model.Log), p.model.Recorded...)
	for i := range all {
		r, want := &p.real.records.of[i], &all[i]
		frame := r.bytes()[:min(len(want.Frame), len(r.bytes()))] // Drain compares the rest
		if r.Tag != uint64(want.Tag) || !bytes.HasPrefix(want.Frame, frame) {
			return fmt.Errorf("record %d: tag %x %x, the model %x %x", i, r.Tag, frame, uint64(want.Tag), want.Frame)
		}
	}
	return nil
}

func compareCounts(got Counters, want [model.Reasons]uint64) error {
	for i := range got {
		if got[i] != want[i] {
			return fmt.Errorf("counted %v %d times, the model %d", Reason(i), got[i], want[i])
		}
	}
	return nil
}
