//go:build linux

package bpf

import (
	"bytes"
	"encoding/binary"
	"slices"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/anodekv/anode/bpf/model"
	"github.com/anodekv/anode/internal/transport/pathmtu"
	"github.com/anodekv/anode/internal/wire"
)

func piecesOf(frame []byte, limit int) [][]byte {
	return slices.Collect(pathmtu.New(pathmtu.Config{Random: func() uint64 { return 7 }}).Cut(frame, limit, new([]byte)))
}

// The programs store a GSO batch only if the process would get the same entry from it, and they
// agree with their model. Test runs take packets of up to a page; bench/offloadtest sends longer
// GSO batches.
func TestGSOBatches(t *testing.T) {
	k, s, c := follower(t, 64, 0)
	machine := model.NewMachine(64)
	twin := machine.Open(model.Key{Addr: replicaAddr(1), Shard: testShard})
	twin.Arm(toModel(c), 0)
	body, op := bytes.Repeat([]byte("abcdefg"), 300), wire.Op(1)
	stores := func(change func(pieces [][]byte) [][]byte) bool {
		t.Helper()
		frame := accept(c, testShard, op, body)
		pieces := change(piecesOf(frame, 800))
		in := toFollower(slices.Concat(pieces...))
		got, out := hooks[1].run(t, k, in)
		want, answer := machine.Ingress(in)
		if got != want || got == model.Answer && !bytes.Equal(out, answer) || got == model.Pass && !bytes.Equal(out, in) {
			t.Fatalf("verdict %d, and %d in the model, for %x", got, want, in)
		}
		var stored, joined []byte
		s.Drain(func(f wire.Frame) { stored = bytes.Clone(f.Body) })
		twin.Drain(func(wire.Frame) {})
		if got == model.Pass && stored == nil {
			return false
		}
		process := pathmtu.New(pathmtu.Config{})
		for _, piece := range pieces {
			joined = process.Receive(0, replicaAddr(0), piece)
		}
		if !bytes.Equal(stored, body) || !bytes.Equal(joined, frame) {
			t.Fatalf("%d bytes were stored, and the process would get %d, of %x", len(stored), len(joined), in)
		}
		op++
		return true
	}
	for name, change := range map[string]func([][]byte) [][]byte{
		"without the first piece": func(p [][]byte) [][]byte { return p[1:] },
		"without the last one":    func(p [][]byte) [][]byte { return p[:2] },
		"with one more":           func(p [][]byte) [][]byte { return append(p, p[0]) },
		"in another order":        func(p [][]byte) [][]byte { return [][]byte{p[1], p[0], p[2]} },
	} {
		if stores(change) {
			t.Errorf("a train %s is stored", name)
		}
	}
	for piece := range 3 {
		for at := range 3 * wire.HeaderSize {
			if stores(func(p [][]byte) [][]byte { p[piece][at] ^= 0x10; return p }) && at >= wire.HeaderSize {
				t.Errorf("byte %d of piece %d is not authenticated", at, piece)
			}
		}
	}
	if !stores(slices.Clone) {
		t.Error("a whole train is not stored")
	}
}

// The program broadcasts the same GSO batches as its model. A test run returns only the original
// packet, so the copies are compared by their number.
func TestBroadcastOfGSOBatches(t *testing.T) {
	namespace(t)
	k, s, c := leader(t, 3, 1)
	machine := model.NewMachine(1)
	twin := machine.Open(model.Key{Addr: replicaAddr(0), Shard: testShard})
	twin.Lead(toModel(c), make([]wire.Op, 3), 1)
	for member := wire.ReplicaID(1); member < 3; member++ {
		twin.Neighbours[member] = &model.Hardware{2, 0, 0, 0, 0, byte(member)}
		s.SetNeighbour(member, twin.Neighbours[member][:])
	}
	send := func(pieces [][]byte) []byte {
		t.Helper()
		in := packet(replicaAddr(0), replicaAddr(1), slices.Concat(pieces...))
		_, out := runProgram(t, k.objects.AnodeEgress, in)
		if all := machine.Egress(in); !bytes.Equal(out, all[len(all)-1]) {
			t.Fatalf("in    %x\nout   %x\nmodel %x", in, out, all[len(all)-1])
		}
		return out
	}
	const flagsAt = 6
	frame := accept(c, testShard, 1, bytes.Repeat([]byte("abcdefg"), 300))
	want := slices.Concat(piecesOf(frame, 800)...)
	frame[flagsAt] |= byte(wire.FlagBroadcast)
	p := piecesOf(frame, 800)
	if !bytes.HasSuffix(send(p), want) {
		t.Error("a whole train does not leave with its flag clear")
	}
	for _, pieces := range [][][]byte{p[:1], p[:2], p[1:], {p[0], p[2], p[1]}, {p[0], p[1], p[2], p[0]}} {
		send(pieces)
	}
	for _, piece := range p {
		for at := range 2 * wire.HeaderSize {
			piece[at] ^= 0x10
			send(p)
			piece[at] ^= 0x10
		}
	}
	if counts, err := s.Counters(); err != nil || [model.Reasons]uint64(counts) != twin.Counts {
		t.Errorf("counted %v, and %v in the model: %v", counts, twin.Counts, err)
	}
}

