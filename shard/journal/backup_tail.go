package journal

import (
	"io"
	"os"
	"slices"

	"github.com/anodekv/anode/internal/fsync"
)

// The newest records of a journal may be only in the node log. A backup copies them into a segment
// of its own, the tail, which has the number of the journal's next one. A later update removes the
// tail when it has the same records from the journal, or replaces it by that next segment.

// AddTail adds the records that follow the last update in the node log. The log must have been read
// before that update: it drops only what the segments have.
func (b *Backup) AddTail(logged *Logged) error {
	stream := logged.streams[b.last.stream()]
	at, copied := b.copied[b.last.Segment]
	if stream == nil || !copied {
		return nil
	}
	data := stream.after(at.position)
	if len(data) == 0 {
		return nil
	}
	if has, err := b.hasBeyond(at.position + uint64(len(data))); has || err != nil {
		return err
	}
	// No process has incarnation 0, so no batch of the tail passes for one of the next segment.
	h := header{segmentID: b.last, Position: at.position, Flags: fromNodeLog}
	h.Segment, h.Incarnation = h.Segment+1, 0
	return fsync.File{Path: numbered(b.to, segmentPrefix, h.Segment)}.ReplaceWith(func(out *os.File) error {
		return writeBatches(out, h, data)
	})
}

// hasBeyond reports whether the backup has something behind the journal's newest segment that a
// tail up to a position must not replace: a segment that the node has lost, or a longer tail.
func (b *Backup) hasBeyond(position uint64) (bool, error) {
	saved, err := b.saved.survey(b.to)
	if err != nil {
		return false, err
	}
	newest := saved.segments[len(saved.segments)-1]
	if _, isTail := saved.findTail(b.last.Segment + 1); !isTail || newest.Segment != b.last.Segment+1 {
		return newest.Segment > b.last.Segment, nil
	}
	end, err := saved.validUntil(newest, position)
	return end >= position, err
}

// writeBatches writes a segment. h is the header of its first batch.
func writeBatches(out io.WriterAt, h header, data []byte) error {
	var offset int64
	for part := range slices.Chunk(data, maxBatch-headerSize) {
		batch := append(make([]byte, headerSize), part...)
		h.Previous = h.seal(batch)
		if _, err := out.WriteAt(batch, offset); err != nil {
			return err
		}
		offset, h.Position = offset+sizeOnDisk(len(part)), h.Position+uint64(len(part))
	}
	return nil
}

// findTail returns the tail with a number among the segments of a backup.
func (d *disk) findTail(number uint64) (tail segment, found bool) {
	i := slices.IndexFunc(d.segments, func(s segment) bool { return s.Segment == number && s.flags&fromNodeLog != 0 })
	if i < 0 {
		return tail, false
	}
	return d.segments[i], true
}

// replaceTail copies a segment of the journal over the tail that has its number.
func (b *Backup) replaceTail(saved *disk, s segment) error {
	if _, found := saved.findTail(s.Segment); !found {
		return nil
	}
	return b.copyAnew(s, numbered(b.from, segmentPrefix, s.Segment))
}

// dropTail removes the tail behind a segment of the journal, if the copy of that segment has all of
// it. The tail would hide the rest of the copy.
func (b *Backup) dropTail(saved *disk, s segment) error {
	tail, found := saved.findTail(s.Segment + 1)
	if !found {
		return nil
	}
	end, err := saved.validUntil(tail, tail.end)
	if err != nil || b.copied[s.Segment].position < end {
		return err
	}
	saved.segments = slices.DeleteFunc(saved.segments, func(s segment) bool { return s == tail })
	return os.Remove(numbered(b.to, segmentPrefix, tail.Segment))
}
