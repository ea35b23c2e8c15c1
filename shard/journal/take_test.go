package journal

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"os"
	"sync/atomic"
	"syscall"
	"testing"
	"time"
	"unsafe"

	"github.com/anodekv/anode/paxos"
)

// randomRing returns a ring of a size, full of random bytes.
func randomRing(size int) *ring {
	r := over(aligned(block + size))
	_, _ = rand.NewChaCha8([32]byte{}).Read(r.data)
	return r
}

// takeAll prepares the writes from begin to end, and checks that they have the bytes of the ring.
// It returns their batches, whose memory is not valid any more.
func takeAll(t *testing.T, s *segments, r *ring, begin, end int, shared bool) (writes [][]batch) {
	t.Helper()
	scan := newScanner()
	for s.position = uint64(begin); s.position < uint64(end); {
		batches := s.take(r, uint64(end), shared)
		parts, position, sum := s.seal(shared, batches)
		for _, p := range parts {
			if len(p)%block != 0 || uintptr(unsafe.Pointer(&p[0]))%block != 0 {
				t.Fatalf("%d to %d: a part of %d bytes at %p", s.position, end, len(p), p)
			}
		}
		if n := int64(totalLen(parts)); n > maxWrite || len(batches) > 1 && n > s.limit-s.offset {
			t.Fatalf("%d to %d: a write of %d bytes at offset %d", s.position, end, n, s.offset)
		}
		scan.reset(bytes.NewReader(bytes.Join(parts, nil)))
		at := place{position: s.position, previous: s.previous}
		for _, b := range batches {
			want := make([]byte, b.length())
			r.read(at.position, want)
			if got := at.next(scan, s.id); got == nil || !bytes.Equal(got[headerSize:], want) {
				t.Fatalf("%d to %d: a batch has other bytes", s.position, end)
			}
		}
		if at.position != position || at.previous != sum || position > uint64(end) {
			t.Fatalf("%d to %d: the write ends at %d, and claims %d", s.position, end, at.position, position)
		}
		s.position, s.previous = position, sum
		writes = append(writes, append([]batch(nil), batches...))
	}
	return writes
}

// Wherever the stream begins and ends in the ring, the batches have exactly its bytes. Full ones
// are not copied, except for the first one, and one at the end of the ring's memory.
func TestBatchesComeStraightFromTheRing(t *testing.T) {
	r, s := randomRing(64*block), newSegments("", nil, 8*block, segmentID{}, nil)
	edges := []int{0, 1, headerSize - 1, headerSize, headerSize + 1, block - 1}
	for _, begin := range edges {
		for _, end := range edges {
			for _, blocks := range []int{1, 2, 3, 7, 8, 9, 14, 15, 60} {
				writes, copied := takeAll(t, s, r, 50*block+begin, (50+blocks)*block+end, false), 0
				for _, w := range writes[:len(writes)-1] {
					if w[0].middle == nil {
						copied++
					}
				}
				if copied > 2 {
					t.Fatalf("%d blocks from %d to %d: %d full batches are copied", blocks, begin, end, copied)
				}
			}
		}
	}
}

// With a shared ring, few writes take what has accumulated, and next to nothing is copied.
func TestAWriteHasSeveralBatches(t *testing.T) {
	const size = 6 * maxBatch
	r, s := randomRing(size), newSegments("", nil, defaultSegment, segmentID{}, nil)
	for _, before := range []int{0, 1, 3, 4, 5, 100, 300} { // blocks to the end of the ring's memory
		for _, edge := range []int{0, headerSize, headerSize + 1} {
			begin := size - before*block + edge
			writes, copied := takeAll(t, s, r, begin, begin+5*maxBatch+77, true), 0
			for _, w := range writes {
				for _, b := range w {
					copied += len(b.buffer)
				}
			}
			if len(writes) != 2 || copied > 2*largeBatch {
				t.Errorf("from %d: %d writes, %d bytes are copied", begin, len(writes), copied)
			}
		}
	}
	s.offset = s.limit - 2*maxBatch
	takeAll(t, s, r, 0, size, true)
}

// largeWrite returns a host whose next write has several batches. It is passed to write, which
// must not block.
func largeWrite(t *testing.T, write func(f *faultyFile, p []byte, offset int64) error) (*host, *faults) {
	h, s := withFaults(t, true, func(c *Config) { c.SegmentBytes, c.RingBytes = 8*maxBatch, 4*maxBatch })
	h.awaitDisk()
	s.set(write)
	entries := h.entries(0, 30, maxBatch/10)
	h.chosen = paxos.Op(len(entries) - 1)
	h.record(nil, entries)
	return h, s
}

// killUnsynced ends the process after the first write has reached the system, and before its sync.
// It returns where that write is.
func killUnsynced(t *testing.T) (h *host, offset int64, size int) {
	h, s := largeWrite(t, func(f *faultyFile, p []byte, at int64) error {
		if size == 0 {
			offset, size = at, len(p)
			if err := f.file.write(at, p); err != nil {
				t.Error(err)
			}
		}
		return syscall.EIO
	})
	for h.Stats().Failures == 0 {
		time.Sleep(time.Millisecond)
	}
	h.Abandon()
	s.set(nil)
	if size < 3*maxBatch {
		t.Fatalf("the write has only %d bytes", size)
	}
	return h, offset, size
}

