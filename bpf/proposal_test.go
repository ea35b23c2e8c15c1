//go:build linux

package bpf

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/anodekv/anode/bpf/model"
	"github.com/anodekv/anode/internal/wire"
)

// recorder opens a slot of replica 1 of three that also records proposals.
func recorder(t testing.TB, logSlots int) (*Kernel, *Slot, Config) {
	t.Helper()
	k := loadKernelFor(t, Options{LogSlots: logSlots})
	s, c := open(t, k, Key{replicaAddr(1), testShard}), testConfig(3, 1)
	c.Proposals, c.ClientKey = true, testClientKey
	if err := s.Arm(c, 0); err != nil {
		t.Fatal(err)
	}
	return k, s, c
}

// proposal returns a client's packet. Cells that are not given repeat the first one.
func proposal(c Config, seq uint64, cells ...wire.Cell) []byte {
	p := wire.Proposal{ProposalID: wire.ProposalID{Client: 5, Seq: seq, Hash: 1}, Command: make([]byte, wire.MaxProposal)}
	for i := range p.Cells {
		p.Cells[i] = cells[i%len(cells)]
	}
	c.Key = c.ClientKey
	return packet(clientAddr, replicaAddr(1), seal(c, wire.Frame{Header: wire.Header{Kind: wire.KindPropose,
		Cluster: c.Cluster, Shard: testShard, Sender: wire.ClientSender}, Body: p.Append(nil)}))
}

// proposals drains a slot and returns the numbers of the transactions.
func proposals(s *Slot) (got []uint64) {
	s.Drain(func(f wire.Frame) {
		p, _ := wire.ParseProposal(f.Body)
		got = append(got, p.Seq)
	})
	return got
}

func TestProposals(t *testing.T) {
	for _, h := range hooks {
		t.Run(h.name, func(t *testing.T) {
			k, s, c := recorder(t, 8)
			send := func(seq uint64, want model.Verdict, cells ...wire.Cell) {
				t.Helper()
				if v, _ := h.run(t, k, proposal(c, seq, cells...)); v != want {
					t.Errorf("proposal %d: verdict %d, want %d", seq, v, want)
				}
			}
			v, out := h.run(t, k, proposal(c, 1, 10, 20))
			f, _, _, err := wire.Parse(out[42:])
			noted, _ := wire.ParseNoted(f.Body)
			want := wire.Noted{ProposalID: wire.ProposalID{Client: 5, Seq: 1, Hash: 1}, View: c.View, Incarnation: c.Members[1].Incarnation}
			if v != model.Answer || err != nil || noted != want || !wire.NewKey(testClientKey).Verify(out[42:]) {
				t.Errorf("verdict %d, %+v, %v", v, noted, err)
			}
			send(1, model.Pass, 10, 20) // again
			send(2, model.Pass, 20, 30)
			send(3, model.Answer, 30, 40)
			send(4, model.Pass, 50) // there is no room
			if got := proposals(s); !slices.Equal(got, []uint64{1, 3}) {
				t.Errorf("drained %d", got)
			}
			send(2, model.Pass, 20, 30) // they still conflict
			s.Free([]wire.Cell{10, 20})
			send(4, model.Answer, 20)
			if s.Take([]wire.Cell{80}) {
				t.Error("took a cell next to a proposal that was not drained")
			}
			s.Fence()
			send(5, model.Pass, 50)
			if got := proposals(s); !slices.Equal(got, []uint64{4}) {
				t.Errorf("behind the fence %d were drained", got)
			}
			if s.Take([]wire.Cell{80}) {
				t.Error("took a cell behind a fence")
			}
			c.Taken = []wire.Cell{60}
			if err := s.Arm(c, 0); err != nil {
				t.Fatal(err)
			}
			if !s.Take([]wire.Cell{80, 81}) || s.Take([]wire.Cell{81}) || s.Take([]wire.Cell{60}) {
				t.Error("user space is to take what is free, once")
			}
			send(6, model.Pass, 60)
			send(6, model.Pass, 80)
			send(7, model.Answer, 30)
			s.Fence()
			proposals(s)
			c.Proposals = false
			if err := s.Arm(c, 0); err != nil {
				t.Fatal(err)
			}
			send(8, model.Pass, 70)
		})
	}
}

// A slot is not armed again before user space has read all proposals, because it votes before that.
func TestArmBeforeProposalsAreDrainedPanics(t *testing.T) {
	k, s, c := recorder(t, 4)
	hooks[0].run(t, k, proposal(c, 1, 10))
	s.Fence()
	defer func() {
		if recover() == nil {
			t.Error("armed over a proposal that was not drained")
		}
	}()
	_ = s.Arm(c, 0)
}

// The last number of a state word is not exceeded.
func TestProposalNumbersComeToTheirEnd(t *testing.T) {
	k, s, c := recorder(t, 4)
	last := pack(loadWord(&s.control.Proposals).generation(), opMax)
	storeWord(&s.control.Proposals, last)
	storeWord(&s.control.ProposalsReleased, last)
	storeWord(&s.proposal(opMax).Tag, last)
	s.recorded = opMax
	if v, _ := hooks[0].run(t, k, proposal(c, 1, 10)); v != model.Pass || loadWord(&s.control.Proposals) != last {
		t.Errorf("verdict %d, then the word is %x", v, loadWord(&s.control.Proposals))
	}
}

