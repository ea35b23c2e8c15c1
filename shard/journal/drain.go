package journal

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"sync"

	"github.com/anodekv/anode/internal/opendir"
)

// drainedTogether is how many journals are drained at a time. Each waits for several syncs.
const drainedTogether = 8

// Drain moves the records in the node log of a data directory into the segments of their journals,
// and removes the log. It does nothing if there is none, as after an orderly stop. A node calls it
// before it opens a journal, whatever its durability is now.
//
// A journal that may have had more than it gets keeps its marker, and so is incomplete. After an
// error or a crash, the next call does the rest.
func Drain(dataDir string) error {
	return drainAll(dataDir, drainedTogether, defaultSegment, func() files { return &system{} })
}

func drainAll(dataDir string, together, segmentBytes int, newFiles func() files) error {
	logged, err := ReadNodeLog(dataDir)
	if err != nil {
		return err
	}
	if len(logged.streams) > 0 {
		if err := syncNodeLog(dataDir, newFiles()); err != nil {
			return err
		}
	}
	entries, err := os.ReadDir(dataDir)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	var all sync.WaitGroup
	errs, turns := make([]error, len(entries)), make(chan struct{}, together)
	for i, e := range entries {
		if dir := filepath.Join(dataDir, e.Name()); len(logged.streams) > 0 && ofNode(dir) {
			turns <- struct{}{}
			all.Go(func() {
				errs[i] = logged.drain(dir, segmentBytes, newFiles())
				<-turns
			})
		}
	}
	all.Wait()
	if err := cmp.Or(errs...); err != nil {
		return err
	}
	return os.RemoveAll(filepath.Join(dataDir, nodeLogName))
}

// syncNodeLog makes sure that a later drain finds no file that this one has not read. Such a file
// could have a failed write, and a gap behind it would make a drained journal incomplete.
func syncNodeLog(dataDir string, f files) error {
	dir, err := opendir.Open(filepath.Join(dataDir, nodeLogName))
	if err != nil {
		return err
	}
	defer dir.Close()
	f.use(dir)
	return f.sync()
}

// drainOwn drains a journal that this process has failed to close.
func (l *NodeLog) drainOwn(cfg *Config, f files) error {
	old := l.member(cfg.Dir)
	if old == nil {
		return nil
	}
	old.leaving.Lock() // its disk may still hang
	defer old.leaving.Unlock()
	l.busy.Lock()
	logged, err := ReadNodeLog(filepath.Dir(l.segments.dir))
	l.busy.Unlock()
	if err != nil {
		return err
	}
	return logged.drain(cfg.Dir, cfg.SegmentBytes, f)
}

// drain completes the segments of the journal in a directory.
func (l *Logged) drain(path string, segmentBytes int, f files) (err error) {
	defer func() {
		if err != nil {
			err = fmt.Errorf("move the newest records from the node log into %s: %w", path, err)
		}
	}()
	d, err := new(surveyor).survey(path)
	if errors.Is(err, ErrNone) {
		return nil
	}
	if err != nil {
		return err
	}
	newest := d.segments[len(d.segments)-1]
	logged := l.streams[newest.stream()]
	if logged == nil {
		return nil
	}
	if err := d.readEnd(); err != nil {
		return err
	}
	dir, err := opendir.Open(path)
	if err != nil {
		return err
	}
	defer dir.Close()
	f.use(dir)
	// Without a marker the journal was closed or drained, or somebody has just removed the marker.
	if !marked(path) && logged.reach <= d.end {
		if d.corrupt != nil || logged.reach <= d.end-uint64(len(d.tail)) {
			return nil
		}
		return d.appendStream(nil, segmentBytes, f) // the last batch may not be synced
	}
	rest := logged.after(d.end)
	whole := d.corrupt == nil && !logged.unsure && // nothing is damaged
		logged.reach <= d.end+uint64(len(rest)) && // nothing is missing that was durable
		logged.reach >= d.logReach // the log is no old copy
	if !whole {
		if err := writeMarker(path, f); err != nil || d.corrupt != nil || len(rest) == 0 {
			return err
		}
	}
	if err := d.appendStream(rest, segmentBytes, f); err != nil || !whole {
		return err
	}
	return removeMarker(path, f)
}

// readEnd finds out how the newest segment ends, without a replay.
func (d *disk) readEnd() error {
	if err := d.loadManifest(); err != nil {
		return err
	}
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
		if h, _ := parseHeader(b); h.Flags&inNodeLog != 0 { // next has checked it
			d.logReach = h.Position + 1
		}
		d.tail, d.end = append(d.tail[:0], b[headerSize:]...), at.position
	}
	if d.continues(s, at.offset, info.Size()) || d.lostEnd() != nil {
		d.corrupt = errCorrupt
	}
	return nil
}

// appendStream continues the stream in a new segment, as the process would have that wrote the last
// one. The last batch is written again, because that process may have ended before it was synced.
func (d *disk) appendStream(data []byte, segmentBytes int, f files) error {
	id := d.segments[len(d.segments)-1].segmentID
	id.Segment = d.last
	s := newSegments(d.dir, f, segmentBytes, id, newManifest(d.dir, f, d.expected))
	defer s.manifest.close()
	defer s.close()
	if err := f.remove(s.unnamed()); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	s.position = d.end - uint64(len(d.tail))
	for rest := slices.Concat(d.tail, data); ; {
		b := s.fill(rest)
		if _, err := s.write(false, b); err != nil {
			return err
		}
		if rest = rest[b.length():]; len(rest) == 0 {
			return nil
		}
	}
}
