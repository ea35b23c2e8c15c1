package journal

import (
	"errors"
	"io"
	"slices"
	"sync"
	"time"

	"github.com/anodekv/anode/internal/wait"
	"github.com/anodekv/anode/internal/wire"
)

const (
	// readAhead is how many bytes of entries a reader holds for the next requests.
	readAhead = 4 << 20
	// maxStaged bounds the staged entries, which a reader must hold until their view is entered.
	maxStaged = 64 << 20
	// lateFor is for how long a request for earlier entries is taken for one that was overtaken.
	lateFor = time.Second
)

// request asks for the entries after an op. Those up to upTo are chosen, and the stream has them
// before the position end.
type request struct {
	after, upTo wire.Op
	end         uint64
}

// reader reads entries for one member, in a goroutine that ends when nobody asks any more. It
// replays the stream as a start does, so it delivers only entries that are chosen.
type reader struct {
	journal *Journal
	asked   chan struct{}

	mu      sync.Mutex
	want    request
	askedAt time.Time
	// movedAt is when it last read or held an entry.
	movedAt time.Time
	// bodies are the entries after want.after, up to last.
	bodies [][]byte
	bytes  int
	last   wire.Op
	ended  bool
	// failedAt is 0, or a position before which the stream cannot be used.
	failedAt uint64
}

func startReader(j *Journal, from start, want request) *reader {
	r := &reader{journal: j, asked: make(chan struct{}, 1), want: want, askedAt: time.Now(), movedAt: time.Now(), last: from.op}
	go func() {
		failedAt := r.run(from)
		r.mu.Lock()
		defer r.mu.Unlock()
		r.ended, r.bodies, r.failedAt = true, nil, failedAt
	}()
	return r
}

// take returns what was read for a request. The reader ends if it does not serve the request, or if
// a new one would be nearer, which begins after the op near.
func (r *reader) take(want request, near wire.Op) (bodies [][]byte, failedAt uint64, serves bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	wait.Wake(r.asked)
	if len(r.bodies) > 0 {
		r.movedAt = time.Now()
	} else if !r.ended && time.Since(r.movedAt) > patience { // the disk hangs, and a snapshot needs none
		r.ended, r.failedAt = true, want.end+1
	}
	back := want.after < r.want.after
	if r.ended = r.ended || near > r.last || back && time.Since(r.askedAt) > lateFor; r.ended || back {
		return nil, r.failedAt, !r.ended
	}
	passed := int(min(want.after-r.want.after, wire.Op(len(r.bodies))))
	r.bytes -= totalLen(r.bodies[:passed])
	r.bodies, r.want, r.askedAt = r.bodies[passed:], want, time.Now()
	return slices.Clip(r.bodies[:min(want.upTo-want.after, wire.Op(len(r.bodies)))]), 0, true
}

// state returns the last request, and whether there is nothing to read for it.
func (r *reader) state() (want request, satisfied, ended bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.want, r.ended || r.bytes >= readAhead || r.last >= r.want.upTo, r.ended
}

// run reads whenever there is a request. It returns failedAt.
func (r *reader) run(from start) uint64 {
	j, t := r.journal, &tail{replay: &replay{state: r}}
	t.begin(from.op, from.position)
	files := &History{dir: j.cfg.Dir}
	for {
		want, _, ended := r.state()
		if ended {
			return 0
		}
		before, synced, enough := t.next, j.writer.synced.Load(), false
		done := func() bool { // it stays true, also if the next request arrives meanwhile
			_, satisfied, _ := r.state()
			t.detached = t.detached || t.next-t.whole > maxStaged
			enough = enough || satisfied || t.detached
			return enough
		}
		err := files.readOn(t, j.id.Journal, done)
		if t.next >= want.end && !t.detached {
			_ = t.extend(nil, want.upTo) // no record may say yet that they are chosen
		}
		if !done() && t.next <= before && t.next < synced {
			err = errDamaged
		}
		if err != nil || t.detached {
			return t.next + 1
		}
		if !done() {
			j.writer.ask(want.end)
		}
		select {
		case <-r.asked:
		case <-time.After(patience):
			return 0
		case <-j.writer.ended:
			return 0
		}
	}
}

// readOn is [History.read] for a journal that is being written. It looks for new segments only
// after the known ones.
func (h *History) readOn(t *tail, journal uint64, done func() bool) error {
	if h.disk != nil && h.read(t, done) == nil && done() {
		return nil
	}
	if _, err := h.Refresh(); err != nil {
		return err
	}
	if h.disk.journal != journal {
		return ErrForeign
	}
	return h.read(t, done)
}

// Apply implements [Loader].
func (r *reader) Apply(op wire.Op, body []byte) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.last, r.movedAt = op, time.Now(); op > r.want.after && !r.ended {
		r.bodies, r.bytes = append(r.bodies, body), r.bytes+len(body)
	}
}

// Empty implements [Loader]. What follows belongs to another log.
func (r *reader) Empty(wire.Epoch) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.ended = true
}

// Load implements [Loader].
func (*reader) Load(wire.Op, io.Reader) error { return errors.ErrUnsupported }

// Newer implements [Loader].
func (*reader) Newer() bool { return false }
