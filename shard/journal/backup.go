package journal

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"sync"
	"time"

	"github.com/anodekv/anode/internal/fsync"
	"github.com/anodekv/anode/internal/opendir"
)

// Backup copies the journal of a replica into another directory while the replica writes it. On the
// same file system the files are linked, which takes no time and no space. The journal never writes
// into a linked file again. The newest segment is always copied, so only an update changes the
// backup.
//
// After [Backup.Update] it has a checkpoint and the stream behind it, or the stream from its
// beginning.
type Backup struct {
	from, into string
	bootstrap  uint64
	scanner    *scanner
	// to is the directory of the present journal. A replica with a new disk begins another one.
	to string
	// last is the newest segment of the journal at the last update.
	last segmentID
	// copied says how far the segments are copied that cannot be linked.
	copied map[uint64]place
	// tail says where the tail ends, or is zero; see backup_tail.go. logged is when the node has
	// logged the last record.
	tail   tailEnd
	logged time.Time
	// newest is the newest checkpoint at the last update, or 0. updated says that there was an
	// update.
	newest  uint64
	updated bool
	// held is the newest segment at the last update, or nil. See [hold].
	held *os.File
	// source and saved are the segments of the journal and of the backup.
	source, saved surveyor
	// copying is held while checkpoints are copied.
	copying sync.Mutex
}

var (
	// ErrNone means that a directory has no journal.
	ErrNone = errors.New("there is no journal")
	// errMoved means that the journal has removed or reused a file while it was read.
	errMoved = errors.New("the journal changes too fast")
)

// NewBackup returns a backup of the journal in a directory. Each journal gets a directory of its
// own below the second one. Journals of clusters with another bootstrap number are refused.
func NewBackup(from, into string, bootstrap uint64) *Backup {
	return &Backup{from: from, into: into, bootstrap: bootstrap, scanner: newScanner()}
}

// Dir returns the directory with the backup of the present journal. It is empty before the first
// update.
func (b *Backup) Dir() string { return b.to }

// Written returns when the replica has written to its journal or to the node log the last time.
func (b *Backup) Written() (last time.Time) {
	numbers, _ := list(b.from, segmentPrefix) // without a journal nothing was written
	for _, n := range numbers {
		if info, err := os.Stat(numbered(b.from, segmentPrefix, n)); err == nil && info.ModTime().After(last) {
			last = info.ModTime()
		}
	}
	if !last.IsZero() && b.logged.After(last) {
		return b.logged
	}
	return last
}

// Update adds what the journal has gained. If the journal has lost or dropped records since the
// last update, the backup goes on behind them, and the error says so once.
func (b *Backup) Update() error {
	to, newest, updated := b.to, b.newest, b.updated
	return retry(b.from, func() error {
		b.newest, b.updated = newest, updated && b.to == to // a try that was overtaken is no update
		rest, err := b.update()
		if rest != nil {
			err = errors.Join(err, rest(context.Background()))
		}
		return err
	})
}

// UpdateLog is [Backup.Update] without the checkpoints, which can take minutes. If the backup lacks
// any, rest adds them, also after an error. It may run in another goroutine during later updates.
func (b *Backup) UpdateLog() (rest func(context.Context) error, err error) {
	var add func(context.Context) error
	err = retry(b.from, func() (err error) {
		add, err = b.update()
		return err
	})
	if add == nil {
		return nil, err
	}
	return func(ctx context.Context) error {
		if err := add(ctx); !errors.Is(err, errMoved) { // else the next update finds a newer one
			return err
		}
		return nil
	}, err
}

// Finish adds the end of a journal whose replica has left its node, and closes the backup.
func (b *Backup) Finish() error {
	defer b.Close()
	err := b.Update()
	if err != nil { // it is discarded, or was in the meantime
		b.from += leftSuffix
		err = b.Update()
	}
	if errors.Is(err, ErrNone) {
		return fmt.Errorf("the node has deleted the journal, so the backup may have a gap: %w", err)
	}
	return err
}

// Close lets the node delete the journal when it no longer needs it.
func (b *Backup) Close() {
	_ = b.held.Close() // it was only read, and may be nil
	b.held = nil
}

