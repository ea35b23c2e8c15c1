package journal

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
)

// Logged is what a node log has of each journal.
type Logged struct {
	streams map[streamID]*loggedStream
	// damage describes the first write that is invalid, or is empty.
	damage string
}

// loggedStream is what a node log has of one stream.
type loggedStream struct {
	// pieces have data. first is the position of the first piece, which may have none.
	pieces []piece
	first  uint64
	// reach is that of the last piece. unsure says that a part of the log behind that piece is
	// missing or damaged, so more may have been durable.
	reach  uint64
	unsure bool
}

// ReadNodeLog reads the node log of a data directory. Its node may run. Without a log the result is
// empty.
func ReadNodeLog(dataDir string) (logged *Logged, err error) {
	dir := filepath.Join(dataDir, nodeLogName)
	err = retry(dir, func() error {
		logged = &Logged{streams: map[streamID]*loggedStream{}}
		if _, err := os.Stat(dir); errors.Is(err, fs.ErrNotExist) {
			return nil
		}
		if err := logged.read(dir); !errors.Is(err, fs.ErrNotExist) {
			return err
		}
		return errMoved
	})
	if err != nil {
		return nil, fmt.Errorf("read the node log: %w", err)
	}
	return logged, nil
}

func (l *Logged) read(dir string) error {
	d, err := (&disk{dir: dir, scanner: newScanner()}).addSegments(Owner{}, (*disk).firstValid)
	if err != nil {
		return err
	}
	if err := d.loadManifest(); err != nil {
		return err
	}
	for _, s := range d.segments {
		if err := l.readSegment(d, s); err != nil {
			return err
		}
	}
	if d.corrupt != nil || d.lostEnd() != nil {
		l.addGap()
	}
	l.damage = d.torn
	return nil
}

// firstValid is [disk.first] with any later batch in the place of a damaged one. So that damage
// does not take the whole file.
func (d *disk) firstValid(number uint64) (header, error) {
	f, err := os.Open(numbered(d.dir, segmentPrefix, number))
	if err != nil {
		return header{}, err
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil {
		return header{}, err
	}
	d.scanner.reset(f)
	first, _, damage := d.scanner.batch(0)
	for offset := int64(block); errors.Is(damage, errDamaged) && offset < info.Size(); offset += block {
		if h, _, err := d.scanner.batch(offset); err == nil && h.Segment == number {
			return h, nil
		}
	}
	return first, damage
}

func (l *Logged) readSegment(d *disk, s segment) error {
	f, err := os.Open(numbered(d.dir, segmentPrefix, s.Segment))
	if err != nil {
		return err
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil {
		return err
	}
	d.scanner.reset(f)
	l.scan(d, s, info.Size())
	return nil
}

// scan adds the pieces of each valid batch of a segment, also behind a damage. A torn write is the
// last one of its segment, so it leaves no gap.
func (l *Logged) scan(d *disk, s segment, size int64) {
	for offset := int64(0); offset < size; {
		h, data, err := d.scanner.batch(offset)
		if err != nil || h.segmentID != s.segmentID {
			if d.torn == "" {
				d.noteTorn(s, offset)
			}
			offset += block
			continue
		}
		if h.Position >= s.end { // a write that has failed
			break
		}
		if h.Position != d.end {
			l.addGap()
		}
		l.addPieces(bytes.Clone(data))
		offset, d.end = offset+sizeOnDisk(len(data)), h.Position+uint64(len(data))
	}
	if d.scanner.failed { // any number of writes may be there
		l.addGap()
	}
}

func (l *Logged) addPieces(data []byte) {
	for len(data) > 0 {
		p, rest, ok := cutPiece(data)
		if !ok {
			l.addGap()
			return
		}
		s := l.streams[p.stream]
		if s == nil {
			s = &loggedStream{first: p.from}
			l.streams[p.stream] = s
		}
		if len(p.data) > 0 {
			s.pieces = append(s.pieces, p)
		}
		s.reach, s.unsure = p.reach, false
		data = rest
	}
}

// addGap notes that pieces of any journal may be missing.
func (l *Logged) addGap() {
	for _, s := range l.streams {
		s.unsure = true
	}
}
