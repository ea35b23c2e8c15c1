package mvcc

import (
	"bytes"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/anodekv/anode/internal/testutil/mutant"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/mvcc/slab"
)

func init() { slab.OverwriteFreed() }

func see(holds bool, format string, args ...any) {
	if !holds {
		panic(fmt.Sprintf("not so: "+format, args...))
	}
}

func numbered(i int) []byte { return fmt.Appendf(nil, "%05d", i) }

// filled returns a store whose values begin with their keys.
func filled(keys, length int) *Store {
	s := New()
	fill(s, keys, length)
	return s
}

func fill(s *Store, keys, length int) {
	op := s.last.Op + 1
	for i := range keys {
		s.Put(numbered(i), fmt.Appendf(nil, "%-*s", length, numbered(i)), pos(op, 0), txn.Timestamp(op))
	}
}

func tidyAll(s *Store) (steps int) {
	for s.Tidy() {
		steps++
		see(steps < 10_000, "tidying ends")
	}
	return steps
}

// valueStories are named after the mutants that they catch.
var valueStories = map[string]func(){
	"slot-passed-too-early":  slotsAreKeptAndFreed,
	"slot-under-stores-leaf": slotsAreKeptAndFreed,
	"history-value-freed":    slotsAreKeptAndFreed,
	"snapshot-history-freed": slotsAreKeptAndFreed,
	"released-slots-stay":    slotsAreKeptAndFreed,
	"expiry-keeps-slot":      slotsAreKeptAndFreed,
	"moved-value-freed":      slotsAreKeptAndFreed,
	"passed-slots-stay": func() {
		s := filled(1000, 1000)
		snapshot := s.Snapshot()
		fill(s, 1000, 1000)
		s.Collect(Now)
		kept := s.Kept()
		s.Passed(snapshot, numbered(900))
		see(s.Kept() < kept/5, "passed values are freed: %d of %d bytes are kept", s.Kept(), kept)
	},
	"released-at-once": func() {
		s := filled(4*freeStep, longValue)
		snapshot := s.Snapshot()
		fill(s, 4*freeStep, longValue)
		s.Collect(Now)
		s.Release(snapshot)
		see(s.Kept() >= 3*freeStep*longValue, "Release takes one step")
		tidyAll(s)
		see(s.Kept() == 0, "Tidy frees the rest")
	},
	"drop-clears-slabs": func() {
		s := filled(100, 1000)
		f := freeze(s)
		s.Drop()
		see(f.moved() == "", "a snapshot outlives its store")
		s.Passed(f.Reader, nil)
		s.Release(f.Reader)
		see(!s.Tidy() && s.Memory() > 100*1000, "a dropped store tells what it took")
	},
}

func TestStories(t *testing.T) {
	played := map[string]bool{}
	for _, stories := range []map[string]func(){valueStories, compactionStories} {
		for name, play := range stories {
			if code := fmt.Sprintf("%p", play); !played[code] {
				played[code] = true
				if wrong := mutant.Complaint(play); wrong != "" {
					t.Errorf("%s: %s", name, wrong)
				}
			}
		}
	}
}

// sharedValue is a value as the history has it. All its bytes are the lowest byte of its op.
type sharedValue struct {
	value []byte
	op    wire.Op
}

func seeIntact(history []sharedValue) {
	for _, h := range history {
		see(bytes.Count(h.value, []byte{byte(h.op)}) == len(h.value), "the retained value of op %d stays", h.op)
	}
}

// sharing is a store with a history and several snapshots.
type sharing struct {
	*rand.Rand
	store   *Store
	history []sharedValue
	readers []*sharingReader
}

type sharingReader struct {
	frozen
	history []sharedValue
}

const sharingKeys = 400

// slotsAreKeptAndFreed sees that snapshots and retained values stay as they are, while the store
// grows and shrinks. In the end every slot is free.
func slotsAreKeptAndFreed() {
	for seed := range uint64(2) {
		s := New()
		r := sharing{Rand: rand.New(rand.NewPCG(seed, 0)), store: s}
		for op := wire.Op(1); op < 12_000; op++ {
			r.step(op, numbered(r.IntN(sharingKeys)))
			s.Collect(txn.Timestamp(op) - 20)
		}
		for i := range sharingKeys {
			s.Remove(numbered(i))
		}
		for _, f := range r.readers {
			s.Release(f.Reader)
		}
		s.Retain(math.MaxUint64)
		tidyAll(s)
		used := s.values.Used() + s.expiries.keys.Used()
		see(used == 0 && s.Gaps() == 0 && s.Kept() == 0, "no slab is left: %d bytes used, %d in gaps, %d kept", used, s.Gaps(), s.Kept())
	}
}

func (r *sharing) step(op wire.Op, key []byte) {
	switch s, x := r.store, r.IntN(200); {
	case x < 10+160*int(op/1500%2):
		s.Delete(key, pos(op, 0), txn.Timestamp(op))
	case x < 180:
		for range 1 + x%8/7 { // sometimes twice at one position
			r.put(op, key)
		}
	case x < 181:
		s.Rollback(txn.Timestamp(op) - 5)
	case x < 183:
		s.Compact()
	case x < 196:
		s.Tidy()
	case x == 196 && len(r.readers) < 3:
		r.readers = append(r.readers, &sharingReader{freeze(s), r.history})
	case len(r.readers) > 0:
		r.readOn(r.IntN(len(r.readers)), key)
	}
}

func (r *sharing) put(op wire.Op, key []byte) {
	length := []int{8, 256, 256, 1000, 1000, 2048, 2048, 2048}[r.IntN(8)]
	if r.IntN(30) == 0 {
		length = slab.MaxSlot + r.IntN(2)
	}
	r.store.PutVersion(key, &Version{At: pos(op, 0), Time: txn.Timestamp(op), Value: bytes.Repeat([]byte{byte(op)}, length), Expires: txn.Timestamp(op % 3)})
	if length >= RetainedBytes {
		v, _ := r.store.Latest(key)
		r.history = append(r.history[len(r.history)/50:], sharedValue{v.Value, op})
		seeIntact(r.history[:1])
		r.store.Retain(r.history[0].op)
	}
}

// readOn checks a snapshot. Then it passes a key, or releases the snapshot if it has passed that.
func (r *sharing) readOn(i int, key []byte) {
	f := r.readers[i]
	seeIntact(f.history)
	see(f.moved() == "", "a snapshot stays")
	if string(key) > f.passed {
		f.passed = string(key)
		r.store.Passed(f.Reader, key)
		return
	}
	r.store.Release(f.Reader)
	r.readers = slices.Delete(r.readers, i, i+1)
}

// The table of slabs grows, and slabs are emptied and used again, while another goroutine reads it.
func TestSnapshotsShareTheSlabs(t *testing.T) {
	s := filled(500, 1000)
	fill(s, 500, 300)
	s.Collect(Now)
	f := freeze(s)
	moved := make(chan string, 1)
	go func() { moved <- f.moved() + f.moved() }()
	for length := 256; length < 5000; length *= 2 {
		fill(s, 1000, length)
		s.Collect(Now)
		s.Compact()
		tidyAll(s)
	}
	s.Drop()
	if what := <-moved + f.moved(); what != "" {
		t.Error(what)
	}
}
