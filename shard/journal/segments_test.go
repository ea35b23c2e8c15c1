package journal

import (
	"bytes"
	"math/rand/v2"
	"runtime"
	"sync/atomic"
	"testing"
	"unsafe"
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
	if written.Load() > batches*(each+2*block) {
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

// Wherever the stream begins and ends in the ring, the batches have exactly its bytes. Full ones
// are not copied, except for the first one, and one at the end of the ring's memory.
func TestBatchesComeStraightFromTheRing(t *testing.T) {
	r := over(aligned(65 * block))
	_, _ = rand.NewChaCha8([32]byte{}).Read(r.data)
	s, scan := newSegments("", nil, 8*block, segmentID{}), newScanner()
	edges := []int{0, 1, headerSize - 1, headerSize, headerSize + 1, block - 1}
	check := func(begin, end int) {
		copied := 0
		for s.position = uint64(begin); s.position < uint64(end); {
			n, middle := s.take(r, uint64(end))
			parts, _ := s.seal(n, middle, true)
			for _, p := range parts {
				if len(p)%block != 0 || uintptr(unsafe.Pointer(&p[0]))%block != 0 {
					t.Fatalf("%d to %d: a part of %d bytes at %p", s.position, end, len(p), p)
				}
			}
			want := make([]byte, n)
			r.read(s.position, want)
			scan.reset(bytes.NewReader(bytes.Join(parts, nil)))
			if _, got, err := scan.batch(0); err != nil || !bytes.Equal(got, want) {
				t.Fatalf("%d to %d: the batch has other bytes, %v", s.position, end, err)
			}
			if s.position += uint64(n); middle == nil && s.position < uint64(end) {
				copied++
			}
		}
		if copied > 2 || s.position != uint64(end) {
			t.Fatalf("%d to %d: %d full batches are copied, up to %d", begin, end, copied, s.position)
		}
	}
	for _, begin := range edges {
		for _, end := range edges {
			for _, blocks := range []int{1, 2, 3, 7, 8, 9, 14, 15, 60} {
				check(50*block+begin, (50+blocks)*block+end)
			}
		}
	}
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

func TestAGrowingSegmentLeavesNoGarbage(t *testing.T) {
	s := &segments{file: discardFile{}, limit: defaultSegment}
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	for s.size < s.limit {
		if err := s.grow(s.size + 1); err != nil {
			t.Fatal(err)
		}
	}
	runtime.ReadMemStats(&after)
	if n := after.TotalAlloc - before.TotalAlloc; n > defaultSegment/4 {
		t.Errorf("%d bytes were allocated", n)
	}
}
