package journal

import (
	"io"
	"os"
	"slices"

	"github.com/anodekv/anode/internal/fsync"
)

// The newest records of a journal may be only in the node log, for as long as its shard is idle. A
// backup copies them into a segment of its own, the tail, which has the number of the journal's
// next one. Later updates extend the tail. They remove it when they have the same records from the
// journal, or replace it by that next segment.

// isTail reports whether a segment is the tail of a backup.
func (s segment) isTail() bool { return s.flags&fromNodeLog != 0 }

// tailEnd is the place of the next batch in a tail.
type tailEnd struct {
	of segment
	at place
}

// AddTail adds the records that follow the last update in the node log. The log must have been read
// before that update: it drops only what the segments have.
func (b *Backup) AddTail(log *NodeLogReader) error {
	logged := log.streams[b.last.stream()]
	at, copied := b.copied[b.last.Segment]
	if logged == nil || !copied {
		return nil
	}
	b.logged = logged.written
	logged.forget(at.position)
	data := logged.after(at.position)
	if len(data) == 0 {
		return nil
	}
	saved, err := b.saved.survey(b.to)
	if err != nil {
		return err
	}
	switch newest := saved.segments[len(saved.segments)-1]; {
	case newest.Segment <= b.last.Segment:
		return b.beginTail(at.position, data)
	case newest.Segment == b.last.Segment+1 && newest.isTail():
		return b.extendTail(newest, logged)
	}
	return nil // the backup has a segment that the node has lost
}

// beginTail writes a tail with the data at a position.
func (b *Backup) beginTail(position uint64, data []byte) error {
	// No process has incarnation 0, so no batch of the tail passes for one of the next segment.
	id := b.last
	id.Segment, id.Incarnation = id.Segment+1, 0
	b.tail = tailEnd{}
	return fsync.File{Path: numbered(b.to, segmentPrefix, id.Segment)}.ReplaceWith(func(out *os.File) error {
		_, err := writeTail(out, id, place{position: position}, data)
		return err
	})
}

// extendTail appends the records that a tail lacks.
func (b *Backup) extendTail(tail segment, logged *streamEnd) error {
	out, err := os.OpenFile(numbered(b.to, segmentPrefix, tail.Segment), os.O_RDWR, 0)
	if err != nil {
		return err
	}
	defer out.Close()
	if b.tail.of != tail {
		b.tail = tailEnd{tail, place{position: tail.first}}
		b.scanner.reset(out)
		for b.tail.at.next(b.scanner, tail.segmentID) != nil {
		}
	}
	data := logged.after(b.tail.at.position)
	if len(data) == 0 {
		return nil
	}
	end, err := writeTail(out, tail.segmentID, b.tail.at, data)
	if err != nil {
		return err
	}
	if err := out.Sync(); err != nil {
		return err
	}
	b.tail.at = end
	return nil
}

// writeTail writes data as batches of a tail, from a place on. It returns where they end.
func writeTail(out io.WriterAt, id segmentID, at place, data []byte) (place, error) {
	for part := range slices.Chunk(data, maxBatch-headerSize) {
		batch := append(make([]byte, headerSize), part...)
		sum := header{segmentID: id, Position: at.position, Previous: at.previous, Flags: fromNodeLog}.seal(batch)
		if _, err := out.WriteAt(batch, at.offset); err != nil {
			return at, err
		}
		at = place{offset: at.offset + sizeOnDisk(len(part)), previous: sum, position: at.position + uint64(len(part))}
	}
	return at, nil
}

// findTail returns the tail with a number among the segments of a backup.
func (d *disk) findTail(number uint64) (tail segment, found bool) {
	i := slices.IndexFunc(d.segments, func(s segment) bool { return s.Segment == number && s.isTail() })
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
	if !found || b.copied[s.Segment].position <= tail.first {
		return nil
	}
	end, err := saved.validUntil(tail, tail.end)
	if err != nil || b.copied[s.Segment].position < end {
		return err
	}
	saved.segments = slices.DeleteFunc(saved.segments, func(s segment) bool { return s == tail })
	return os.Remove(numbered(b.to, segmentPrefix, tail.Segment))
}