// retry repeats what has failed because files in a directory were removed or reused.
func retry(dir string, try func() error) (err error) {
	const tries, pause = 10, 10 * time.Millisecond
	for range tries {
		if err = try(); !errors.Is(err, errMoved) {
			return err
		}
		time.Sleep(pause)
	}
	return fmt.Errorf("%s: %w", dir, err)
}

// update adds the stream. rest adds the checkpoints, and is nil if none is missing.
func (b *Backup) update() (rest func(context.Context) error, err error) {
	// The journal keeps what follows its checkpoints. So the segments are listed after them.
	present, _ := list(b.from, checkpointPrefix) // the survey fails, too
	d, err := b.source.survey(b.from)
	if err != nil {
		return nil, err
	}
	if err := b.follow(d); err != nil {
		return nil, err
	}
	var needed, newest uint64
	if n := len(present); n > 0 {
		needed, newest = present[0], present[n-1]
	}
	if d.segments[0].first > needed { // the stream behind the older checkpoint may have been lost
		needed = newest
	}
	if d.segments[0].first > needed {
		return nil, errMoved
	}
	damaged, err := b.addSegments(d, needed)
	if err != nil {
		return nil, err
	}
	// The journal may have reused segments since the checkpoints were listed. The newest of those
	// must still be there, and what is missing behind an older one is no damage.
	if now, _ := list(b.from, checkpointPrefix); len(now) > 0 && (now[0] > newest || damaged != nil && now[0] > needed) {
		return nil, errMoved
	}
	if damaged == nil && b.updated && b.newest < needed {
		damaged = b.findGap(b.newest, needed)
	}
	b.newest, b.updated, b.last = newest, true, d.segments[len(d.segments)-1].segmentID
	if from, to := b.from, b.to; len(lacking(to, present)) > 0 {
		rest = func(ctx context.Context) error { return b.addCheckpoints(ctx, from, to, present) }
	}
	return rest, errors.Join(damaged, fsync.Dir(b.to))
}

// follow makes a journal the present one.
func (b *Backup) follow(d *disk) error {
	if d.segments[0].Owner.Bootstrap != b.bootstrap {
		return fmt.Errorf("%s: %w, of a cluster that was founded later or earlier", b.from, ErrForeign)
	}
	if to := filepath.Join(b.into, fmt.Sprintf("journal-%016x", d.journal)); to != b.to {
		if err := fsync.MkdirAll(to); err != nil {
			return err
		}
		for _, path := range opendir.Glob(to, "*"+unfinished) { // left by a process that was killed
			_ = os.Remove(path) // it only takes space
		}
		b.to, b.copied, b.updated, b.last = to, map[uint64]place{}, false, segmentID{}
	}
	if held := hold(numbered(b.from, segmentPrefix, d.segments[len(d.segments)-1].Segment)); held != nil {
		b.Close()
		b.held = held
	}
	return nil
}

// addSegments adds all that the journal has behind the beginning of the backup. A new backup begins
// at needed, before which the journal may reuse its segments at any time.
func (b *Backup) addSegments(d *disk, needed uint64) (damaged, err error) {
	from, saved := needed, &disk{}
	if have, err := b.saved.survey(b.to); err == nil {
		from, saved = have.segments[0].first, have
	}
	if have, _ := list(b.to, checkpointPrefix); len(have) > 0 { // somebody may have removed segments
		from = min(from, have[0])
	} else {
		from = min(from, needed)
	}
	for i, s := range d.segments {
		if s.end <= from {
			continue
		}
		if err := b.replaceTail(saved, s); err != nil {
			return nil, err
		}
		switch err := b.addSegment(s, i == len(d.segments)-1); {
		case err == nil:
		case !errors.Is(err, errDamaged):
			return nil, err
		case s.end > needed: // the rest can be of use with the next checkpoint
			damaged = errors.Join(damaged, err)
		}
		if err := b.dropTail(saved, s); err != nil {
			return nil, err
		}
	}
	return damaged, nil
}

