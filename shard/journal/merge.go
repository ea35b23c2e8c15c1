package journal

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"sort"
)

// merge builds the end of a journal's stream from all copies that a node has: the segments as far
// as they are valid, the pieces in the node log, and valid batches behind a damage. Within one
// incarnation, all copies of a position have the same bytes.
type merge struct {
	dir string
	// disk describes the segments, and its tail the last valid batch if that is to be written
	// again.
	*disk
	// id is that of the last file, with the incarnation that the log has. logged is what the log
	// has of it, or nil.
	id     segmentID
	logged *loggedStream

	// from is where the new segment begins. broken says that valid batches end there although the
	// stream went on. unmended is a damage that no copy covers.
	from     uint64
	broken   bool
	unmended bool
	// parts are the copies, in the order of their positions.
	parts []part
}

// part is a piece of the stream in memory, or a batch in a file.
type part struct {
	from, end uint64
	data      []byte
	file      uint64
	offset    int64
}

// newMerge reads a journal. It returns nil if the directory has nothing of one.
func (l *Logged) newMerge(dir string, owner Owner) (*merge, error) {
	numbers, err := list(dir, segmentPrefix)
	if err != nil {
		return nil, nil //nolint:nilerr // Open reports it, and it may be no directory
	}
	d, err := new(surveyor).survey(dir)
	if errors.Is(err, ErrNone) {
		d, err = &disk{dir: dir, scanner: newScanner(), spare: numbers, corrupt: errCorrupt}, nil
		d.last = slices.Max(append(numbers, 0))
	}
	if err != nil {
		return nil, err
	}
	if err := d.loadManifest(); err != nil {
		return nil, err
	}
	m := &merge{dir: dir, disk: d, id: segmentID{Journal: d.expected.Journal, Owner: owner}}
	if n := len(d.segments); n > 0 {
		m.id = d.segments[n-1].segmentID
		if err := d.readEnd(); err != nil {
			return nil, err
		}
	}
	m.id.Segment = d.last
	for id, s := range l.streams {
		if id.journal == m.id.Journal && id.incarnation >= m.id.Incarnation {
			m.id.Incarnation, m.logged = id.incarnation, s
		}
	}
	if m.logged == nil || m.endedInOrder() {
		return m, nil
	}
	return m, m.findParts()
}

// ofStream reports whether a segment is one of the incarnation that the log has.
func (m *merge) ofStream(s *segment) bool { return s.stream() == m.id.stream() }

// newestIsOwn reports whether that holds for the newest segment that can be read.
func (m *merge) newestIsOwn() bool {
	return len(m.segments) > 0 && m.ofStream(&m.segments[len(m.segments)-1])
}

// endedInOrder reports whether the last incarnation has written all of its records to the segments.
func (m *merge) endedInOrder() bool {
	return m.stopped && m.corrupt == nil && m.newestIsOwn() && !markedLasting(m.dir)
}

// intact reports whether the segments need no more than their end from the log.
func (m *merge) intact() bool { return !m.broken && !m.unmended && m.corrupt == nil && m.newestIsOwn() }

// findParts finds where the valid stream ends, and the copies of what follows.
func (m *merge) findParts() error {
	for _, p := range m.logged.pieces {
		m.parts = append(m.parts, part{from: p.from, end: p.end(), data: p.data})
	}
	first, err := m.findBreak()
	if err != nil {
		return err
	}
	files := slices.Clone(m.spare) // an interrupted merge has left the old segments there
	for i := first; i < len(m.segments) && !m.intact(); i++ {
		files = append(files, m.segments[i].Segment)
	}
	for _, number := range files {
		if err := m.addBatches(number); err != nil {
			return err
		}
	}
	if len(m.tail) > 0 {
		m.parts = append(m.parts, part{from: m.from, end: m.end, data: m.tail})
	}
	slices.SortStableFunc(m.parts, func(a, b part) int { return cmp.Compare(a.from, b.from) })
	return nil
}

// findBreak sets from, and returns the index of the segment with the first damage, or of the newest
// one. Before the newest one it reads only the segments that the log could mend.
func (m *merge) findBreak() (index int, err error) {
	checkpoints, err := list(m.dir, checkpointPrefix)
	if err != nil {
		return 0, err
	}
	needed := slices.Max(append(checkpoints, m.expected.Checkpoint))
	if len(m.segments) == 0 || m.segments[0].first > needed {
		m.breakAt(needed)
		return 0, nil
	}
	newest := len(m.segments) - 1
	for i, s := range m.segments[:newest] {
		if s.end <= needed || !slices.ContainsFunc(m.parts, func(p part) bool { return p.from < s.end && p.end > s.first }) {
			continue
		}
		valid, err := m.validUntil(s, s.end)
		if err != nil {
			return 0, err
		}
		if valid < s.end {
			m.breakAt(max(valid, needed))
			m.unmended = !m.ofStream(&s) && m.from != m.logged.first
			return i, nil
		}
	}
	switch {
	case m.end < needed:
		m.breakAt(needed)
	case m.newestIsOwn():
		m.from = m.end - uint64(len(m.tail))
	default: // an earlier incarnation may have records beyond the beginning of this one
		m.breakAt(m.end)
		m.unmended = m.end != m.logged.first
	}
	return newest, nil
}