// Two threads send proposals at the same moments, until one of them fences the slot. User space
// finds all that were answered, and no two that conflict.
//
// Every other pair conflicts. The other pairs race whenever their programs overlap at all, because
// only the claim keeps them apart.
func TestProposalsInABurst(t *testing.T) {
	const threads = hammerThreads
	severalCPUs(t)
	k, s, c := recorder(t, 1024)
	rng := rand.New(rand.NewPCG(1, 1))
	cell := func(seq uint64) wire.Cell {
		if seq/threads%2 == 0 {
			return wire.Cell(seq - seq%threads)
		}
		return wire.Cell(seq)
	}
	var raced uint64 // programs that do not compare before they swap never lose a claim
	began := time.Now()
	for round := 0; raced < wantedRaces && time.Since(began) < hammerPatience; round++ {
		var all sync.WaitGroup
		var together lockstep
		var answered [threads][]uint64
		var drained []uint64
		fenceAt := rng.IntN(burstOps)
		for i := range answered {
			all.Go(func() {
				together.join(t, i)
				for n := range burstOps {
					seq := uint64(n*threads + i)
					p := proposal(c, seq, cell(seq))
					together.step(i)
					if i == 0 && n == fenceAt {
						s.Fence()
						drained = proposals(s)
					}
					if v, _ := hooks[round>>i%len(hooks)].run(t, k, p); v == model.Answer {
						answered[i] = append(answered[i], seq)
					}
				}
			})
		}
		all.Wait()
		found := slices.Concat(answered[:]...)
		slices.Sort(found)
		if slices.Sort(drained); !slices.Equal(found, drained) {
			t.Fatalf("round %d: answered %d, drained %d", round, found, drained)
		}
		if left := proposals(s); len(left) > 0 {
			t.Fatalf("round %d: %d were recorded behind the fence", round, left)
		}
		same := func(a, b uint64) bool { return cell(a) == cell(b) }
		if n := len(drained); len(slices.CompactFunc(drained, same)) != n {
			t.Fatalf("round %d: some of %d conflict", round, found)
		}
		c.View++
		if err := s.Arm(c, 0); err != nil {
			t.Fatal(err)
		}
		counts, err := s.Counters()
		if err != nil {
			t.Fatal(err)
		}
		raced = counts[kernelReasonREASON_RACED]
	}
	if raced == 0 {
		t.Error("no two programs have met")
	}
}

// What was answered and not released is found by the next process.
func TestPinnedProposalsOutliveTheirSlot(t *testing.T) {
	dir := bpfDir(t)
	k := loadKernelFor(t, Options{LogSlots: 16})
	s, c := open(t, k, Key{replicaAddr(1), testShard}), testConfig(3, 1)
	c.Proposals, c.ClientKey = true, testClientKey
	number, err := s.Pin(dir)
	if err != nil {
		t.Fatal(err)
	}
	if err := s.Arm(c, 0); err != nil {
		t.Fatal(err)
	}
	find := func(want string) {
		t.Helper()
		var got []uint64
		err := ReadPinned(dir, number, testView, 0, func(f wire.Frame) {
			p, _ := wire.ParseProposal(bytes.Clone(f.Body))
			got = append(got, p.Seq)
		})
		if err != nil || fmt.Sprint(got) != want {
			t.Errorf("found %d, want %s: %v", got, want, err)
		}
	}
	for seq := range uint64(4) {
		if v, _ := hooks[0].run(t, k, proposal(c, seq, wire.Cell(seq))); v != model.Answer {
			t.Errorf("proposal %d: verdict %d", seq, v)
		}
		if seq == 1 {
			proposals(s)
			s.Release()
		}
	}
	proposals(s)                  // read, and not stored elsewhere
	if !s.Take([]wire.Cell{99}) { // its caller stores it
		t.Error("user space could not take a cell")
	}
	find("[2 3]")
	if v, _ := hooks[0].run(t, k, proposal(c, 9, 9)); v != model.Pass {
		t.Errorf("the programs record while user space reads: verdict %d", v)
	}
}

// A process that ends after any step of Take leaves all proposals that the programs have recorded.
func TestAProcessEndsWhileItTakesCells(t *testing.T) {
	k := loadKernelFor(t, Options{LogSlots: 16})
	s, c := open(t, k, Key{replicaAddr(1), testShard}), testConfig(3, 1)
	c.Proposals, c.ClientKey = true, testClientKey
	dir := bpfDir(t)
	number, err := s.Pin(dir)
	if err != nil {
		t.Fatal(err)
	}
	cells, next := []wire.Cell{99}, stateWord(0)
	steps := []func(){func() { next, _ = s.beginTake(cells) }, func() { s.recordTake(next, cells) }, s.endTake}
	for recorded := range uint64(len(s.proposals)) {
		for done := 1; done <= len(steps); done++ {
			if err := s.Arm(c, 0); err != nil {
				t.Fatal(err)
			}
			for seq := range recorded {
				hooks[0].run(t, k, proposal(c, seq, wire.Cell(seq)))
			}
			proposals(s)
			for _, step := range steps[:done] {
				step()
			}
			if v, _ := hooks[0].run(t, k, proposal(c, 9, cells[0])); v != model.Pass {
				t.Fatalf("after step %d the programs record the same cell", done)
			}
			if got, err := readPinned(dir, number, testView, 0); err != nil || uint64(len(got)) != recorded {
				t.Fatalf("after step %d there are %d of %d proposals: %v", done, len(got), recorded, err)
			}
			for _, step := range steps[done:] {
				step()
			}
			if w := loadWord(&s.control.Proposals); w != next|fencedFlag {
				t.Fatalf("after a fence behind step %d the word is %x", done, w)
			}
		}
	}
}
