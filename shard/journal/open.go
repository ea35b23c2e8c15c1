package journal

import (
	"bytes"
	"cmp"
	"crypto/rand"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/anodekv/anode/internal/fsync"
	"github.com/anodekv/anode/internal/opendir"
	"github.com/anodekv/anode/paxos"
)

// ringLink is a symbolic link in the directory of the journal to the ring, so that a process finds
// the ring of an earlier one that was configured differently.
const ringLink = "ring"

var errNoRing = errors.New("the newest records were in shared memory, and are lost: the host was restarted, or the container was replaced")

// Open reads what earlier processes have left, and continues the journal. It fills the state
// machine with the newest checkpoint and all entries that are known to be chosen. The saved state
// is nil if the replica has never entered a view. If it is incomplete, [Journal.Incomplete] says
// why.
//
// An error is something that an operator has to solve.
func Open(cfg Config, state Loader) (*Journal, *paxos.SavedState, error) {
	return open(cfg, state, &system{})
}

// Check returns those errors of [Open] that it can find without a load: the journal belongs to
// another replica, a newer version has written it, or the process may not read it.
func Check(dir string, owner Owner) error {
	numbers, err := list(dir, segmentPrefix)
	if errors.Is(err, fs.ErrNotExist) || err == nil && len(numbers) == 0 {
		return nil
	}
	if err == nil {
		d := &disk{dir: dir, scanner: newScanner()}
		_, err = d.addSegments(owner, func(d *disk, number uint64) (header, error) {
			if number != numbers[len(numbers)-1] {
				return header{}, errDamaged // skips it: there can be thousands
			}
			return d.first(number)
		})
	}
	if err != nil {
		return fmt.Errorf("open the journal: %w", err)
	}
	return nil
}

func open(cfg Config, state Loader, f files) (*Journal, *paxos.SavedState, error) {
	j, saved, err := newJournal(cfg, state, f)
	if err == nil {
		go j.writer.run()
	}
	return j, saved, err
}

// newJournal opens a journal whose writer does not run yet.
func newJournal(cfg Config, state Loader, f files) (*Journal, *paxos.SavedState, error) {
	cfg.SegmentBytes = cmp.Or(cfg.SegmentBytes, defaultSegment)
	cfg.RingBytes = cmp.Or(cfg.RingBytes, defaultRing)
	cfg.KeepBytes = cmp.Or(cfg.KeepBytes, defaultKeep)
	if cfg.NodeLog != nil {
		if err := cfg.NodeLog.drainOwn(&cfg, f); err != nil {
			return nil, nil, err
		}
	}
	dir, err := opendir.Open(cfg.Dir)
	if err != nil {
		return nil, nil, fmt.Errorf("open the journal: %w", err)
	}
	f.use(dir)
	j := &Journal{cfg: cfg, dir: dir, files: f}
	saved, err := j.open(state)
	if err != nil {
		dir.Close()
		return nil, nil, fmt.Errorf("open the journal: %w", err)
	}
	return j, saved, nil
}

func (j *Journal) open(state Loader) (*paxos.SavedState, error) {
	if err := fsync.Dir(filepath.Dir(j.cfg.Dir)); err != nil {
		return nil, err
	}
	if j.cfg.Ring != "" {
		path, err := filepath.Abs(j.cfg.Ring)
		if err != nil {
			return nil, err
		}
		j.cfg.Ring = path
	}
	d, r, err := j.load(state)
	if err != nil {
		return nil, err
	}
	if err := j.resume(d, r); err != nil {
		return nil, err
	}
	j.incomplete, j.discarded, j.end = r.incomplete, d.discarded(r), j.ring.end.Load()
	j.archive = archive{journal: j, index: r.index, readers: map[paxos.ReplicaID]*reader{}}
	saved := r.result()
	if saved != nil && saved.Complete {
		j.view, j.entered = saved.View, true
		j.last = r.last()
		j.onDisk = mark{view: j.view, op: j.last} // resume has written what the ring had
		j.inRing = j.onDisk
	}
	return saved, nil
}

// discarded returns [Journal.Discarded].
func (d *disk) discarded(r *replay) string {
	if d.torn == "" && r.whole < d.end && r.incomplete == nil {
		return fmt.Sprintf("the last %d bytes in %s are unfinished records, which were never acknowledged", d.end-r.whole, d.dir)
	}
	return d.torn
}

