package journal

import (
	"runtime"
	"sync/atomic"
	"testing"
	"unsafe"

	"github.com/anodekv/anode/paxos"
)

func TestLargeBatchesAreWrittenOnce(t *testing.T) {
	if why := mixBatches(t); why != "" {
		t.Fatal(why)
	}
}

// mixBatches writes large batches, which extend the file, and then a small one, for which the file
// is filled with zeros.
func mixBatches(t *testing.T) string {
	h, s := withFaults(t, false, func(c *Config) { c.SegmentBytes, c.RingBytes = 8*maxBatch, maxBatch })
	var written atomic.Int64
	s.set(func(f *faultyFile, p []byte, offset int64) error {
		written.Add(int64(len(p)))
		return f.file.write(offset, p)
	})
	const batches, each = 5, maxBatch / 2
	for range batches {
		h.extend(1, each)
		h.awaitDisk()
	}
	if written.Load() > batches*(each+3*block) {
		return "zeros are written before large batches"
	}
	h.extend(1, 100)
	h.awaitDisk()
	h.Abandon()
	saved, state, err := h.open()
	if err != nil || saved == nil || int(saved.Base)+len(saved.Bodies) != len(h.log) {
		return "the end of the log is lost"
	}
	return h.compare(saved, state)
}

// The disk reads the ring during a write, so the replica must not get that room before it ends.
func TestTheRingKeepsWhatIsBeingWritten(t *testing.T) {
	modes(t, func(t *testing.T, ring bool) {
		h, s := withFaults(t, ring)
		r := h.ring
		s.set(func(f *faultyFile, p []byte, offset int64) error {
			if b, err := parseHeader(p); err == nil && b.Position < r.begin.Load() {
				t.Errorf("position %d is free while it is written", b.Position)
			}
			return f.file.write(offset, p)
		})
		h.extend(3, 200_000)
		h.awaitDisk()
		s.set(nil) // now the parts reach the system as they are
		h.extend(3, 200_000)
		h.awaitDisk()
		h.Abandon()
		h.restart(len(h.log))
	})
}

func TestASharedRingBeginsAtAHugePage(t *testing.T) {
	if r := newHost(t, true).ring; uintptr(unsafe.Pointer(r.window))%(2<<20) != 0 {
		t.Errorf("the ring is at %p", r.window)
	}
}

type discardFile struct{ file }

func (discardFile) write(int64, ...[]byte) error { return nil }

func TestASegmentGrowsInSmallStepsOnAShortDisk(t *testing.T) {
	const entries, size = 30, 100_000
	h := newHost(t, false, func(c *Config) {
		c.SegmentBytes, c.ShortOfSpace = defaultSegment, func() bool { return true }
	})
	h.enter(0, 0, 0, paxos.Empty)
	for i := 1; i <= entries; i++ {
		h.extendSlowly(1, size)
		if ahead := SegmentBytes(h.cfg.Dir) - int64(i*(size+2*block)); ahead > 2*firstStep {
			t.Fatalf("after %d entries, the file is %d bytes ahead", i, ahead)
		}
	}
}

func TestAGrowingSegmentLeavesNoGarbage(t *testing.T) {
	s := &segments{file: discardFile{}, limit: defaultSegment}
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	for s.size < s.limit {
		if err := s.grow(s.size, s.size+maxBatch); err != nil {
			t.Fatal(err)
		}
	}
	runtime.ReadMemStats(&after)
	if n := after.TotalAlloc - before.TotalAlloc; n > defaultSegment/4 {
		t.Errorf("%d bytes were allocated", n)
	}
}
