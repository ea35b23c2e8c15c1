package backup

import (
	"errors"
	"fmt"
	"io/fs"
	"math"
	"slices"

	"github.com/anodekv/anode/internal/txn/slots"
	"github.com/anodekv/anode/paxos/wire"
	"github.com/anodekv/anode/shard/journal"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/topology"
	"github.com/anodekv/anode/txn/twopc/participant"
)

// headBytes is more than the head of a checkpoint usually has, and maxHead more than it can have.
const headBytes, maxHead = 1 << 16, 1 << 24

// replica is the backup of one journal.
type replica struct {
	*journal.History
	index
	dir, node string // its directory, and that of its node
	founding  topology.Map
	starts    []start // in the order of time
	// first is the time of the first entry, if the log is there from its beginning.
	first txn.Timestamp
	// end is the time up to which the journal is known to contain everything.
	end txn.Timestamp
	// wall is the time of day of the last entry. Times after undated are times of day.
	wall, undated txn.Timestamp
	losses        losses
	// damaged has the errors of checkpoints.
	damaged []error
	// tail extends the last run, or is nil. unsaved: the index is newer than its file.
	tail    func(done func() bool) (uint64, error)
	unsaved bool
}

// start is where a replay can begin: a checkpoint, or 0 for the beginning of the log.
type start struct {
	checkpoint uint64
	// clock is the first time that can be restored from here. It is 0 for the beginning of a new
	// cluster, because a shard is empty before its first entry.
	clock      txn.Timestamp
	generation wire.Generation
	// clocks and holding are those of the checkpoint.
	clocks  clocks
	holding holding
}

// refresh finds out which times the journal covers by now. If busy is set, another process is
// about to read what is new, so its index is enough.
func (r *replica) refresh(busy bool) error {
	sizes, err := r.Refresh()
	if err != nil {
		return err
	}
	if err := r.findStarts(sizes); err != nil {
		return err
	}
	valid, grown := r.compare(sizes)
	if grown && (busy || r.tail == nil) {
		stored := readIndex(r.dir)
		ok, more := stored.compare(sizes)
		if ok {
			r.index, r.tail, valid, grown = stored, nil, true, more
		}
		busy = busy && ok // an earlier version writes no index
	}
	if !valid {
		r.index, r.tail = index{}, nil
	}
	if n := len(r.Runs); n > 0 && !slices.ContainsFunc(r.starts, r.last().has) {
		r.tail, grown = nil, true
	}
	r.Runs = slices.DeleteFunc(r.Runs, func(old *run) bool { return !slices.ContainsFunc(r.starts, old.has) })
	if !busy || len(r.Runs) == 0 {
		if err := r.extend(grown); err != nil {
			return err
		}
		r.Sizes = sizes
	}
	last := r.last()
	r.end, r.wall, r.undated = last.End, last.Wall, max(last.Undated, r.starts[len(r.starts)-1].clocks.undated)
	return nil
}

func (r *replica) last() *run { return r.Runs[len(r.Runs)-1] }

// extend continues the last run if the log has grown, and begins one at each start behind a gap.
func (r *replica) extend(grown bool) error {
	if grown && len(r.Runs) > 0 {
		if err := r.readLast(); err != nil {
			return err
		}
	}
	for _, s := range r.starts {
		if len(r.Runs) > 0 && (s.checkpoint < r.last().First || r.last().has(s)) {
			continue
		}
		r.Runs, r.tail = append(r.Runs, &run{First: s.checkpoint, Votes: votes{}}), nil
		if err := r.readLast(); err != nil {
			return err
		}
	}
	return nil
}

// readLast reads the last run to its end.
func (r *replica) readLast() error {
	last, resumed := r.last(), r.tail != nil
	for _, s := range slices.Backward(r.starts) {
		if r.tail == nil && last.has(s) {
			r.tail = r.Tail(s.checkpoint, newRunner(last, &s, r.founding))
		}
	}
	position, err := r.tail(func() bool { return false })
	if _, unread := errors.AsType[*fs.PathError](err); unread || errors.Is(err, journal.ErrNewer) {
		r.index, r.tail = index{}, nil // the file says nothing about a gap
		return err
	}
	if position == 0 && resumed {
		r.tail = nil
		return r.readLast()
	}
	last.Last, last.Damage, r.unsaved = position, "", true
	if err != nil {
		last.Damage = err.Error()
	}
	return nil
}

// findStarts finds the starts that some segments continue. It reads each of them once.
func (r *replica) findStarts(sizes map[uint64]int64) error {
	oldest := uint64(math.MaxUint64)
	for position := range sizes {
		oldest = min(oldest, position)
	}
	known := r.starts
	r.starts, r.damaged = nil, nil
	if oldest > 0 {
		r.first = 0
	}
	for _, n := range append([]uint64{0}, r.Checkpoints...) {
		if n < oldest {
			continue
		}
		if i := slices.IndexFunc(known, func(s start) bool { return s.checkpoint == n }); i >= 0 {
			r.starts = append(r.starts, known[i])
			continue
		}
		switch s, err := r.startAt(n); {
		case errors.Is(err, journal.ErrNewer):
			return err
		case err != nil:
			r.damaged = append(r.damaged, err)
		case s != nil:
			r.starts = append(r.starts, *s)
		}
	}
	if len(r.starts) == 0 {
		return fmt.Errorf("%s has no usable checkpoint yet, and no beginning of the log", r.dir)
	}
	return nil
}

// startAt returns the start at a checkpoint or at 0. It returns nil if no replay can begin there.
func (r *replica) startAt(checkpoint uint64) (*start, error) {
	if checkpoint == 0 {
		var first span
		err := r.Skim(0, &first, func() bool { return first.begin > 0 })
		r.first = first.begin
		if r.first == 0 {
			return nil, err
		}
		s := &start{generation: first.generation, holding: holding{Fact: slots.Fact{Shard: r.Owner.Group}}}
		if s.generation > 0 {
			s.clock = r.first
		}
		return s, nil
	}
	head, err := headOf(r.History, r.founding, checkpoint)
	if err != nil {
		return nil, err
	}
	s := &start{checkpoint, head.Clock(), head.Op().Generation(), clocks{head.Clock(), head.Shift(), head.Undated()}, holdingOf(r.Owner.Group, head)}
	if usable, err := r.addLosses(s, head.Endings()); !usable {
		return nil, err
	}
	return s, nil
}

// headOf returns the beginning of the state in a checkpoint.
func headOf(h *journal.History, founding topology.Map, checkpoint uint64) (*participant.Staging, error) {
	for size := headBytes; ; size *= 4 {
		b := make([]byte, size)
		n, err := h.Peek(checkpoint, b)
		if err != nil {
			return nil, err
		}
		state := participant.New(participant.Config{Group: h.Owner.Group, Map: founding}).Stage()
		err = state.Add(b[:n])
		switch {
		case state.Level() > participant.NewestLevel:
			return nil, journal.ErrNewer
		case state.Level() > 0:
			return state, nil
		case err != nil || n < size || size >= maxHead:
			return nil, fmt.Errorf("checkpoint %016x of shard %d is damaged: %w",
				checkpoint, h.Owner.Group, errors.Join(err, participant.ErrSnapshot))
		}
	}
}