// load reads everything, and changes nothing.
func (j *Journal) load(state Loader) (*disk, *replay, error) {
	d, err := readSegments(j.cfg.Dir, j.cfg.Owner)
	if err != nil {
		return nil, nil, err
	}
	if err := d.loadManifest(); err != nil {
		return nil, nil, err
	}
	r := &replay{state: state, keep: j.cfg.KeepBytes, reuse: j.cfg.Streamed, index: index{step: uint64(j.cfg.SegmentBytes / startsOfSegment)}}
	r.interrupted = j.cfg.Interrupted
	if err := j.loadCheckpoint(d, r); err != nil {
		return nil, nil, err
	}
	if err := d.replay(r); err != nil {
		return nil, nil, err
	}
	j.replayRing(d, r)
	if err := r.interruption(); err != nil {
		return nil, nil, err
	}
	if state.Newer() {
		return nil, nil, ErrNewer
	}
	return d, r, nil
}

// replayRing feeds what is in the ring and not on disk. The state is incomplete if the ring is
// needed and does not fit.
func (j *Journal) replayRing(d *disk, r *replay) {
	if d.corrupt != nil {
		r.incomplete, r.damaged = d.corrupt, true
		return
	}
	if !d.ring {
		return
	}
	old, err := readRing(filepath.Join(j.cfg.Dir, ringLink), j.cfg.RingBytes)
	if err == nil && old.journal == d.journal {
		pinned := old.pinned.Load()
		// An earlier start may have written pinned entries to disk, and ended before it replaced
		// the ring. Then the disk has all records of the ring that count.
		if d.continueIn(old, r) || pinned != 0 && d.end >= old.begin.Load() {
			if pinned != 0 {
				j.replayPinned(pinned, d, r)
			}
			return
		}
	}
	switch {
	case errors.Is(err, fs.ErrNotExist):
		r.incomplete = errNoRing
	case err != nil:
		r.incomplete = fmt.Errorf("%w (%w)", errNoRing, err)
	default:
		r.incomplete = fmt.Errorf("%w (the ring %s belongs to another state of the journal)", errNoRing, j.cfg.Ring)
	}
}

// continueIn feeds the rest of a ring. It returns false if the ring does not continue the disk.
func (d *disk) continueIn(old *ring, r *replay) bool {
	window, onDisk := old.contents(), d.end-old.begin.Load()
	if d.end < old.begin.Load() || onDisk > uint64(len(window)) {
		return false
	}
	both := min(int(onDisk), len(d.tail))
	if !bytes.HasSuffix(window[:onDisk], d.tail[len(d.tail)-both:]) {
		return false
	}
	// What is still in the ring may not be synced, so all of it is written again. Earlier batches
	// are not: if this start were killed after the first of them, the others would be lost.
	if int(onDisk) > len(d.tail) {
		d.tail = window[:onDisk:onDisk]
	}
	d.feed(r, window[onDisk:])
	return true
}

// resume continues the stream after the last record that counts, in a new segment. The tail is
// written again, because the process may have ended before it was synced. Then the new ring
// replaces the old one. Only then the disk says that the ring is needed.
func (j *Journal) resume(d *disk, r *replay) (err error) {
	// An incomplete state is recorded in the batch that hides the damage. Otherwise a crash in
	// between would hide it for good.
	begin, rest := r.whole, []byte{incompleteRecord, 0, 0, 0, 0}
	if r.damaged {
		rest = []byte{incompleteRecord, 1, 0, 0, 0, 1}
	}
	if r.incomplete == nil {
		begin = min(d.end-uint64(len(d.tail)), r.whole)
		rest = d.tail[:r.whole-begin]
	}
	j.id = segmentID{Journal: cmp.Or(d.journal, newJournalID()), Owner: j.cfg.Owner, Incarnation: j.cfg.Incarnation, Segment: d.last}
	for _, path := range opendir.Glob(j.cfg.Dir, "*"+unfinished) {
		if err := j.files.remove(path); err != nil {
			return err
		}
	}
	j.manifest = newManifest(j.cfg.Dir, j.files, extent{Journal: j.id.Journal, Checkpoint: j.covered.Load()})
	s := newSegments(j.cfg.Dir, j.files, j.cfg.SegmentBytes, j.id, j.manifest)
	s.position, s.short = begin, j.cfg.ShortOfSpace
	defer func() {
		if err != nil {
			s.close()
			j.manifest.close()
			j.ring.unmap()
		}
	}()
	// The new segment demands a manifest. One that has shown a damage stays until that is recorded.
	if !d.listed && d.corrupt == nil {
		if err := j.manifest.update(func(*extent) {}); err != nil {
			return err
		}
	}
	for {
		b := s.fill(rest)
		rest = rest[b.length():]
		if _, err := s.write(d.ring && len(rest) > 0, b); err != nil {
			return err
		}
		if len(rest) == 0 {
			break
		}
	}
	shared := j.cfg.Ring != ""
	if err := j.replaceRing(s.position); err != nil {
		return err
	}
	if shared {
		if _, err := s.write(true, s.fill(nil)); err != nil {
			return err
		}
	}
	s.step = firstStep
	if err := j.inherit(d, s, r.damaged); err != nil {
		return err
	}
	j.writer = &writer{ring: j.ring, segments: s, shared: shared, wrote: j.cfg.Wrote, limit: uint64(j.cfg.RingBytes / 2),
		wake: make(chan struct{}, 1), closing: make(chan struct{}), killed: make(chan struct{}), ended: make(chan struct{})}
	if shared {
		j.writer.beat = beat{origin: j.cfg.Beat, delay: j.cfg.Delay}
	}
	j.writer.synced.Store(s.position)
	j.writer.stats = Stats{Position: s.position, SinceCheckpoint: d.read, Checkpoint: j.loaded}
	if err := j.joinNodeLog(); err != nil {
		return err
	}
	_ = j.lostFile() // notes which files there are
	return nil
}