// A test run has no checksum offload. The copies of a GSO batch must still have the sum of their
// pseudo header, from which the system computes the checksums of the pieces.
func TestCopiesOfGSOBatchesHaveTheirPseudoHeader(t *testing.T) {
	namespace(t)
	for _, f := range families {
		c := testConfig(3, 0)
		for i := range c.Members {
			c.Members[i].Addr = f.addr(wiredAddr(i))
		}
		k, machine, self := loadKernelFor(t, Options{LogSlots: 1}), model.NewMachine(1), c.Members[0].Addr
		s, twin := f.open(t, k, wiredAddr(0), testShard), machine.Open(model.Key{Addr: self, Shard: testShard})
		if err := s.Lead(c, make([]wire.Op, 3), 1); err != nil {
			t.Fatal(err)
		}
		twin.Lead(toModel(c), make([]wire.Op, 3), 1)
		for member := wire.ReplicaID(1); member < 3; member++ {
			twin.Neighbours[member] = &model.Hardware{2, 0, 0, 0, 0, byte(member)}
			s.SetNeighbour(member, twin.Neighbours[member][:])
		}
		udp := f.udpAt
		pseudo := func(p []byte) uint16 {
			return fold(sum(p[udp-self.Addr().BitLen()/4:udp]) + unix.IPPROTO_UDP + uint32(len(p)-udp))
		}
		frame := accept(c, testShard, 1, make([]byte, 2000))
		frame[6] |= byte(wire.FlagBroadcast)
		in := packet(self, c.Members[1].Addr, slices.Concat(piecesOf(frame, 800)...))
		binary.BigEndian.PutUint16(in[udp+6:], pseudo(in))
		_, out := runProgram(t, k.objects.AnodeEgress, in)
		all := machine.Egress(in)
		if got := binary.BigEndian.Uint16(out[udp+6:]); got != pseudo(out) || len(all) != 2 || !bytes.Equal(out, all[1]) {
			t.Errorf("%v: the sum is %#x, want %#x, or the model differs", self, got, pseudo(out))
		}
	}
}

// The test of the replies to GSO batches stores nothing, and can confirm no read.
func TestAGSOBatchOfOpZeroIsATest(t *testing.T) {
	k, s, c := follower(t, 64, 0)
	machine := model.NewMachine(64)
	machine.Open(model.Key{Addr: replicaAddr(1), Shard: testShard}).Arm(toModel(c), 0)
	for _, test := range []struct {
		nonce  wire.Op
		damage byte
		want   model.Verdict
	}{{1<<63 | 5, 0, model.Answer}, {1<<63 | 5, 1, model.Pass}, {5, 0, model.Pass}} {
		f, _, _, _ := wire.Parse(accept(c, testShard, 0, make([]byte, 1400)))
		f.Chosen = test.nonce
		frame := seal(c, f)
		frame[1000] ^= test.damage
		in := toFollower(slices.Concat(piecesOf(frame, 800)...))
		got, out := hooks[1].run(t, k, in)
		if want, answer := machine.Ingress(in); got != test.want || got != want || got == model.Answer && !bytes.Equal(out, answer) || ops(s) != nil {
			t.Errorf("%+v: verdict %d, and %d in the model", test, got, want)
		}
	}
}

// If the kernel has no memory to shorten a GSO batch, the process gets it, and can answer.
func TestAnUnansweredGSOBatchIsPassedUp(t *testing.T) {
	object := _KernelBytes
	defer func() { _KernelBytes = object }()
	changeTail, noMemory := []byte{0x85, 0, 0, 0, 38, 0, 0, 0}, []byte{0xb7, 0, 0, 0, 0xf4, 0xff, 0xff, 0xff} // call 38; r0 = -ENOMEM
	_KernelBytes = bytes.ReplaceAll(object, changeTail, noMemory)
	k, s, c := follower(t, 64, 0)
	in := toFollower(slices.Concat(piecesOf(accept(c, testShard, 1, make([]byte, 2000)), 800)...))
	if got, out := hooks[1].run(t, k, in); got != model.Pass || !bytes.Equal(out, in) || len(ops(s)) != 1 {
		t.Errorf("verdict %d, and %d of %d bytes", got, len(out), len(in))
	}
}
