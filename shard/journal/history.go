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
}

// OpenHistory reads what a backup contains. Meanwhile the backup may go on.
func OpenHistory(dir string) (*History, error) {
	var d *disk
	if err := retry(dir, func() (err error) {
		d, err = survey(dir)
		if errors.Is(err, errMoved) && d != nil && len(d.segments) > 0 {
			// Drop removes the oldest segment first, after its checkpoints. So the rest is whole.
			return nil
		}
		return err
	}); err != nil {
		return nil, err
	}
	checkpoints, err := list(dir, checkpointPrefix)
	return &History{Owner: d.segments[0].Owner, Checkpoints: checkpoints, dir: dir, disk: d}, err
}

// Whole reports whether the beginning of the stream is there.
func (h *History) Whole() bool { return h.disk.segments[0].first == 0 }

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
	return h.read(r, done)
}

// Skim is Replay without the state of the checkpoint: it calls only [Loader.Empty] and
// [Loader.Apply].
func (h *History) Skim(checkpoint uint64, state Loader, done func() bool) error {
	r := &replay{state: state}
	if checkpoint > 0 {
		f, head, err := h.openCheckpoint(checkpoint)
		if err != nil {
			return err
		}
		_ = f.Close()
		r.begin(head.Op, head.Position)
	}
	return h.read(r, done)
}

// read feeds the stream. It returns an error if a part of it is missing.
func (h *History) read(r *replay, done func() bool) error {
	for _, s := range h.disk.segments {
		if s.end <= r.next {
			continue
		}
		if done() {
			break
		}
		path := numbered(h.dir, segmentPrefix, s.Segment)
		if s.first > r.next {
			return fmt.Errorf("the records before %s are missing or damaged", path)
		}
		f, err := os.Open(path)
		if err != nil {
			return err
		}
		h.disk.scanner.reset(f)
		h.disk.readSegment(s, r)
		_ = f.Close()
		if r.state.Newer() {
			return ErrNewer
		}
	}
	return nil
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
