package journal

import (
	"errors"
	"fmt"
	"io"
	"math"
	"os"
	"path/filepath"
	"runtime/debug"
	"sync/atomic"

	"github.com/anodekv/anode/internal/opendir"
)

// Somebody can remove the files of a journal while the replica runs. Writes to open files still
// succeed then, so the owner calls [Journal.RepairRing] and [Journal.RepairFiles] regularly. The
// replica has its whole state in memory. So the repair is the same as after a snapshot: nothing
// counts as durable until there is a new checkpoint.

// gap says up to where the files of a journal are not to be trusted.
type gap struct {
	// position is where the stream on disk continues after the last loss. A checkpoint from there
	// on closes the gap. It is unrepaired until the stream continues.
	position atomic.Uint64
	// segment is the first one after the gap. The writer's lock protects it.
	segment uint64
}

const unrepaired = math.MaxUint64

// needsCheckpoint reports whether the state cannot be built from the files: it was replaced by a
// snapshot, or files were lost, and there is no checkpoint since.
func (j *Journal) needsCheckpoint() bool {
	return max(j.replaced, j.gap.position.Load()) > j.covered.Load()
}

// HasState reports whether a start would find the replica's state.
func (j *Journal) HasState() bool { return !j.needsCheckpoint() }

// Repaired reports whether the disk has again all that was lost. Any goroutine may call it.
func (j *Journal) Repaired() bool { return j.gap.position.Load() <= j.covered.Load() }

// Suspend says that the next process could not use the journal. Nothing becomes durable until
// [Journal.RepairFiles] has succeeded, and a checkpoint has followed. Any goroutine may call it.
func (j *Journal) Suspend() { j.gap.position.Store(unrepaired) }

// RepairFiles checks that the files are there which the next process needs. lost says what has
// happened to them, or is nil. Then a checkpoint is due. err is something that an operator has to
// solve. If the directory was moved, the journal goes on in it. If it was removed, it is created
// again, if create allows that.
//
// One goroutine at a time may call it, but not the replica's: it waits for the disk.
func (j *Journal) RepairFiles(create bool) (lost, err error) {
	w := j.writer
	w.busy.Lock()
	defer w.busy.Unlock()
	if j.ended.Load() {
		return nil, nil
	}
	moved := j.dir.Check()
	if errors.Is(moved, opendir.ErrRemoved) {
		lost, moved = moved, nil
		j.Suspend()
		if !create {
			return lost, errors.New("the directory above it is not in place")
		}
		if err := j.dir.Recreate(false); err != nil {
			return lost, err
		}
	} else if lost = j.lostFile(); lost != nil {
		j.Suspend()
	}
	if j.cfg.Ring != "" {
		missing, err := j.dir.KeepLink(j.cfg.Ring, ringLink)
		if missing && lost == nil {
			lost = errors.New(filepath.Join(j.dir.Path(), ringLink) + " was removed")
		}
		if err != nil {
			return lost, err
		}
	}
	if j.gap.position.Load() == unrepaired {
		if err := j.continueAfterGap(); err != nil {
			return lost, err
		}
	}
	if j.Repaired() && w.segments.used[0].number < j.gap.segment {
		w.segments.release()
	}
	return lost, moved
}

// lostFile checks the manifest, the marker, the newest checkpoint and the segments that continue
// it.
func (j *Journal) lostFile() error {
	if err := j.dir.CheckFile(manifestName); err != nil {
		return err
	}
	if j.writer.member != nil {
		if err := j.dir.CheckFile(markerPath("")); err != nil {
			return err
		}
	}
	covered, used := j.covered.Load(), j.writer.segments.used
	if covered != 0 && covered >= j.gap.position.Load() {
		err := j.dir.CheckFile(numbered("", checkpointPrefix, covered))
		if err != nil && j.covered.Load() == covered {
			return err
		}
	}
	for i, s := range used {
		if s.number >= j.gap.segment && (i == len(used)-1 || used[i+1].first > covered) {
			if err := used[i].check(j.dir, j.id.Journal); err != nil {
				return err
			}
		}
	}
	return nil
}

// check returns what has happened to a segment of a journal, or nil. The size of the file does not
// tell all: a write makes a truncated file long again, with zeros in place of the batches.
func (u *usedSegment) check(dir *opendir.Dir, journal uint64) error {
	name := numbered("", segmentPrefix, u.number)
	if err := dir.CheckFile(name); err != nil || !u.written {
		return err
	}
	f, err := openDirect(dir, name, os.O_RDONLY)
	if err != nil {
		return nil //nolint:nilerr // the next check tries again
	}
	defer f.Close()
	b := aligned(block)
	for _, offset := range []int64{u.checked, u.newest} {
		n, err := f.ReadAt(b, offset)
		if n == 0 && !errors.Is(err, io.EOF) {
			return nil // writes report a disk that fails
		}
		if h, err := parseHeader(b[:n]); err != nil || h.Journal != journal || h.Segment != u.number {
			return fmt.Errorf("%s was truncated or overwritten", filepath.Join(dir.Path(), name))
		}
	}
	u.written, u.checked = false, u.newest
	return nil
}

// continueAfterGap begins a new segment at once. Without it, a journal that has lost its newest
// segment would look complete.
func (j *Journal) continueAfterGap() (err error) {
	defer j.ring.catch(debug.SetPanicOnFault(true), &err)
	w := j.writer
	if w.member != nil {
		if err := writeMarker(j.cfg.Dir, 0, j.files); err != nil {
			return err
		}
	}
	s := w.segments
	s.close()
	j.manifest.renew()
	if err := w.write(w.shared, s.fill(nil)); err != nil {
		return err
	}
	j.gap.segment = s.id.Segment
	// A damaged segment stays until there is a checkpoint: a start before that needs what is left.
	for i := range len(s.used) - 1 {
		u := &s.used[i]
		u.failed = u.failed || u.check(j.dir, j.id.Journal) != nil
	}
	j.gap.position.Store(s.position)
	return nil
}