func (m *merge) breakAt(position uint64) { m.from, m.broken, m.tail = position, true, nil }

// addBatches adds the valid batches of the stream in a file, wherever they are.
func (m *merge) addBatches(number uint64) error {
	f, err := os.Open(numbered(m.dir, segmentPrefix, number))
	if err != nil {
		return err
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil {
		return err
	}
	m.scanner.reset(f)
	for offset := int64(0); offset < info.Size(); {
		h, data, err := m.scanner.batch(offset)
		if err != nil || h.stream() != m.id.stream() || h.Segment != number {
			offset += block
			continue
		}
		m.parts = append(m.parts, part{from: h.Position, end: h.Position + uint64(len(data)), file: number, offset: offset})
		offset += sizeOnDisk(len(data))
	}
	return nil
}

// reach returns up to where the copies continue the valid stream without a gap.
func (m *merge) reach() uint64 {
	end := m.from
	for _, p := range m.parts {
		if p.from <= end && !m.unmended {
			end = max(end, p.end)
		}
	}
	return end
}

// wholeUpTo reports whether a stream that ends at a position has all that was ever durable.
func (m *merge) wholeUpTo(end uint64) bool {
	known := max(m.logged.reach, m.expected.Position, m.end)
	for _, p := range m.parts {
		known = max(known, p.end)
	}
	return end >= known && // nothing is missing that was durable
		!m.logged.unsure && m.logged.reach >= m.logReach && // the log is not damaged, and no old copy
		!m.unmended && m.endIsThere() && !markedLasting(m.dir)
}

// endIsThere reports whether the newest file is there, whole and readable. Otherwise nothing says
// how far it went, because large records are not in the log.
func (m *merge) endIsThere() bool {
	if m.expected.Segment == 0 && m.corrupt != nil || m.lostFile() != nil {
		return false
	}
	if m.newest() == m.last {
		return m.newestIsOwn()
	}
	onlyOneBatch := m.expected.Segment == m.last && m.expected.Size == block
	return onlyOneBatch || slices.ContainsFunc(m.parts, func(p part) bool { return p.file == m.last })
}

// manifest returns what the manifest says before the new segment.
func (m *merge) manifest() extent {
	e := m.expected
	e.Journal = m.id.Journal
	return e
}

// read fills a buffer with the stream from a position on. [merge.reach] has found all of it.
func (m *merge) read(position uint64, to []byte) error {
	// No part is longer than a batch, so earlier ones end before the position.
	first := sort.Search(len(m.parts), func(i int) bool { return m.parts[i].from+maxBatch > position })
	for _, p := range m.parts[first:] {
		if len(to) == 0 {
			break
		}
		if p.from > position || p.end <= position {
			continue
		}
		data, err := m.dataOf(&p)
		if err != nil {
			return err
		}
		n := copy(to, data[position-p.from:])
		position, to = position+uint64(n), to[n:]
	}
	return nil
}

// dataOf returns the bytes of a part. They are valid until the next call.
func (m *merge) dataOf(p *part) ([]byte, error) {
	if p.file == 0 {
		return p.data, nil
	}
	path := numbered(m.dir, segmentPrefix, p.file)
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	m.scanner.reset(f)
	h, data, err := m.scanner.batch(p.offset)
	if err == nil && (h.Position != p.from || h.Position+uint64(len(data)) != p.end) {
		err = errDamaged
	}
	if err != nil {
		return nil, &fs.PathError{Op: "read again", Path: path, Err: err}
	}
	return data, nil
}

// describe says what was wrong with the segments, or returns "".
func (m *merge) describe(whole bool) string {
	switch {
	case !m.intact() && whole:
		return fmt.Sprintf("the journal in %s was damaged, and the node log had all that it lacked", m.dir)
	case !m.intact():
		return fmt.Sprintf("the journal in %s is damaged, and the node log had only a part of what it lacks", m.dir)
	case m.torn != "":
		return m.torn + ". The start has used what the node log had of it"
	}
	return ""
}

// readEnd finds out how the newest segment ends, without a replay.
func (d *disk) readEnd() error {
	s := d.segments[len(d.segments)-1]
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
	at := place{position: s.first}
	for b := at.next(d.scanner, s.segmentID); b != nil; b = at.next(d.scanner, s.segmentID) {
		h, _ := parseHeader(b) // next has checked it
		if h.Flags&inNodeLog != 0 {
			d.logReach = h.Position + 1
		}
		d.tail, d.end, d.stopped = append(d.tail[:0], b[headerSize:]...), at.position, h.Flags&stopped != 0
	}
	d.noteTorn(s, at.offset)
	if d.continues(s, at.offset, info.Size()) || d.lostEnd() != nil {
		d.corrupt = errCorrupt
	}
	return nil
}
