package journal

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"time"
)

// NodeLogReader follows the node log of a node that may be running, for the backups of its
// journals. It reads each write once, and keeps the records until [Backup.AddTail] has found them
// in a segment.
type NodeLogReader struct {
	dir      string
	surveyor surveyor
	// at is the next batch in the segment in.
	in      segmentID
	at      place
	streams map[streamID]*streamEnd
}

// streamEnd is the newest part of a stream that has no gap.
type streamEnd struct {
	from uint64
	data []byte
	// written is about when the node has logged the last of it.
	written time.Time
}

// NewNodeLogReader returns a reader that begins with the oldest write in a data directory.
func NewNodeLogReader(dataDir string) *NodeLogReader {
	return &NodeLogReader{dir: filepath.Join(dataDir, nodeLogName)}
}

// Read reads the writes since the last call. A node without a node log has none.
func (r *NodeLogReader) Read() error {
	if err := retry(r.dir, r.read); err != nil && !errors.Is(err, ErrNone) {
		return fmt.Errorf("read the node log: %w", err)
	}
	return nil
}

func (r *NodeLogReader) read() error {
	d, err := r.surveyor.survey(r.dir)
	if err != nil {
		return err
	}
	if d.journal != r.in.Journal { // each start of the node begins another log
		r.in, r.streams = segmentID{}, map[streamID]*streamEnd{}
	}
	for _, s := range d.segments {
		if s.Segment < r.in.Segment {
			continue
		}
		if s.segmentID != r.in {
			r.in, r.at = s.segmentID, place{position: s.first}
		}
		if err := r.readSegment(s, d.scanner); err != nil {
			return err
		}
	}
	return nil
}

func (r *NodeLogReader) readSegment(s segment, from *scanner) error {
	f, err := os.Open(numbered(r.dir, segmentPrefix, s.Segment))
	if errors.Is(err, fs.ErrNotExist) {
		return errMoved
	}
	if err != nil {
		return err
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil {
		return err
	}
	from.reset(f)
	for r.at.position < s.end {
		batch := r.at.next(from, s.segmentID)
		if batch == nil {
			break
		}
		for p, rest, ok := cutPiece(batch[headerSize:]); ok; p, rest, ok = cutPiece(rest) {
			r.add(p, info.ModTime())
		}
	}
	return nil
}

func (r *NodeLogReader) add(p piece, written time.Time) {
	if len(p.data) == 0 {
		return
	}
	e := r.streams[p.stream]
	// The log skips only records that the segments have. A piece that begins earlier is a copy of
	// all that they lack.
	if e == nil || p.from > e.end() || p.from < e.from {
		e = &streamEnd{from: p.from}
		r.streams[p.stream] = e
	}
	if p.end() > e.end() {
		e.data, e.written = append(e.data, p.data[e.end()-p.from:]...), written
	}
}

func (e *streamEnd) end() uint64 { return e.from + uint64(len(e.data)) }

// after returns the records from a position on, or nil if it has not all of them.
func (e *streamEnd) after(position uint64) []byte {
	if position < e.from || position >= e.end() {
		return nil
	}
	return e.data[position-e.from:]
}

// forget drops the records before a position.
func (e *streamEnd) forget(position uint64) {
	if position = min(position, e.end()); position > e.from {
		e.from, e.data = position, e.after(position)
	}
}
