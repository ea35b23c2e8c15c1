package backup

import (
	"errors"
	"io/fs"
	"slices"

	"github.com/anodekv/anode/shard/journal"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/topology"
)

// replica is the backup of one journal.
type replica struct {
	*journal.History
	index
	dir, node string // its directory, and that of its node
	bootstrap topology.Map
	starts    []start // in the order of time
	// first is the time of the first entry, if the log is there from its beginning.
	first txn.Timestamp
	// end is the time up to which the journal is known to contain everything.
	end txn.Timestamp
	// wall is the time of day of the last entry. Times after undated are times of day.
	wall, undated txn.Timestamp
	// changed is the clock of the last entry that did more than move the clock, or later.
	changed txn.Timestamp
	losses  losses
	damage
	// tail extends the last run, or is nil. unsaved: the index is newer than its file.
	tail    *runReader
	unsaved bool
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
	hasTail := r.HasTail()
	valid, grown := r.compare(sizes)
	if grown && (busy || r.tail == nil) && !r.ignoresIndex {
		stored := readIndex(r.dir)
		ok, more := stored.compare(sizes)
		if ok {
			r.index, r.tail, valid, grown = stored, nil, true, more
		}
		busy = busy && ok // an earlier version writes no index
	}
	if !valid || !busy && r.outdated() {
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
		r.Sizes, r.EndsWithTail = sizes, hasTail
	}
	for _, s := range r.starts {
		if r.unloadable(s) {
			r.damaged = append(r.damaged, errors.New(r.Unloadable[s.checkpoint]))
		}
	}
	last := r.last()
	r.end, r.wall, r.undated = last.End, last.Wall, max(last.Undated, r.starts[len(r.starts)-1].clocks.undated)
	return nil
}

func (r *replica) last() *run { return r.Runs[len(r.Runs)-1] }

// extend continues the last run if the log has grown, and begins one at each start behind a gap
// or behind a damaged checkpoint.
func (r *replica) extend(grown bool) error {
	if grown && len(r.Runs) > 0 {
		if err := r.readLast(); err != nil {
			return err
		}
	}
	for _, s := range r.starts {
		if len(r.Runs) > 0 && (s.checkpoint <= r.last().First || r.last().has(s) && !r.unusable(r.last())) {
			continue
		}
		r.Runs, r.tail = append(r.Runs, r.newRun(&s)), nil
		if err := r.readLast(); err != nil {
			return err
		}
	}
	return nil
}

// newRun begins a run at a start, also if its checkpoint cannot be loaded.
func (r *replica) newRun(s *start) *run {
	open, err := r.votesAt(s)
	if err != nil {
		r.failedToLoad(s.checkpoint, err)
		return &run{First: s.checkpoint, Votes: votes{}}
	}
	return &run{First: s.checkpoint, Votes: open, Inherited: true}
}

// readLast reads the last run to its end.
func (r *replica) readLast() error {
	last, resumed := r.last(), r.tail != nil
	for _, s := range slices.Backward(r.starts) {
		if r.tail == nil && last.has(s) {
			r.tail = newRunReader(r.History, s.checkpoint, newRunner(last, &s, r.bootstrap))
		}
	}
	position, err := r.tail.Read(func() bool { return false })
	if _, unread := errors.AsType[*fs.PathError](err); unread || errors.Is(err, journal.ErrNewer) {
		r.index, r.tail = index{}, nil // the file says nothing about a gap
		return err
	}
	if position == 0 && resumed {
		r.tail = nil
		return r.readLast()
	}
	last.Last, last.Damage, r.unsaved = position, "", true
	r.changed = r.tail.changed()
	if err != nil {
		last.Damage = err.Error()
	}
	return nil
}

// runReader lets a runner follow a log.
type runReader struct {
	*journal.Skimmer
	runner *runner
}

func newRunReader(h *journal.History, checkpoint uint64, n *runner) *runReader {
	return &runReader{h.NewSkimmer(checkpoint, n), n}
}

// changed returns [span.changed] with the last entries, too. Only later entries show that those are
// chosen, and an idle shard has none.
func (r *runReader) changed() txn.Timestamp {
	s := span{clocks: r.runner.clocks, least: r.runner.least, changed: r.runner.changed}
	for _, body := range r.Unapplied() {
		s.Apply(0, body)
	}
	return s.changed
}
