package journal

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
	"time"

	"github.com/anodekv/anode/internal/fsync"
)

// Backup copies the journal of a replica into another directory while the replica writes it. On the
// same file system the files are linked, which takes no time and no space. The journal never writes
// into a linked file again, except to continue the newest segment.
//
// The backup always has a checkpoint and the stream behind it, or the stream from its beginning.
type Backup struct {
	from, into string
	founding   uint64
	scanner    *scanner
	// to is the directory of the present journal. A replica with a new disk begins another one.
	to string
	// copied says how far the segments are copied that cannot be linked.
	copied map[uint64]place
	// newest is the newest checkpoint at the last update, or 0. updated says that there was an
	// update.
	newest  uint64
	updated bool
	// held is the newest segment at the last update, or nil. See [hold].
	held *os.File
}

var (
	// ErrNone means that a directory has no journal.
	ErrNone = errors.New("there is no journal")
	// errMoved means that the journal has removed or reused a file while it was read.
	errMoved = errors.New("the journal changes too fast")
)

// NewBackup returns a backup of the journal in a directory. Each journal gets a directory of its
// own below the second one. Journals of clusters with another founding number are refused.
func NewBackup(from, into string, founding uint64) *Backup {
	return &Backup{from: from, into: into, founding: founding, scanner: newScanner()}
}

// Dir returns the directory with the backup of the present journal. It is empty before the first
// update.
func (b *Backup) Dir() string { return b.to }

// Written returns when the replica has written to its journal the last time.
func (b *Backup) Written() (last time.Time) {
	numbers, _ := list(b.from, segmentPrefix) // without a journal nothing was written
	for _, n := range numbers {
		if info, err := os.Stat(numbered(b.from, segmentPrefix, n)); err == nil && info.ModTime().After(last) {
			last = info.ModTime()
		}
	}
	return last
}

// Update adds what the journal has gained. If the journal has lost or dropped records since the
// last update, the backup goes on behind them, and the error says so once.
func (b *Backup) Update() error { return retry(b.from, b.update) }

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

func (b *Backup) update() error {
	d, err := survey(b.from)
	if err != nil {
		return err
	}
	if d.segments[0].Owner.Founding != b.founding {
		return fmt.Errorf("%s: %w, of a cluster that was founded later or earlier", b.from, ErrForeign)
	}
	if to := filepath.Join(b.into, fmt.Sprintf("journal-%016x", d.journal)); to != b.to {
		if err := fsync.MkdirAll(to); err != nil {
			return err
		}
		b.to, b.copied, b.updated = to, map[uint64]place{}, false
	}
	if held := hold(numbered(b.from, segmentPrefix, d.segments[len(d.segments)-1].Segment)); held != nil {
		b.Close()
		b.held = held
	}
	needed, newest, err := b.addCheckpoints()
	if err != nil {
		return err
	}
	// The journal keeps what follows its checkpoints. So the segments are listed after them.
	if d, err = survey(b.from); err != nil {
		return err
	}
	if d.segments[0].first > needed { // the stream behind the older checkpoint may have been lost
		needed = newest
	}
	if d.segments[0].first > needed {
		return errMoved
	}
	from := needed
	if b.updated {
		from = min(from, b.newest)
	}
	var damaged error
	for i, s := range d.segments {
		if s.end <= from {
			continue
		}
		err := b.addSegment(s, i == len(d.segments)-1)
		if errors.Is(err, errDamaged) { // the rest can be of use with the next checkpoint
			damaged = errors.Join(damaged, err)
		} else if err != nil {
			return err
		}
	}
	// The journal may have reused segments since the checkpoints were listed. The newest of those
	// must still be there, and what is missing behind an older one is no damage.
	if now, _ := list(b.from, checkpointPrefix); len(now) > 0 && (now[0] > newest || damaged != nil && now[0] > needed) {
		return errMoved
	}
	if damaged == nil && from < needed {
		damaged = b.findGap(from, needed)
	}
	b.newest, b.updated = newest, true
	return errors.Join(damaged, fsync.Dir(b.to))
}

// findGap returns an error unless the backup has the stream between two positions.
func (b *Backup) findGap(from, to uint64) error {
	d, err := survey(b.to)
	if d == nil {
		return err
	}
	for _, s := range d.segments {
		if s.end <= from || s.first > from || from >= to {
			continue
		}
		f, err := os.Open(numbered(b.to, segmentPrefix, s.Segment))
		if err != nil {
			return err
		}
		at := place{position: s.first}
		b.scanner.reset(f)
		for at.position < to && at.next(b.scanner, s.segmentID) != nil {
		}
		_ = f.Close()
		from = min(at.position, s.end)
	}
	if from >= to {
		return nil
	}
	return fmt.Errorf("the backup has a gap before %s, because the node has lost files or the backup "+
		"was too slow: times in the gap cannot be restored, but later ones can",
		numbered(b.to, checkpointPrefix, to))
}

