package journal

import (
	"cmp"
	"os"
	"path/filepath"
	"slices"
)

// Copy is the place of a batch whose records are in another file, too.
type Copy struct {
	Path          string
	Offset, Bytes int64
}

// Copies says where a killed node has records twice: batches of its journals that the node log has
// too, and the reverse. A damage to any one of them costs nothing. The torture tests that.
func Copies(dataDir string) (inJournals, inLog []Copy, err error) {
	logged, err := ReadNodeLog(dataDir)
	if err != nil || len(logged.streams) == 0 {
		return nil, nil, err
	}
	entries, err := os.ReadDir(dataDir)
	if err != nil {
		return nil, nil, err
	}
	written := map[streamID]uint64{}
	for _, e := range entries {
		dir := filepath.Join(dataDir, e.Name())
		if !ofNode(dir) {
			continue
		}
		m, err := logged.newMerge(dir, Owner{})
		if err != nil {
			return nil, nil, err
		}
		if m == nil || m.logged == nil || !m.intact() {
			continue
		}
		written[m.id.stream()] = m.end
		found, err := m.copies()
		if err != nil {
			return nil, nil, err
		}
		inJournals = append(inJournals, found...)
	}
	inLog, err = copiesInLog(filepath.Join(dataDir, nodeLogName), written)
	return inJournals, inLog, err
}

// copies returns the batches of the newest segment that the log has. The first one is left out
// while it is alone: without it, nothing says how far the file went.
func (m *merge) copies() (found []Copy, err error) {
	if m.last != m.newest() {
		return nil, nil
	}
	m.parts = nil
	if err := m.addBatches(m.last); err != nil || len(m.parts) < 2 {
		return nil, err
	}
	slices.SortStableFunc(m.logged.pieces, func(a, b piece) int { return cmp.Compare(a.from, b.from) })
	for _, b := range m.parts {
		reach := b.from
		for _, p := range m.logged.pieces {
			if p.from <= reach {
				reach = max(reach, p.end())
			}
		}
		if reach >= b.end {
			found = append(found, Copy{numbered(m.dir, segmentPrefix, b.file), b.offset, int64(headerSize) + int64(b.end-b.from)})
		}
	}
	return found, nil
}

// copiesInLog returns the batches of the log's newest segment whose pieces end where the journals
// have written their streams, or earlier. Only a later piece shows that, so each stream needs one.
func copiesInLog(dir string, written map[streamID]uint64) (found []Copy, err error) {
	d, err := readSegments(dir, Owner{})
	if err != nil || len(d.segments) == 0 {
		return nil, err
	}
	s := d.segments[len(d.segments)-1]
	path := numbered(dir, segmentPrefix, s.Segment)
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	d.scanner.reset(f)
	lastPiece := map[streamID]int64{}
	for at := (place{position: s.first}); ; {
		offset := at.offset
		b := at.next(d.scanner, s.segmentID)
		if b == nil {
			break
		}
		twice := true
		for p, rest, ok := cutPiece(b[headerSize:]); ok; p, rest, ok = cutPiece(rest) {
			lastPiece[p.stream], twice = offset, twice && p.end() <= written[p.stream]
		}
		if twice {
			found = append(found, Copy{path, offset, int64(len(b))})
		}
	}
	for stream := range written {
		found = slices.DeleteFunc(found, func(c Copy) bool { return c.Offset >= lastPiece[stream] })
	}
	return found, nil
}
