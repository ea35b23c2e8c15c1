//go:build linux

package bpf

import (
	"bytes"
	"encoding/binary"
	"math/rand/v2"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/anodekv/anode/bpf/model"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/internal/wire/readcache"
)

// readTwins has a leader in the programs and in the model.
type readTwins struct {
	*reading
	twins      twins // draws mistakes
	model      *model.Slot
	modelTable *readcache.Table
	modelGen   readcache.Generation
	times      readcache.Times
}

const twinLines = 4 * readcache.MinLines

// TestModelAndProgramsAgreeOnReads gives both random reads and calls of user space. The table is
// small, so that entries are overwritten.
func TestModelAndProgramsAgreeOnReads(t *testing.T) {
	k := loadKernelFor(t, Options{LogSlots: 1, TableBytes: twinLines * readcache.LineBytes})
	for seed, f := range families {
		machine := model.NewMachine(1)
		machine.TableLines, machine.TableKey = twinLines, k.reads.header.of[0].Key
		w := &readTwins{reading: newReading(t, k, f), twins: twins{t: t, rng: rand.New(rand.NewPCG(uint64(seed), 2)), family: f, machine: machine}}
		w.model = machine.Open(model.Key{Addr: f.addr(replicaAddr(0)), Shard: testShard})
		w.beginBoth(t)
		for range 8000 {
			w.step(t)
		}
		counts, err := w.slot.Counters()
		if err == nil {
			err = compareCounts(counts, w.model.Counts)
		}
		if err != nil {
			t.Fatal(err)
		}
		for r := int(ReasonReadHit); r < Reasons; r++ {
			if counts[r] == 0 {
				t.Errorf("%s: %v was never counted", f.name, Reason(r))
			}
		}
	}
}

func (w *readTwins) beginBoth(t *testing.T) {
	rng := w.twins.rng
	w.config = readConfig(w.family)
	w.config.View += wire.View(rng.IntN(5))
	w.config.AnswerBytes -= 300 * rng.IntN(2)
	if rng.IntN(3) == 0 {
		w.config.NoteMaster = [wire.KeySize]byte{}
	}
	if rng.IntN(4) == 0 {
		w.config.ClientKey = [wire.KeySize]byte{}
	}
	w.begin(t)
	w.modelTable, w.modelGen = w.model.BeginReads(toModel(w.config))
	w.extend(testTimes)
}

func (w *readTwins) extend(times readcache.Times) {
	w.times = times
	w.slot.ExtendReads(times)
	w.model.ExtendReads(times)
}

// tag draws one of few tags.
func (w *readTwins) tag() readcache.Tag { return readcache.Tag(w.twins.rng.Uint64N(12) << 40) }

func (w *readTwins) step(t *testing.T) {
	rng := w.twins.rng
	switch n := rng.IntN(200); {
	case n < 2:
		w.beginBoth(t)
	case n < 3:
		w.slot.EndReads()
		w.model.EndReads()
	case n < 10:
		w.extend(readcache.Times{Until: max(1, forEver*wire.Time(min(1, rng.IntN(8)))), Lease: forEver * wire.Time(rng.IntN(2)),
			WallAhead: rng.Int64N(1 << 60), ProofStep: testStep + rng.Int64N(2)<<50})
	case n < 15:
		tag := w.tag()
		w.table.Remove(tag)
		w.modelTable.Remove(tag)
	case n < 60:
		sealed := make([]byte, 8*(1+rng.IntN([]int{20, 20, 20, readcache.MaxSealed / 8}[rng.IntN(4)])))
		for i := range sealed {
			sealed[i] = byte(rng.Uint32())
		}
		name := readcache.Name{Tag: w.tag(), Generation: w.generation, Credential: rng.Uint64N(2)}
		if _, found := w.table.Find(name); found {
			return // as the process does
		}
		w.table.Add(name, sealed)
		name.Generation = w.modelGen
		w.modelTable.Add(name, sealed)
	default:
		w.arrive(t, w.packet())
	}
}

// packet draws a read that is valid in most respects.
func (w *readTwins) packet() []byte {
	rng, r := w.twins.rng, newRead(w.family, w.tag())
	r.Nonce, r.Asks, r.Limit = rng.Uint64(), rng.IntN(4) != 0, testLimit>>(rng.IntN(8)/7)
	r.step, r.ticket = w.times.ProofStep-rng.Int64N(16)/15, wire.Ticket{Credential: wire.CredentialID(rng.IntN(2)), Random: rng.Uint64()}
	if (w.config.NoteMaster == [wire.KeySize]byte{}) != (rng.IntN(20) == 0) {
		r.ticket = wire.Ticket{}
	}
	f := w.twins.mistake(r.frame(&w.config), w.config)
	switch rng.IntN(20) {
	case 0:
		f.Body = f.Body[:rng.IntN(len(f.Body))]
	case 1:
		f.Body = append(f.Body, make([]byte, 1250+rng.IntN(100))...)
	}
	in := packet(r.from, w.config.Members[0].Addr, seal(Config{Key: r.key(&w.config).Bytes()}, f))
	if rng.IntN(8) == 0 {
		in[rng.IntN(len(in))] ^= 1 << rng.IntN(8)
	}
	return in
}

func bootTime(t *testing.T) wire.Time {
	var now unix.Timespec
	if err := unix.ClockGettime(unix.CLOCK_BOOTTIME, &now); err != nil {
		t.Fatal(err)
	}
	return wire.Time(now.Nano())
}

// arrive runs a packet through both. The model gets the time and the salt of the program's answer.
func (w *readTwins) arrive(t *testing.T, in []byte) {
	h, machine := hooks[w.twins.rng.IntN(len(hooks))], w.twins.machine
	before := bootTime(t)
	v, out := h.run(t, w.kernel, in)
	machine.Now = before
	if v == model.Answer {
		f, _, _, err := wire.Parse(out[w.family.udpAt+8:])
		machine.Now = wire.Time(int64(f.Op) - w.times.WallAhead)
		if err != nil || machine.Now < before || machine.Now > bootTime(t) {
			t.Fatalf("the answer %x has the time %d, after %d: %v", out, machine.Now, before, err)
		}
		machine.Salt = binary.LittleEndian.Uint64(f.Body[8:])
	}
	wantV, want := machine.Ingress(in)
	if wantV != model.Answer {
		want = in
	}
	if v != wantV || !bytes.Equal(out, want) {
		t.Fatalf("%s: verdict %d, the model %d\nin    %x\nout   %x\nmodel %x", h.name, v, wantV, in, out, want)
	}
}
