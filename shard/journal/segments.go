package journal

import (
	"errors"
	"io/fs"
	"path/filepath"
	"sync"
	"sync/atomic"
)

// largeBatch is the size from which a write extends its file itself. To write zeros first would
// cost more than it saves. With a shared ring, only batches below this size are copied.
const largeBatch = 128 << 10

// A file grows ahead of its batches, in steps that double. They begin with firstStep, and end with
// extendBytes for large batches and maxBatch for small ones.
const firstStep, extendBytes = 64 << 10, 16 << 20

// segments writes batches into files. Only one goroutine uses it.
type segments struct {
	dir   string
	files files
	limit int64 // of a file
	id    segmentID

	manifest *manifest
	// listedSize is the size that the manifest has for the newest segment, or 0 if it does not name
	// that segment yet.
	listedSize int64

	// position is that of the next byte of the stream.
	position uint64
	// used has the files that hold a part of the stream, the oldest first. The last one is open,
	// unless a write has failed.
	used  []usedSegment
	spare []uint64
	// needed is the position from which on the stream is needed; set by checkpoints.
	needed atomic.Uint64

	file file
	// size is how much of the file was ever written, and reserved how far it was extended. covered
	// is the end of the furthest synced write of this process: only that size survives a power loss
	// on every file system.
	offset, size, reserved, covered int64
	previous                        uint32
	// step is the next one. It is 0 during a start and a stop, which so take only the space of
	// their records.
	step int64
	// short is [Config.ShortOfSpace].
	short func() bool
	// flags are added to those of the next write.
	flags flags
	// buffer and batches are reused for each write.
	buffer  []byte
	batches []batch
}

type usedSegment struct {
	number uint64
	first  uint64
	failed bool // never written again, not even when it is free
	// written says that there was a write since the last check. newest is the offset of the last
	// write, and checked is what newest was at that check.
	written         bool
	newest, checked int64
}

func newSegments(dir string, f files, limit int, id segmentID, m *manifest) *segments {
	return &segments{dir: dir, files: f, limit: int64(limit), id: id, manifest: m, buffer: aligned(min(maxBatch, limit))}
}

// seal completes the batches of a write. It returns the blocks to write, and the position and the
// checksum that the next batch continues.
func (s *segments) seal(ring bool, batches []batch) (parts [][]byte, position uint64, sum uint32) {
	h := header{segmentID: s.id, Position: s.position, Previous: s.previous}
	if ring {
		h.Flags = needsRing
	} else if len(batches) > 1 {
		panic("journal: several batches in a write without a shared ring")
	}
	h.Flags |= s.flags
	if s.offset == 0 {
		h.Flags |= listed
	}
	for _, b := range batches {
		blocks := b.buffer[:wholeBlocks(len(b.buffer))]
		clear(blocks[len(b.buffer):])
		h.Flags |= b.flags
		if b.middle == nil {
			h.Previous = h.seal(b.buffer)
			parts = append(parts, blocks)
		} else {
			h.Previous = h.seal(blocks[:block], b.middle, b.buffer[block:])
			parts = append(parts, blocks[:block], b.middle, blocks[block:])
		}
		h.Position += uint64(b.length())
		h.Flags = h.Flags&^listed | sameWrite
	}
	return parts, h.Position, h.Previous
}

// write writes batches, and returns their size when they are on stable storage and the manifest
// covers them. ring says whether the state is complete only with the ring.
//
// If only the manifest has failed, the position has advanced, and the next call may have no batch.
func (s *segments) write(ring bool, batches ...batch) (size int64, err error) {
	if len(batches) > 0 {
		size, err = s.writeBatches(ring, batches)
	}
	if err == nil && s.offset > s.listedSize {
		err = s.list(s.cover())
	}
	return size, err
}

// cover returns the size that the manifest may claim for the newest segment. It writes the last
// block of a file that is longer than all synced writes.
func (s *segments) cover() int64 {
	last := max(s.size, s.reserved)/block*block - block
	if s.file != nil && last >= s.covered {
		if err := s.file.write(last, filler(block)); err == nil {
			s.covered = last + block
		} else {
			s.abandon(false) // the batches are synced, and the next ones begin another file
		}
	}
	return s.covered
}

// list writes to the manifest that the newest segment has a size, and how far it goes.
func (s *segments) list(size int64) error {
	newest := s.used[len(s.used)-1].number
	err := s.manifest.update(func(e *extent) { e.Segment, e.Size, e.Position = newest, size, s.position })
	if err == nil {
		s.listedSize = size
	}
	return err
}

