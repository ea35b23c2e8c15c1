package journal

import (
	"path/filepath"
	"sync"
	"sync/atomic"
)

// largeBatch is the size from which a batch extends its file itself. To write zeros first would
// cost more than it saves.
const largeBatch = 128 << 10

// extendBytes is the step in which large batches extend their file.
const extendBytes = 16 << 20

// segments writes batches into files. Only one goroutine uses it.
type segments struct {
	dir   string
	files files
	limit int64 // of a file
	id    segmentID

	// position is that of the next byte of the stream.
	position uint64
	// used has the files that hold a part of the stream, the oldest first. The last one is open,
	// unless a write has failed.
	used  []usedSegment
	spare []uint64
	// needed is the position from which on the stream is needed; set by checkpoints.
	needed atomic.Uint64

	file         file
	offset, size int64
	previous     uint32
	buffer       []byte
}

type usedSegment struct {
	number uint64
	first  uint64
	failed bool // never written again, not even when it is free
}

func newSegments(dir string, f files, limit int, id segmentID) *segments {
	return &segments{dir: dir, files: f, limit: int64(limit), id: id, buffer: aligned(min(maxBatch, limit))}
}

// data is where the data of the next batch belongs.
func (s *segments) data() []byte { return s.buffer[headerSize:] }

// take prepares the next batch from the stream in a ring, up to a position at most. It returns the
// arguments of write.
//
// Full batches are written straight from the ring, but for their first and last block. For that,
// the blocks of the ring must be blocks of the file, so the batch must begin headerSize bytes into
// a block of the ring. Each full batch ends at such a position, for the sake of the next one.
//
// Invariant: middle is in the window of the ring, so it does not change until the write has ended.
func (s *segments) take(r *ring, end uint64) (n int, middle []byte) {
	n = min(int(end-s.position), len(s.data()))
	at := int(s.position % uint64(len(r.data)))
	if n > 2*block {
		if s.position+uint64(n) < end {
			n -= (at + n - headerSize) % block
		}
		if at%block == headerSize && at+n <= len(r.data) {
			from, to := wholeBlocks(at), wholeBlocks(at+n)-block
			copy(s.data(), r.data[at:from])
			copy(s.buffer[block:], r.data[to:at+n])
			return n, r.data[from:to]
		}
	}
	r.read(s.position, s.data()[:n])
	return n, nil
}

// seal completes a batch for write. It returns the blocks to write, and the checksum.
func (s *segments) seal(n int, middle []byte, ring bool) ([][]byte, uint32) {
	h := header{segmentID: s.id, Position: s.position, Previous: s.previous, Ring: ring}
	used := headerSize + n - len(middle)
	b := s.buffer[:wholeBlocks(used)]
	clear(b[used:])
	if middle == nil {
		return [][]byte{b}, h.seal(b[:used])
	}
	return [][]byte{b[:block], middle, b[block:]}, h.seal(b[:block], middle, b[block:used])
}

// write writes a batch with n bytes of the stream, and returns when it is on stable storage. They
// are in data, except for middle, which is nil or belongs after the first block of the batch.
//
// After a failure the same bytes are written again, into another segment. The system may regard
// data as written that a failed sync has lost.
func (s *segments) write(n int, middle []byte, ring bool) error {
	size := wholeBlocks(headerSize + n)
	if s.offset+int64(size) > s.limit {
		s.close()
	}
	begins := s.file == nil
	if begins {
		if err := s.begin(); err != nil {
			return err
		}
	}
	parts, sum := s.seal(n, middle, ring)
	var err error
	if end := s.offset + int64(size); size < largeBatch {
		err = s.grow(end)
	} else {
		s.file.extend(min(end+extendBytes-end%extendBytes, s.limit))
	}
	if err == nil {
		err = s.file.write(s.offset, parts...)
	}
	if err == nil && begins {
		err = s.files.rename(s.unnamed(), numbered(s.dir, segmentPrefix, s.id.Segment))
	}
	if err != nil {
		s.abandon(begins)
		return err
	}
	if begins {
		s.used = append(s.used, usedSegment{number: s.id.Segment, first: s.position})
	}
	s.offset, s.position, s.previous = s.offset+int64(size), s.position+uint64(n), sum
	s.size = max(s.size, s.offset) // grow must not overwrite the batch
	return nil
}

func (s *segments) unnamed() string { return filepath.Join(s.dir, "log"+unfinished) }

// begin opens the next segment. It gets its name when its first batch is synced.
func (s *segments) begin() error {
	s.release()
	if n := len(s.spare); n > 0 {
		number := s.spare[n-1]
		s.spare = s.spare[:n-1]
		if err := s.files.rename(numbered(s.dir, segmentPrefix, number), s.unnamed()); err != nil {
			return err
		}
	}
	f, size, err := s.files.open(s.unnamed())
	if err != nil {
		return err
	}
	s.id.Segment++
	s.file, s.size, s.offset, s.previous = f, size, 0, 0
	return nil
}

// release makes files free for reuse that are older than the checkpoints, and removes those that
// are too many.
func (s *segments) release() {
	for len(s.used) > 1 && s.used[1].first <= s.needed.Load() {
		if s.used[0].failed {
			_ = s.files.remove(numbered(s.dir, segmentPrefix, s.used[0].number))
		} else {
			s.spare = append(s.spare, s.used[0].number)
		}
		s.used = s.used[1:]
	}
	for len(s.spare) > len(s.used)+1 {
		_ = s.files.remove(numbered(s.dir, segmentPrefix, s.spare[0])) // the next start finds it again
		s.spare = s.spare[1:]
	}
}

// zeros is shared by all journals, and never changed.
var zeros = sync.OnceValue(func() []byte { return aligned(maxBatch) })

// grow fills the file with zeros. A sync is much faster when it need not change the file's size.
func (s *segments) grow(end int64) error {
	for s.size < end {
		n := min(maxBatch, s.limit-s.size)
		if err := s.file.write(s.size, zeros()[:n]); err != nil {
			return err
		}
		s.size += n
	}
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
