package backup

import (
	"errors"
	"time"
)

// A damaged checkpoint is no start if its head cannot be read. Otherwise the log behind it is still
// a run, because the end of a journal decides what may be deleted, and whether a restore would have
// old data. But the times of that run are not offered.

// reloadEvery is how often a process tries a checkpoint again. No event says that a disk works
// again, and an attempt can read gigabytes.
const reloadEvery = 10 * time.Minute

// damage is what a process knows of the damaged checkpoints of a journal.
type damage struct {
	// damaged has their errors.
	damaged []error
	// lastHead is the error of the last one whose head cannot be read, which is at lastHeadAt.
	lastHead   error
	lastHeadAt uint64
	// tried is when the checkpoints in [index.Unloadable] were last read.
	tried time.Time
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
