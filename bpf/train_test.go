//go:build linux

package bpf

import (
	"bytes"
	"slices"
	"testing"

	"github.com/anodekv/anode/bpf/model"
	"github.com/anodekv/anode/internal/paxos/pathmtu"
	"github.com/anodekv/anode/paxos/wire"
)

func piecesOf(frame []byte, limit int) [][]byte {
	return slices.Collect(pathmtu.New(pathmtu.Config{Random: func() uint64 { return 7 }}).Cut(frame, limit, new([]byte)))
}

// The programs store a train only if the process would get the same entry from it, and they agree
// with their model. Test runs take packets of up to a page; bench/lab/offload sends longer trains.
func TestTrains(t *testing.T) {
	k, s, c := follower(t, 64, 0)
	machine := model.NewMachine(64)
	twin := machine.Open(model.Key{Addr: replicaAddr(1), Group: testGroup})
	twin.Arm(toModel(c), 0)
	body, op := bytes.Repeat([]byte("abcdefg"), 300), wire.Op(1)
	stores := func(change func(pieces [][]byte) [][]byte) bool {
		t.Helper()
		frame := accept(c, testGroup, op, body)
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

// The program broadcasts the same trains as its model. A test run returns only the original packet,
// so the copies are compared by their number.
func TestBroadcastOfTrains(t *testing.T) {
	namespace(t)
	k, s, c := leader(t, 3, 1)
	machine := model.NewMachine(1)
	twin := machine.Open(model.Key{Addr: replicaAddr(0), Group: testGroup})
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
	frame := accept(c, testGroup, 1, bytes.Repeat([]byte("abcdefg"), 300))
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
