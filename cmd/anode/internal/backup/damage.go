package backup

import (
	"errors"
	"slices"
	"time"

	"github.com/anodekv/anode/txn"
)

// A damaged checkpoint is no start if its head cannot be read. Otherwise the log behind it is still
// a run, because the end of a journal decides what may be deleted, and whether a restore would have
// old data. But the times of that run are not offered.

// reloadEvery is how often a process tries a checkpoint again. No event says that a disk works
// again, and an attempt can read gigabytes.
const reloadEvery = 10 * time.Minute

// damage is what a process knows of the damage to a journal.
type damage struct {
	// damaged has the errors of its damaged checkpoints.
	damaged []error
	// lastHead is the error of the last one whose head cannot be read, which is at lastHeadAt.
	lastHead   error
	lastHeadAt uint64
	// tried is when the checkpoints in [index.Unloadable] were last read.
	tried time.Time
	// missed means that a replay has not reached a time that the index has. ignoresIndex means that
	// only the log counts, because it was damaged after the file of the index was written.
	missed, ignoresIndex bool
}

// failedAt notes that no replay has restored a time. undecided means that only an outcome was
// missing, which the index rules out only for the times that it offers.
func (r *replica) failedAt(at txn.Timestamp, undecided bool) {
	if len(clip(covered([]*replica{r}, undecided), at, at)) > 0 {
		r.missed = true
	}
}

// dropWrongIndexes lets the next refresh read the logs that lack a time of their indexes, each only
// once. It reports whether there are any.
func dropWrongIndexes(replicas []*replica) (dropped bool) {
	for _, r := range replicas {
		if r.missed && !r.ignoresIndex {
			r.index, r.tail, r.ignoresIndex = index{}, nil, true
			dropped = true
		}
	}
	return dropped
}

func (r *replica) failedToLoad(checkpoint uint64, err error) {
	if r.Unloadable == nil {
		r.Unloadable = map[uint64]string{}
	}
	r.Unloadable[checkpoint] = err.Error()
	r.tried = time.Now()
}

func (r *replica) unloadable(s start) bool { return r.Unloadable[s.checkpoint] != "" }

// unusable reports whether a run has begun with a checkpoint that could not be loaded.
func (r *replica) unusable(part *run) bool { return !part.Inherited && r.Unloadable[part.First] != "" }

// endsUnusable reports whether the longest journal of a shard ends with such a run.
func endsUnusable(replicas []*replica) bool {
	if len(replicas) == 0 {
		return false
	}
	r := longest(replicas)
	return r.unusable(r.last())
}

// outdated reports whether the index lacks votes of a checkpoint that can be read by now.
func (r *replica) outdated() bool {
	for _, part := range r.Runs {
		if !part.Inherited && !r.unusable(part) {
			return true // an earlier version has written it
		}
	}
	if time.Since(r.tried) < reloadEvery {
		return false
	}
	for _, s := range r.starts {
		if !r.unloadable(s) {
			continue
		}
		r.tried = time.Now()
		if _, err := r.votesAt(&s); err == nil {
			return true
		}
	}
	return false
}

// hiddenEnd returns the error of a checkpoint behind which the journal goes on without a run.
func (r *replica) hiddenEnd() error {
	if len(r.Runs) > 0 && r.lastHeadAt < r.last().Last {
		return nil
	}
	return r.lastHead
}

// cutOff returns the error of a checkpoint without which the end of the journal is of no use.
func (r *replica) cutOff() error {
	if len(r.Runs) > 0 && r.unusable(r.last()) {
		return errors.New(r.Unloadable[r.last().First])
	}
	return r.hiddenEnd()
}

// gapAfter returns the errors of the files that some journals lack right after a time.
func gapAfter(replicas []*replica, at txn.Timestamp) (why []error) {
	for _, r := range replicas {
		next := slices.IndexFunc(r.Runs, func(part *run) bool { return part.End > at })
		if next > 0 && r.Runs[next-1].Damage != "" {
			why = append(why, errors.New(r.Runs[next-1].Damage))
		}
	}
	return why
}