// loseBlock overwrites a block of a file with zeros. It returns a function that undoes that.
func loseBlock(t *testing.T, path string, offset int64) (restore func()) {
	t.Helper()
	f, err := os.OpenFile(path, os.O_RDWR, 0)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { f.Close() })
	write := func(b []byte) {
		if _, err := f.WriteAt(b, offset); err != nil {
			t.Fatal(err)
		}
	}
	old := make([]byte, block)
	if _, err := f.ReadAt(old, offset); err != nil {
		t.Fatal(err)
	}
	write(make([]byte, block))
	return func() { write(old) }
}

// The batch that says first that the ring is needed is damaged, and so is the next one. The rest of
// that write must tell it.
func TestATornWriteShowsThatTheRingIsNeeded(t *testing.T) {
	if why := hideRing(t); why != "" {
		t.Fatal(why)
	}
}

func hideRing(t *testing.T) string {
	h, _ := largeWrite(t, nil)
	h.extend(1, 100)
	if err := h.Close(); err != nil {
		t.Fatal(err)
	}
	h.restart(len(h.log))
	h.record(nil, h.entries(paxos.Op(len(h.log)), 30, maxBatch/10))
	h.awaitDisk()
	h.Abandon()
	path, _ := h.lastSegment()
	h.unlistPosition()
	loseBlock(t, path, block)
	loseBlock(t, path, 2*block)
	if saved, _, _ := h.look(); saved.Complete {
		return "the state is complete without a write that was acknowledged"
	}
	return ""
}

// A power loss may tear any batch of a write, and leave the later ones intact. That is no
// corruption, unless another write follows.
func TestATornWriteIsNoCorruption(t *testing.T) {
	if why := tearWrite(t); why != "" {
		t.Fatal(why)
	}
}

func tearWrite(t *testing.T) string {
	h, offset, size := killUnsynced(t)
	path, _ := h.lastSegment()
	forget(t, h.cfg.Ring)
	for at := int64(size) - block; at >= 0; at -= maxBatch/2 - block {
		restore := loseBlock(t, path, offset+at)
		saved, state, why := h.look()
		restore()
		if saved.Complete || saved.Damaged {
			return fmt.Sprintf("torn at %d: complete: %v, damaged: %v, %v", at, saved.Complete, saved.Damaged, why)
		}
		if wrong := h.compare(saved, state); wrong != "" {
			return wrong
		}
	}

	h, _ = largeWrite(t, nil)
	h.awaitDisk()
	h.extend(1, 100)
	h.awaitDisk()
	h.Abandon()
	path, _ = h.lastSegment()
	forget(t, h.cfg.Ring)
	h.unlistPosition()
	loseBlock(t, path, maxBatch)
	if saved, _, _ := h.look(); !saved.Damaged {
		return "damage to a synced write is taken for a torn tail"
	}
	return ""
}

// A restart reads batches that were never synced. It must not rely on any of them.
func TestAnUnsyncedWriteIsRepeated(t *testing.T) {
	if why := repeatWrite(t); why != "" {
		t.Fatal(why)
	}
}

func repeatWrite(t *testing.T) string {
	h, offset, _ := killUnsynced(t)
	path, _ := h.lastSegment()
	h.restart(len(h.log))
	if err := h.Close(); err != nil {
		t.Fatal(err)
	}
	loseBlock(t, path, offset) // the power fails
	return h.findsAll()
}

// findsAll returns what is wrong unless a start would find the whole log.
func (h *host) findsAll() string {
	saved, state, why := h.look()
	if !saved.Complete || int(saved.Base)+len(saved.Bodies) != len(h.log) {
		return fmt.Sprintf("a part of the log is lost: %v", why)
	}
	return h.compare(saved, state)
}

// A start hides the old batches as soon as it has written the first of them again. If it is killed
// then, the ring must have the others.
func TestKilledStartsAfterALargeWrite(t *testing.T) {
	if why := killStarts(t); why != "" {
		t.Fatal(why)
	}
}

func killStarts(t *testing.T) string {
	unsynced, _, _ := killUnsynced(t)
	synced, _ := largeWrite(t, nil)
	synced.awaitDisk()
	if synced.ring.begin.Load() != synced.ring.end.Load() {
		return "the ring has records that count as on disk"
	}
	synced.Abandon()
	for _, h := range []*host{unsynced, synced} {
		for writes := int64(1); ; writes++ {
			var done atomic.Int64
			h.files.(*faults).set(func(f *faultyFile, p []byte, offset int64) error {
				if done.Add(1) > writes {
					return syscall.EIO
				}
				return f.file.write(offset, p)
			})
			_, _, err := h.open()
			h.Abandon()
			if wrong := h.findsAll(); wrong != "" {
				return fmt.Sprintf("killed after %d writes: %s", writes, wrong)
			}
			if err == nil {
				break
			}
		}
	}
	return ""
}

// Builds without sameWrite read the flags as one boolean, which must say that the ring is needed.
func TestOnlyASharedRingHasSeveralBatches(t *testing.T) {
	s := newSegments("", nil, defaultSegment, segmentID{}, nil)
	batches := s.take(randomRing(4*maxBatch), 3*maxBatch, true)
	defer func() {
		if recover() == nil {
			t.Errorf("%d batches are written together", len(batches))
		}
	}()
	s.seal(false, batches)
}
