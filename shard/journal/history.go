package journal

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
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
	var d *disk
	if err := retry(h.dir, func() (err error) {
		d, err = h.surveyor.survey(h.dir)
		if errors.Is(err, errMoved) && d != nil && len(d.segments) > 0 {
			// Drop removes the oldest segment first, after its checkpoints. So the rest is whole.
			return nil
		}
		return err
	}); err != nil {
		return nil, err
	}
	h.Owner, h.Checkpoints, h.disk = d.segments[0].Owner, checkpoints, d
	sizes = map[uint64]int64{}
	for _, s := range d.segments {
		if info, err := os.Stat(numbered(h.dir, segmentPrefix, s.Segment)); err == nil {
			sizes[s.first] = info.Size()
		}
	}
	return sizes, nil
}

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
	_, err := h.Tail(checkpoint, state)(done)
	return err
}

// Tail is [History.Skim] in steps: after a refresh, the next call of the result reads what is new.
// That returns the position up to which the stream continues the state. It returns 0 if the journal
// has replaced something that was read; then begin again.
func (h *History) Tail(checkpoint uint64, state Loader) func(done func() bool) (uint64, error) {
	t := &tail{replay: &replay{state: state}}
	return func(done func() bool) (uint64, error) {
		if t.next < checkpoint {
			f, head, err := h.openCheckpoint(checkpoint)
			if err != nil {
				return checkpoint, err
			}
			_ = f.Close()
			t.begin(head.Op, head.Position)
			t.reached = checkpoint
		}
		if slices.ContainsFunc(h.disk.segments, t.replacedBy) {
			return 0, nil
		}
		// After a snapshot has replaced the state, only a checkpoint continues it.
		replaced := func() bool { return t.detached && len(h.Checkpoints) > 0 && slices.Max(h.Checkpoints) > t.reached }
		err := h.read(t, func() bool { return done() || replaced() })
		return t.reached, err
	}
}

// tail is a replay that can go on when the stream has grown.
type tail struct {
	*replay
	// at is the next batch in the segment in.
	in segmentID
	at place
	// reached is the position up to which the stream has continued the state.
	reached uint64
}

// replacedBy reports whether a segment has replaced a part of what was read.
func (t *tail) replacedBy(s segment) bool {
	return t.in != segmentID{} && t.in != s.segmentID && s.Segment >= t.in.Segment && s.first < t.next
}

// read feeds the stream. It returns an error if a part of it is missing.
func (h *History) read(t *tail, done func() bool) error {
	for _, s := range h.disk.segments {
		if s.end <= t.next {
			continue
		}
		if done() {
			break
		}
		path := numbered(h.dir, segmentPrefix, s.Segment)
		if s.first > t.next {
			return fmt.Errorf("the records before %s are missing or damaged", path)
		}
		f, err := os.Open(path)
		if err != nil {
			return err
		}
		h.disk.scanner.reset(f)
		t.readSegment(s, h.disk.scanner, done)
		_ = f.Close()
		if t.state.Newer() {
			return ErrNewer
		}
	}
	return nil
}

func (t *tail) readSegment(s segment, from *scanner, done func() bool) {
	if t.in != s.segmentID || s.flags&fromNodeLog != 0 { // the file may be another one by now
		t.in, t.at = s.segmentID, place{position: s.first}
	}
	for t.at.position < s.end && !done() {
		first := t.at.position
		batch := t.at.next(from, s.segmentID)
		if batch == nil {
			return
		}
		if end := min(t.at.position, s.end); end > t.next {
			t.feed(batch[headerSize:][t.next-first : end-first])
		}
		if !t.detached {
			t.reached = t.next
		}
	}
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