// newJournalID returns a random number that is not 0.
func newJournalID() uint64 {
	var b [8]byte
	_, _ = rand.Read(b[:]) // it never fails
	return le.Uint64(b[:]) | 1
}

// joinNodeLog makes the journal a member of the node log, if there is one. The new segment has
// recorded what an old marker says.
func (j *Journal) joinNodeLog() error {
	log, w := j.cfg.NodeLog, j.writer
	if log == nil {
		return removeMarker(j.cfg.Dir, j.files)
	}
	w.member = &member{log: log, writer: w, stream: j.id.stream()}
	w.limit = min(w.limit, memberBytes)
	if err := log.join(j.cfg.Dir, w.member); err != nil {
		return err
	}
	return writeMarker(j.cfg.Dir, 0, j.files)
}

// inherit takes over the files of earlier processes. It removes those that hold no part of the
// stream, so no series of starts takes more space than one. After a damage it keeps them.
func (j *Journal) inherit(d *disk, s *segments, damaged bool) error {
	var used []usedSegment
	var left []string
	for _, old := range d.segments {
		if old.first < s.used[0].first {
			used = append(used, usedSegment{number: old.Segment, first: old.first})
		} else {
			left = append(left, numbered(j.cfg.Dir, segmentPrefix, old.Segment))
		}
	}
	s.used = append(used, s.used...)
	for _, n := range d.spare {
		left = append(left, numbered(j.cfg.Dir, segmentPrefix, n))
	}
	for _, n := range d.useless {
		left = append(left, numbered(j.cfg.Dir, checkpointPrefix, n))
	}
	for _, path := range left {
		if !damaged {
			_ = j.files.remove(path) // the next start finds it again
		} else if err := setUnused(path, "", j.files); err != nil {
			return err
		}
	}
	if len(j.kept) == 2 {
		s.needed.Store(j.kept[0])
	}
	return nil
}

// Remove deletes the journal in a directory, with its ring. No process may use it.
func Remove(dir string) error {
	if err := removeRing(dir); err != nil {
		return err
	}
	return os.RemoveAll(dir)
}

// removeRing deletes the ring of the journal in a directory, and then the link to it.
func removeRing(dir string) error {
	link := filepath.Join(dir, ringLink)
	ring, _ := os.Readlink(link) // most journals have none
	if ring == "" {
		return nil
	}
	if err := os.Remove(ring); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return os.Remove(link)
}

// replaceRing makes the ring of this process, and removes that of the one before.
func (j *Journal) replaceRing(position uint64) (err error) {
	link := filepath.Join(j.cfg.Dir, ringLink)
	old, _ := os.Readlink(link)
	j.ring, err = newRing(j.cfg.Ring, j.dir.Path(), j.cfg.RingBytes, j.id.Journal, position)
	if err == nil && j.cfg.Ring != "" {
		err = os.Rename(j.cfg.Ring+unfinished, j.cfg.Ring)
	}
	if err != nil {
		return err
	}
	if old == j.cfg.Ring {
		return nil
	}
	if old != "" {
		_ = os.Remove(old)
		_ = os.Remove(link)
	}
	if j.cfg.Ring == "" {
		return nil
	}
	return os.Symlink(j.cfg.Ring, link)
}
