//go:build linux

package bpf

import (
	"bytes"
	"encoding/binary"
	"errors"
	"testing"

	"github.com/anodekv/anode/bpf/hostile"
	"github.com/anodekv/anode/bpf/model"
	"github.com/anodekv/anode/internal/wire"
)

// The parts of a packet that are corrected before it is run. A fuzzer cannot find a valid MAC or
// checksum, and would never pass the first checks without this.
const (
	fuzzHeaders = 1 << iota // lengths and checksums of IP and UDP
	fuzzLength              // the length that the frame tells
	fuzzCode                // the frame's MAC
	fuzzTCX                 // is no repair: the packet comes through tcx and not through XDP
)

// fuzzBytes is the largest packet that Program.Run accepts for XDP.
const fuzzBytes = 3000

// FuzzPrograms runs a packet through a program and through the model, with a follower and a leader
// that have handled packets before. Verdict, reply and state must be equal.
func FuzzPrograms(f *testing.F) {
	w := newFuzzed(f)
	for _, family := range families {
		for _, p := range append(hostile.Genuine(), hostile.Caught()...) {
			p = family.packet(p)
			f.Add(byte(0), p)
			f.Add(byte(fuzzTCX), p)
			f.Add(byte(fuzzHeaders|fuzzLength|fuzzCode), p)
		}
		a := family.attacker(1)
		for range 3 * len(hostile.Kinds()) {
			f.Add(byte(fuzzTCX), a.Next().Bytes)
		}
	}
	f.Fuzz(func(t *testing.T, how byte, in []byte) {
		if len(in) < 34 || len(in) < familyOf(in).udpAt || len(in) > fuzzBytes {
			return // Program.Run takes neither
		}
		w.run(t, how, bytes.Clone(in))
	})
}

// fuzzed is the shard of package hostile, in a kernel and as a model.
type fuzzed struct {
	kernel  *Kernel
	machine *model.Machine
	pairs   [4]*pair // follower and leader of each family
	state   [4]modelState
}

func newFuzzed(f *testing.F) *fuzzed {
	w := &fuzzed{kernel: loadKernelFor(f, Options{LogSlots: hostileSlots}), machine: model.NewMachine(hostileSlots)}
	for i := range w.pairs {
		r := []wire.ReplicaID{hostile.Follower, hostile.Leader}[i%2]
		w.pairs[i] = &pair{key: Key{families[i/2].addr(hostile.Addr(r)), hostile.Shard}, self: r}
	}
	if err := w.open(); err != nil {
		f.Fatal(err)
	}
	w.wear(genMax - 3)
	if err := w.begin(); err != nil {
		f.Fatal(err)
	}
	f.Cleanup(func() {
		if err := w.close(); err != nil {
			f.Error(err)
		}
	})
	return w
}

// open opens slots in both that have generations left.
func (w *fuzzed) open() (err error) {
	for _, p := range w.pairs {
		if p.real, err = openOnLoopback(w.kernel, p.key); err != nil {
			return err
		}
		p.model = w.machine.Open(model.Key(p.key))
	}
	return nil
}

// wear sets the generation of the slots. Near the last one every run soon needs new slots.
func (w *fuzzed) wear(g armGeneration) {
	word := fencedFlag | pack(g, 0)
	for _, p := range w.pairs {
		storeWord(&p.real.control.State, word)
		storeWord(&p.real.control.Proposals, word)
		storeWord(&p.real.control.Lead, word)
		p.model.State, p.model.Proposals, p.model.LeadState = model.StateWord(word), model.StateWord(word), model.StateWord(word)
	}
}

func (w *fuzzed) close() (err error) {
	for _, p := range w.pairs {
		err = errors.Join(err, p.real.Close())
		p.model.Close()
	}
	return err
}

// begin brings both to the state in which each packet finds them.
func (w *fuzzed) begin() error {
	err := errors.Join(beginFuzzed(ipv4, w.pairs[0], w.pairs[1]), beginFuzzed(ipv6, w.pairs[2], w.pairs[3]))
	w.state = w.states()
	return err
}

func (w *fuzzed) states() (all [4]modelState) {
	for i, p := range w.pairs {
		all[i] = state(p.model)
	}
	return all
}

func beginFuzzed(family *family, f, l *pair) error {
	f.real.Fence()
	f.model.Fence()
	f.real.Drain(func(wire.Frame) {})
	f.model.Drain(func(wire.Frame) {})
	follow, lead := family.config(hostileConfig(hostile.Follower)), family.config(hostileConfig(hostile.Leader))
	acked := []wire.Op{0, hostile.Held, hostile.Base + 4, hostile.Base + 2, 0}
	if err := errors.Join(f.real.Arm(follow, hostile.Held), l.real.Lead(lead, acked, hostile.Last)); err != nil {
		return err
	}
	f.model.Arm(toModel(follow), hostile.Held)
	l.model.Lead(toModel(lead), acked, hostile.Last)
	return nil
}

func (w *fuzzed) run(t *testing.T, how byte, in []byte) {
	repair(how, in)
	h := hooks[0]
	if how&fuzzTCX != 0 {
		h = hooks[1]
	}
	w.machine.Now++
	v, out := h.run(t, w.kernel, in)
	wantV, answer := w.machine.Ingress(in)
	want := in
	if wantV == model.Answer {
		want = answer
	}
	if v != wantV || !bytes.Equal(out, want) {
		t.Fatalf("%s: verdict %d, the model %d\nin    %x\nout   %x\nmodel %x", h.name, v, wantV, in, out, want)
	}
	for i, p := range w.pairs {
		if err := p.compare(); err != nil {
			t.Fatalf("%s: slot %d: %v\nin    %x", h.name, i, err, in)
		}
	}
	elsewhere, err := w.kernel.Elsewhere()
	if err = errors.Join(err, compareCounts(elsewhere, w.machine.Elsewhere)); err != nil {
		t.Fatalf("%s: %v\nin    %x", h.name, err, in)
	}
	if w.state == w.states() {
		return
	}
	err = w.begin()
	if errors.Is(err, ErrExhausted) { // after half a million packets that were taken
		err = errors.Join(w.close(), w.open(), w.begin())
	}
	if err != nil {
		t.Fatal(err)
	}
}

// repair corrects the parts of a packet that fix selects, if the packet is long enough.
func repair(how byte, in []byte) {
	frameAt := familyOf(in).udpAt + 8
	bodyAt := frameAt + wire.HeaderSize
	if how&fuzzLength != 0 && len(in) >= bodyAt {
		binary.LittleEndian.PutUint32(in[frameAt+20:], uint32(len(in)-bodyAt))
	}
	if how&fuzzCode != 0 && len(in) >= bodyAt {
		wire.NewKey(hostile.KeyFor(wire.Kind(in[frameAt+5]))).Seal(in[frameAt:])
	}
	if how&fuzzHeaders != 0 {
		hostile.Mend(in)
	}
}
