package journal

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/anodekv/anode/internal/opendir"
	"github.com/anodekv/anode/internal/wire"
)

// drainedTogether is how many journals are drained at a time. Each waits for several syncs.
const drainedTogether = 8

// Drain moves the records in the node log of a data directory into the segments of their journals,
// also in the place of damaged ones, and removes the log. A node calls it before it opens a
// journal, whatever its durability is now. node has the cluster and the bootstrap of the journals.
// The notes say what was damaged or discarded.
//
// A journal that may have had more than it gets keeps its marker, and so is incomplete. The files
// of the log then stay, see unused.go. After an error or a crash, the next call does the rest.
func Drain(dataDir string, node Owner) (notes []string, err error) {
	return drainAll(dataDir, node, drainedTogether, defaultSegment, func() files { return &system{} })
}

// drained is the result of the drain of one journal.
type drained struct {
	// needsLog says that the log may have records which the journal could not use.
	needsLog bool
	note     string
	err      error
}

func drainAll(dataDir string, node Owner, together, segmentBytes int, newFiles func() files) (notes []string, err error) {
	logged, err := ReadNodeLog(dataDir)
	if err != nil {
		return nil, err
	}
	if len(logged.streams) > 0 {
		if err := syncNodeLog(dataDir, newFiles()); err != nil {
			return nil, err
		}
	}
	entries, err := os.ReadDir(dataDir)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	var all sync.WaitGroup
	results, turns := make([]drained, len(entries)), make(chan struct{}, together)
	for i, e := range entries {
		if dir := filepath.Join(dataDir, e.Name()); ofNode(dir) && (len(logged.streams) > 0 || marked(dir)) {
			turns <- struct{}{}
			all.Go(func() {
				results[i] = logged.drain(dir, node.of(dir), segmentBytes, newFiles())
				<-turns
			})
		}
	}
	all.Wait()
	notes, keep, err := []string{logged.damage}, false, error(nil)
	for _, r := range results {
		notes, keep, err = append(notes, r.note), keep || r.needsLog, cmp.Or(err, r.err)
	}
	notes = slices.DeleteFunc(notes, func(note string) bool { return note == "" })
	if err == nil && keep {
		err = keepNodeLog(dataDir, newFiles())
	}
	if err != nil {
		return notes, err
	}
	return notes, removeNodeLog(dataDir)
}

// of returns the owner of the journal in a directory of a node.
func (o Owner) of(dir string) Owner {
	name := strings.TrimSuffix(filepath.Base(dir), leftSuffix)
	shard, _ := strconv.ParseUint(strings.TrimPrefix(name, "journal-"), 10, 32) // ofNode has checked it
	o.Shard, o.Replica = wire.ShardID(shard), AnyReplica
	return o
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
	return logged.drain(cfg.Dir, cfg.Owner, cfg.SegmentBytes, f).err
}

// drain completes the segments of the journal in a directory. owner counts if none of them can be
// read.
func (l *Logged) drain(path string, owner Owner, segmentBytes int, f files) (out drained) {
	m, err := l.newMerge(path, owner)
	if err == nil && m != nil {
		out, err = m.run(segmentBytes, f)
	}
	if err != nil {
		out.err = fmt.Errorf("move the newest records from the node log into %s: %w", path, err)
	}
	return out
}

// run writes what the segments lack, and removes the marker if they have all then.
func (m *merge) run(segmentBytes int, f files) (out drained, err error) {
	dir, err := opendir.Open(m.dir)
	if err != nil {
		return out, err
	}
	defer dir.Close()
	f.use(dir)
	switch {
	case m.endedInOrder(): // the marker and the log are older, as in a directory that was copied twice
		return out, removeMarker(m.dir, f)
	case m.logged == nil:
		return drained{needsLog: m.id.Journal == 0 && marked(m.dir)}, nil
	}
	end := m.reach()
	// Without a marker the journal was closed or drained, or somebody has just removed the marker.
	drainedBefore := !marked(m.dir) && m.logged.reach <= m.end && m.intact()
	whole := drainedBefore || m.wholeUpTo(end)
	if !whole {
		if err := writeMarker(m.dir, lasting, f); err != nil {
			return out, err
		}
	}
	// The last batch may not be synced, unless the log shows that.
	if end > m.from+uint64(len(m.tail)) || m.logged.reach > m.from && len(m.tail) > 0 || whole && !m.intact() {
		if err := m.write(end, segmentBytes, f); err != nil {
			return out, err
		}
		out.note = m.describe(whole)
	}
	if !whole {
		out.needsLog = true
		return out, nil
	}
	return out, removeMarker(m.dir, f)
}

// write continues the stream up to a position in a new segment, as the process would have that
// wrote the last one.
func (m *merge) write(end uint64, segmentBytes int, f files) error {
	s := newSegments(m.dir, f, segmentBytes, m.id, newManifest(m.dir, f, m.manifest()))
	defer s.manifest.close()
	defer s.close()
	if err := f.remove(s.unnamed()); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	for s.position = m.from; ; {
		b := batch{buffer: s.buffer[:headerSize+int(min(end-s.position, uint64(len(s.buffer)-headerSize)))]}
		if err := m.read(s.position, b.buffer[headerSize:]); err != nil {
			return err
		}
		if _, err := s.write(false, b); err != nil || s.position == end {
			return err
		}
	}
}