// writeBatches adds batches to the newest segment, or begins one with them.
//
// After a failure the same bytes are written again, into another segment. The system may regard
// data as written that a failed sync has lost.
func (s *segments) writeBatches(ring bool, batches []batch) (size int64, err error) {
	for _, b := range batches {
		size += sizeOnDisk(b.length())
	}
	if s.offset+size > s.limit {
		s.close()
	}
	begins := s.file == nil
	if begins {
		if err := s.begin(); err != nil {
			return 0, err
		}
	}
	parts, position, sum := s.seal(ring, batches)
	switch end := s.offset + size; {
	case size < largeBatch && end > s.size:
		err = s.grow(end, end+s.ahead(maxBatch))
	case size >= largeBatch && end > max(s.size, s.reserved):
		s.extend(end + s.ahead(extendBytes))
	}
	if err == nil {
		err = s.file.write(s.offset, parts...)
	}
	if err == nil && begins {
		err = s.files.rename(s.unnamed(), numbered(s.dir, segmentPrefix, s.id.Segment))
	}
	if err != nil {
		s.abandon(begins)
		return 0, err
	}
	if begins {
		s.used = append(s.used, usedSegment{number: s.id.Segment, first: s.position})
	}
	u := &s.used[len(s.used)-1]
	u.written, u.newest = true, s.offset
	s.offset, s.position, s.previous = s.offset+size, position, sum
	s.size = max(s.size, s.offset)
	s.covered = max(s.covered, s.offset)
	return size, nil
}

func (s *segments) unnamed() string { return filepath.Join(s.dir, "log"+unfinished) }

// begin opens the next segment. It gets its name when its first write is synced.
func (s *segments) begin() error {
	s.release()
	if n := len(s.spare); n > 0 {
		number := s.spare[n-1]
		s.spare = s.spare[:n-1]
		err := s.files.rename(numbered(s.dir, segmentPrefix, number), s.unnamed())
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	f, size, err := s.files.open(s.unnamed())
	if err != nil {
		return err
	}
	s.id.Segment++
	s.file, s.size, s.offset, s.previous = f, size, 0, 0
	s.reserved, s.covered, s.listedSize = 0, 0, 0
	return nil
}

// release makes files free for reuse that are older than the checkpoints, and removes those that
// are too many.
func (s *segments) release() {
	s.retire()
	for len(s.spare) > len(s.used)+1 {
		_ = s.files.remove(numbered(s.dir, segmentPrefix, s.spare[0])) // the next start finds it again
		s.spare = s.spare[1:]
	}
}

// retire makes files free for reuse that are older than the checkpoints.
func (s *segments) retire() {
	for len(s.used) > 1 && s.used[1].first <= s.needed.Load() {
		if s.used[0].failed {
			_ = s.files.remove(numbered(s.dir, segmentPrefix, s.used[0].number))
		} else {
			s.spare = append(s.spare, s.used[0].number)
		}
		s.used = s.used[1:]
	}
}

// removeSpare removes the files that wait for reuse.
func (s *segments) removeSpare() {
	s.retire()
	for _, number := range s.spare {
		_ = s.files.remove(numbered(s.dir, segmentPrefix, number)) // the next start finds it again
	}
	s.spare = nil
}

// removeUpTo removes the segments up to a number, whether or not they are needed.
func (s *segments) removeUpTo(number uint64) {
	for len(s.used) > 0 && s.used[0].number <= number {
		_ = s.files.remove(numbered(s.dir, segmentPrefix, s.used[0].number)) // likewise
		s.used = s.used[1:]
	}
}

// fillerBytes is shared by all journals, and never changed. It has zeros, and a mark at its end, so
// that the end of a file is never a hole.
var fillerBytes = sync.OnceValue(func() []byte {
	const mark = "anode: the end of the space for further records\n"
	b := aligned(maxBatch)
	copy(b[maxBatch-len(mark):], mark)
	return b
})

// filler returns whole blocks that are no batches.
func filler(n int64) []byte { return fillerBytes()[maxBatch-n:] }

// ahead takes a step, and returns by how much the file is to be longer than its batches.
func (s *segments) ahead(most int64) int64 {
	if s.short != nil && s.short() {
		most = firstStep
	}
	step := min(s.step, most)
	s.step = max(s.step, min(2*step, most))
	return step
}

// extend tries to make the file longer than the next write needs it.
func (s *segments) extend(size int64) {
	size = min(size, s.limit)
	if s.file.extend(size) {
		s.reserved = max(s.reserved, size)
	}
}

// grow fills the file from the end of the next write up to a size. A sync is much faster when it
// need not change the file's size.
func (s *segments) grow(end, size int64) error {
	size = min(size, s.limit)
	if size <= end {
		return nil
	}
	if err := s.file.write(end, filler(size-end)); err != nil {
		return err
	}
	s.size, s.covered = size, max(s.covered, size)
	return nil
}

// abandon gives up a segment after a failure.
func (s *segments) abandon(unnamed bool) {
	s.close()
	if unnamed {
		_ = s.files.remove(s.unnamed())
	} else {
		s.used[len(s.used)-1].failed = true
	}
}

func (s *segments) close() {
	if s.file != nil {
		s.file.close()
		s.file = nil
	}
}
