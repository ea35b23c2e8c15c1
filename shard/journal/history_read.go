package journal

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
)

// Skimmer is [History.Skim] in steps.
type Skimmer struct {
	history    *History
	checkpoint uint64
	tail       tail
}

// NewSkimmer returns a Skimmer that begins at a checkpoint.
func (h *History) NewSkimmer(checkpoint uint64, state Loader) *Skimmer {
	return &Skimmer{history: h, checkpoint: checkpoint, tail: tail{replay: &replay{state: state}}}
}

// Read reads what the last refresh has added. It returns the position up to which the stream
// continues the state. It returns 0 if the journal has replaced something that was read; then begin
// again.
func (s *Skimmer) Read(done func() bool) (uint64, error) {
	h, t := s.history, &s.tail
	if t.next < s.checkpoint {
		f, head, err := h.openCheckpoint(s.checkpoint)
		if err != nil {
			return s.checkpoint, err
		}
		_ = f.Close()
		t.begin(head.Op, head.Position)
		t.reached = s.checkpoint
	}
	if slices.ContainsFunc(h.disk.segments, t.replacedBy) {
		return 0, nil
	}
	// After a snapshot has replaced the state, only a checkpoint continues it.
	replaced := func() bool { return t.detached && len(h.Checkpoints) > 0 && slices.Max(h.Checkpoints) > t.reached }
	err := h.read(t, func() bool { return done() || replaced() })
	if errors.Is(err, errRewritten) {
		return 0, nil
	}
	return t.reached, err
}

// Unapplied returns the last entries that were read, which no record shows to be chosen yet.
func (s *Skimmer) Unapplied() [][]byte {
	saved := &s.tail.saved
	return saved.Bodies[saved.Applied-saved.Base:]
}

// errRewritten means that a new start of the journal has replaced records during a read.
var errRewritten = errors.New("the journal has replaced its last records meanwhile")

// tail is a replay that can go on when the stream has grown.
type tail struct {
	*replay
	// in is the newest segment of the journal that the replay has got to, and at is its next batch.
	in segmentID
	at place
	// inTail is the last batch that was read in the tail of a backup.
	inTail place
	// reached is the position up to which the stream has continued the state.
	reached uint64
}

// replacedBy reports whether a segment has replaced a part of what was read. Segments of the same
// stream have the same records, and the tail of a backup continues the segment before it.
func (t *tail) replacedBy(s segment) bool {
	return t.in != segmentID{} && s.Segment > t.in.Segment && s.first < t.next && s.stream() != t.in.stream() && !s.isTail()
}

// read feeds the stream. It returns an error if a part of it is missing.
func (h *History) read(t *tail, done func() bool) error {
	return retry(h.dir, func() error {
		err := h.readSegments(t, done)
		if !errors.Is(err, errMoved) {
			return err
		}
		if err := h.findSegments(); err != nil {
			return err
		}
		if slices.ContainsFunc(h.disk.segments, t.replacedBy) {
			return errRewritten
		}
		return errMoved
	})
}

// readSegments is [History.read] for the known segments. It returns errMoved if the backup has
// removed or replaced its tail since they were found.
func (h *History) readSegments(t *tail, done func() bool) error {
	for _, s := range h.disk.segments {
		if s.Segment > t.in.Segment && s.first <= t.next && !s.isTail() {
			t.in, t.at = s.segmentID, place{position: s.first}
		}
		if s.end <= t.next {
			continue
		}
		if done() {
			break
		}
		if s.first > t.next {
			return fmt.Errorf("the records before %s are missing or damaged", numbered(h.dir, segmentPrefix, s.Segment))
		}
		if err := h.readSegment(t, s, done); err != nil {
			return err
		}
		if t.state.Newer() {
			return ErrNewer
		}
	}
	return nil
}

func (h *History) readSegment(t *tail, s segment, done func() bool) error {
	f, err := os.Open(numbered(h.dir, segmentPrefix, s.Segment))
	if s.isTail() && errors.Is(err, fs.ErrNotExist) {
		return errMoved
	}
	if err != nil {
		return err
	}
	defer f.Close()
	from := h.disk.scanner
	from.reset(f)
	if s.isTail() {
		return t.feedTail(s, from, done)
	}
	for t.at.position < s.end && !done() && t.feedBatch(s, from, &t.at) {
	}
	return nil
}

// feedTail feeds the tail of a backup. The file may be another one than at the last call.
func (t *tail) feedTail(s segment, from *scanner, done func() bool) error {
	first := place{position: s.first}
	if !first.holds(from, s.segmentID) {
		return errMoved
	}
	if !t.inTail.holds(from, s.segmentID) {
		t.inTail = first
	}
	for at := t.inTail; at.position < s.end && !done(); {
		this := at
		if !t.feedBatch(s, from, &at) {
			break
		}
		t.inTail = this
	}
	return nil
}

// feedBatch feeds what is new in the batch at a place, and moves behind it. It reports whether
// there was a valid batch.
func (t *tail) feedBatch(s segment, from *scanner, at *place) bool {
	first := at.position
	batch := at.next(from, s.segmentID)
	if batch == nil {
		return false
	}
	if end := min(at.position, s.end); end > t.next {
		t.feed(batch[headerSize:][t.next-first : end-first])
	}
	if !t.detached {
		t.reached = t.next
	}
	return true
}

// holds reports whether a segment has a valid batch at the place.
func (p *place) holds(from *scanner, id segmentID) bool {
	at := *p
	return at.next(from, id) != nil
}