// survey reads the first batch of each segment of any replica's journal. If a segment is removed
// meanwhile, it returns the newer ones and errMoved.
func survey(dir string) (*disk, error) {
	numbers, err := list(dir, segmentPrefix)
	if errors.Is(err, fs.ErrNotExist) || err == nil && len(numbers) == 0 {
		return nil, fmt.Errorf("%w in %s", ErrNone, dir)
	}
	if err != nil {
		return nil, err
	}
	d := &disk{dir: dir, scanner: newScanner()}
	for i := len(numbers) - 1; i >= 0; i-- {
		h, err := d.first(numbers[i])
		if errors.Is(err, errDamaged) {
			continue
		}
		if err == nil {
			h.Owner.Replica = AnyReplica
			d, err = readSegments(dir, h.Owner)
		}
		if errors.Is(err, fs.ErrNotExist) {
			return d, errMoved
		}
		if err == nil && len(d.segments) == 0 {
			break
		}
		return d, err
	}
	return nil, fmt.Errorf("%w in %s that can be read", ErrNone, dir)
}

// addCheckpoints adds the checkpoints that are newer than those in the backup. It returns the
// position from which on the stream is needed, and the newest checkpoint.
func (b *Backup) addCheckpoints() (needed, newest uint64, err error) {
	have, err := list(b.to, checkpointPrefix)
	if err != nil {
		return 0, 0, err
	}
	present, err := list(b.from, checkpointPrefix)
	if err != nil {
		return 0, 0, err
	}
	if n := len(present); n > 0 {
		needed, newest = present[0], present[n-1]
	}
	if len(have) > 0 {
		needed = max(needed, have[0])
	}
	for _, n := range present {
		if len(have) > 0 && n <= have[len(have)-1] {
			continue
		}
		from, to := numbered(b.from, checkpointPrefix, n), numbered(b.to, checkpointPrefix, n)
		linked, err := link(from, to)
		if err == nil && !linked {
			err = copyFile(from, to)
		}
		if err != nil {
			return 0, 0, err
		}
	}
	return needed, newest, nil
}

// link gives a file another name. It returns false if the file has to be copied, because it is on
// another file system.
func link(from, to string) (bool, error) {
	unnamed := to + unfinished
	if err := os.Remove(unnamed); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return false, err
	}
	switch err := os.Link(from, unnamed); {
	case errors.Is(err, fs.ErrNotExist):
		return false, errMoved
	case errors.Is(err, syscall.EXDEV), errors.Is(err, syscall.EPERM), errors.Is(err, syscall.EMLINK),
		errors.Is(err, errors.ErrUnsupported):
		return false, nil
	case err != nil:
		return false, err
	}
	// The journal renames a file, and then looks whether it has another name, before it reuses it.
	// So if the old name is still there, the journal will see the new one.
	if !same(from, unnamed) {
		return false, errors.Join(errMoved, os.Remove(unnamed))
	}
	return true, os.Rename(unnamed, to)
}

func same(a, b string) bool {
	first, err := os.Stat(a)
	if err != nil {
		return false
	}
	second, err := os.Stat(b)
	return err == nil && os.SameFile(first, second)
}

func copyFile(from, to string) error {
	in, err := os.Open(from)
	if errors.Is(err, fs.ErrNotExist) {
		return errMoved
	}
	if err != nil {
		return err
	}
	defer in.Close()
	out, err := os.OpenFile(to+unfinished, os.O_WRONLY|os.O_CREATE|os.O_TRUNC, 0o600)
	if err != nil {
		return err
	}
	_, err = io.Copy(out, in)
	if err == nil {
		err = out.Sync()
	}
	if err = errors.Join(err, out.Close()); err != nil {
		return errors.Join(err, os.Remove(to+unfinished))
	}
	return os.Rename(to+unfinished, to)
}

// addSegment links a segment, or copies the batches that the backup lacks.
func (b *Backup) addSegment(s segment, newest bool) error {
	from, to := numbered(b.from, segmentPrefix, s.Segment), numbered(b.to, segmentPrefix, s.Segment)
	if same(from, to) {
		return nil
	}
	if _, err := os.Stat(to); errors.Is(err, fs.ErrNotExist) {
		delete(b.copied, s.Segment) // somebody may have removed the copy
		if linked, err := link(from, to); linked || err != nil {
			return err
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
	at, err := b.copyBatches(s, in)
	if err != nil || newest || at.position >= s.end {
		return err
	}
	return fmt.Errorf("%s: %w: the backup has a gap from there to the next checkpoint", from, errDamaged)
}

// copyBatches copies the batches of a segment that the backup lacks, and returns where they end.
func (b *Backup) copyBatches(s segment, in *os.File) (place, error) {
	at, known := b.copied[s.Segment]
	out, err := os.OpenFile(numbered(b.to, segmentPrefix, s.Segment), os.O_RDWR|os.O_CREATE, 0o600)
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
