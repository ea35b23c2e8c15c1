package journal

// maxWrite limits a write to four full batches and the short ones between them. The ring gets its
// room back only when a write has ended, so on a slow disk a larger one would stop the replica for
// too long.
const maxWrite = 4*maxBatch + largeBatch

// batch is a batch that is not written yet.
type batch struct {
	// buffer has room for the header, and then the data without middle. It begins at a block.
	buffer []byte
	// middle is nil, or the blocks of the ring that belong after the first block of buffer. They
	// are in the window of the ring, so they do not change until the write has ended.
	middle []byte
	flags  flags
}

// length returns the length of the data.
func (b batch) length() int { return len(b.buffer) - headerSize + len(b.middle) }

// sizeOnDisk returns the size of a batch with n bytes of data.
func sizeOnDisk(n int) int64 { return int64(wholeBlocks(headerSize + n)) }

// fill returns a batch with as much of data as fits.
func (s *segments) fill(data []byte) batch {
	return batch{buffer: s.buffer[:headerSize+copy(s.buffer[headerSize:], data)]}
}

// take prepares the next write from the stream in a ring, up to a position at most. The write has
// one batch, or may have several if the ring is shared.
func (s *segments) take(r *ring, end uint64, shared bool) []batch {
	batches, buffer := s.batches[:0], s.buffer
	room := min(maxWrite, s.limit-s.offset)
	for position := s.position; position < end; {
		n := r.batchLength(position, end, len(s.buffer)-headerSize, shared)
		if room -= sizeOnDisk(n); len(batches) > 0 && (room < 0 || !shared) {
			break
		}
		b := r.batch(position, n, buffer)
		batches, buffer = append(batches, b), buffer[wholeBlocks(len(b.buffer)):]
		position += uint64(n)
	}
	s.batches = batches
	return batches
}

// batchLength returns the length of the batch that begins at a position.
//
// A batch is written straight from the ring if the blocks of the ring are blocks of the file. For
// that it must begin headerSize bytes into a block of the ring. So a batch ends at such a position
// if another one follows. If the write can have several batches, one that has to be copied is
// short.
func (r *ring) batchLength(position, end uint64, most int, several bool) int {
	n, at := min(int(end-position), most), int(position%uint64(len(r.data)))
	if several && n >= largeBatch {
		if rest := len(r.data) - at; at%block == headerSize && rest > 3*block {
			n = min(n, rest)
		} else {
			n = 4 * block
		}
	}
	if n > 2*block && position+uint64(n) < end {
		n -= (at + n - headerSize) % block
	}
	return n
}

// batch returns a batch with n bytes of the stream. It copies them into buffer, or only the first
// and the last block if the rest can be written straight from the ring.
func (r *ring) batch(position uint64, n int, buffer []byte) batch {
	at := int(position % uint64(len(r.data)))
	if n <= 2*block || at%block != headerSize || at+n > len(r.data) {
		r.read(position, buffer[headerSize:][:n])
		return batch{buffer: buffer[:headerSize+n]}
	}
	from, to := wholeBlocks(at), wholeBlocks(at+n)-block
	copy(buffer[headerSize:], r.data[at:from])
	last := copy(buffer[block:], r.data[to:at+n])
	return batch{buffer: buffer[:block+last], middle: r.data[from:to]}
}
