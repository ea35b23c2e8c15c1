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