// findGap returns an error unless the backup has the stream between two positions.
func (b *Backup) findGap(from, to uint64) error {
	d, err := b.saved.survey(b.to)
	if d == nil {
		return err
	}
	for _, s := range d.segments {
		if s.end <= from || s.first > from || from >= to {
			continue
		}
		if at, known := b.copied[s.Segment]; known {
			from = min(at.position, s.end)
			continue
		}
		from, err = d.validUntil(s, to)
		if err != nil {
			return err
		}
	}
	if from >= to {
		return nil
	}
	return fmt.Errorf("the backup has a gap before %s, because the node has lost files or the backup "+
		"was too slow: times in the gap cannot be restored, but later ones can",
		numbered(b.to, checkpointPrefix, to))
}

// addSegment links a segment, or copies the batches that the backup lacks.
func (b *Backup) addSegment(s segment, newest bool) error {
	from, to := numbered(b.from, segmentPrefix, s.Segment), numbered(b.to, segmentPrefix, s.Segment)
	if same(from, to) {
		if !newest {
			return nil
		}
		// Earlier versions link the newest one, too.
		if err := b.copyAnew(s, to); err != nil {
			return err
		}
	}
	if _, err := os.Stat(to); errors.Is(err, fs.ErrNotExist) {
		delete(b.copied, s.Segment) // somebody may have removed the copy
		if !newest {
			if linked, err := link(from, to); linked || err != nil {
				return err
			}
		}
	}
	if at, known := b.copied[s.Segment]; known && !newest && at.position >= s.end {
		return nil
	}
	in, err := os.Open(from)
	if errors.Is(err, fs.ErrNotExist) {
		return errMoved
	}
	if err != nil {
		return err
	}
	defer in.Close()
	at, err := b.copyBatches(s, in, to)
	if err != nil || newest || at.position >= s.end {
		return err
	}
	return fmt.Errorf("%s: %w: the backup has a gap from there to the next checkpoint", from, errDamaged)
}

// copyAnew replaces a segment of the backup by a copy of a file.
func (b *Backup) copyAnew(s segment, from string) error {
	in, err := os.Open(from)
	if errors.Is(err, fs.ErrNotExist) {
		return errMoved
	}
	if err != nil {
		return err
	}
	defer in.Close()
	path := numbered(b.to, segmentPrefix, s.Segment)
	delete(b.copied, s.Segment)
	if _, err := b.copyBatches(s, in, path+unfinished); err != nil {
		return err
	}
	return os.Rename(path+unfinished, path)
}

// copyBatches copies the batches of a segment that the backup lacks, and returns where they end.
func (b *Backup) copyBatches(s segment, in *os.File, to string) (place, error) {
	at, known := b.copied[s.Segment]
	out, err := os.OpenFile(to, os.O_RDWR|os.O_CREATE, 0o600)
	if err != nil {
		return at, err
	}
	defer out.Close()
	if !known { // what an earlier process has copied
		at = place{position: s.first}
		b.scanner.reset(out)
		for at.next(b.scanner, s.segmentID) != nil {
		}
	}
	before := at
	b.scanner.reset(in)
	for {
		offset := at.offset
		batch := at.next(b.scanner, s.segmentID)
		if batch == nil {
			break
		}
		if _, err := out.WriteAt(batch, offset); err != nil {
			return at, err
		}
	}
	if at != before {
		if err := out.Sync(); err != nil {
			return at, err
		}
	}
	b.copied[s.Segment] = at
	return at, nil
}

// place is the place of the next batch in a segment.
type place struct {
	offset   int64
	previous uint32
	position uint64
}

// next returns the next batch, header included, or nil if there is no valid one.
func (p *place) next(from *scanner, id segmentID) []byte {
	h, data, err := from.batch(p.offset)
	if err != nil || h.segmentID != id || h.Previous != p.previous || h.Position != p.position {
		return nil
	}
	size := headerSize + len(data)
	batch := from.bytes(p.offset, size)
	p.offset += int64(wholeBlocks(size))
	p.previous, p.position = h.Sum, h.Position+uint64(len(data))
	return batch
}
