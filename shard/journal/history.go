package journal

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"os"
)

// History reads a backup of a journal. It can begin at each checkpoint, and at the beginning of the
// stream if that is there.
type History struct {
	Owner Owner
	// Checkpoints are their numbers, in ascending order.
	Checkpoints []uint64
	dir         string
	disk        *disk
	surveyor    surveyor
}

// OpenHistory reads what a backup contains. Meanwhile the backup may go on.
func OpenHistory(dir string) (*History, error) {
	h := &History{dir: dir}
	if _, err := h.Refresh(); err != nil {
		return nil, err
	}
	return h, nil
}

// Refresh reads what the backup contains by now. It returns the size of each segment, by the
// position in the stream at which it begins.
func (h *History) Refresh() (sizes map[uint64]int64, err error) {
	// A backup adds a checkpoint after the stream that leads to it.
	checkpoints, _ := list(h.dir, checkpointPrefix) // the survey fails, too
	if err := h.findSegments(); err != nil {
		return nil, err
	}
	h.Owner, h.Checkpoints = h.disk.segments[0].Owner, checkpoints
	sizes = map[uint64]int64{}
	for _, s := range h.disk.segments {
		if info, err := os.Stat(numbered(h.dir, segmentPrefix, s.Segment)); err == nil {
			sizes[s.first] = info.Size()
		}
	}
	return sizes, nil
}

func (h *History) findSegments() error {
	return retry(h.dir, func() error {
		d, err := h.surveyor.survey(h.dir)
		// Drop removes the oldest segment first, after its checkpoints. So the rest is whole.
		if err != nil && (!errors.Is(err, errMoved) || d == nil || len(d.segments) == 0) {
			return err
		}
		h.disk = d
		return nil
	})
}

// HasTail reports whether the last segment is a tail, see backup_tail.go. A backup removes or
// replaces that file when other segments have its records.
func (h *History) HasTail() bool { return h.disk.segments[len(h.disk.segments)-1].isTail() }

// Whole reports whether the beginning of the stream is there.
func (h *History) Whole() bool { return h.disk.segments[0].first == 0 }

// Unbroken returns the position up to which valid batches follow a position without a gap. A replay
// ends earlier if a snapshot has replaced the state.
func (h *History) Unbroken(from uint64) uint64 {
	for _, s := range h.disk.segments {
		if s.end <= from || s.first > from {
			continue
		}
		valid, err := h.disk.validUntil(s, s.end)
		if err != nil {
			break
		}
		from = max(from, valid)
	}
	return from
}

// Peek reads the beginning of the state in a checkpoint, without a check.
func (h *History) Peek(checkpoint uint64, b []byte) (int, error) {
	f, _, err := h.openCheckpoint(checkpoint)
	if err != nil {
		return 0, err
	}
	defer f.Close()
	n, err := io.ReadFull(f, b)
	if errors.Is(err, io.ErrUnexpectedEOF) {
		err = nil
	}
	return n, err
}

// openCheckpoint opens a checkpoint behind its header.
func (h *History) openCheckpoint(number uint64) (*os.File, checkpointHeader, error) {
	path := numbered(h.dir, checkpointPrefix, number)
	var head checkpointHeader
	f, err := os.Open(path)
	if err != nil {
		return nil, head, err
	}
	err = binary.Read(f, binary.LittleEndian, &head)
	switch {
	case err != nil || head.Magic != checkpointMagic || head.Position != number:
		err = errDamaged
	case head.Version > version:
		err = ErrNewer
	default:
		return f, head, nil
	}
	_ = f.Close()
	return nil, head, fmt.Errorf("%s: %w", path, err)
}

// Replay loads a checkpoint, or begins with an empty state if its number is 0. Then it applies what
// is known to be chosen behind it, until done returns true or the stream ends.
func (h *History) Replay(checkpoint uint64, state Loader, done func() bool) error {
	r := &replay{state: state}
	if checkpoint > 0 {
		j := &Journal{cfg: Config{Dir: h.dir, Owner: h.Owner}}
		j.cfg.Owner.Replica = AnyReplica
		if err := j.readCheckpoint(checkpoint, h.disk, r); err != nil {
			return fmt.Errorf("%s: %w", numbered(h.dir, checkpointPrefix, checkpoint), err)
		}
	}
	return h.read(&tail{replay: r}, done)
}

// Skim is Replay without the state of the checkpoint: it calls only [Loader.Empty] and
// [Loader.Apply].
func (h *History) Skim(checkpoint uint64, state Loader, done func() bool) error {
	_, err := h.NewSkimmer(checkpoint, state).Read(done)
	return err
}

// Drop removes the checkpoints before one of them, and what only they need.
func (h *History) Drop(checkpoint uint64) error {
	for _, n := range h.Checkpoints {
		if n < checkpoint {
			if err := os.Remove(numbered(h.dir, checkpointPrefix, n)); err != nil {
				return err
			}
		}
	}
	for _, s := range h.disk.segments {
		if s.end <= checkpoint {
			if err := os.Remove(numbered(h.dir, segmentPrefix, s.Segment)); err != nil {
				return err
			}
		}
	}
	return nil
}
