package server

import (
	"fmt"
	"sync/atomic"
	"time"

	"github.com/anodekv/anode/shard/admin"
	"github.com/anodekv/anode/shard/health"
	"github.com/anodekv/anode/shard/replica"
	"github.com/anodekv/anode/txn/topology"
)

// diskTask is how some work with files goes that a node repeats in the background. One goroutine at
// a time does the work, and any may ask about it.
type diskTask struct {
	steppedAt atomic.Pointer[time.Time] // nil between two tries
	err       atomic.Pointer[error]     // of the last try
}

// step notes that a try begins, or makes progress.
func (t *diskTask) step() { t.steppedAt.Store(new(time.Now())) }

// end notes the result of a try.
func (t *diskTask) end(err error) {
	t.err.Store(&err)
	t.steppedAt.Store(nil)
}

// failure returns an error if this try hangs, or the last one has failed.
func (t *diskTask) failure() error {
	if at := t.steppedAt.Load(); at != nil && time.Since(*at) >= health.StallTime {
		return replica.ErrDiskHangs
	}
	if err := t.err.Load(); err != nil {
		return *err
	}
	return nil
}

// taskProblems returns the tasks of the node that fail or hang.
func (r *reporter) taskProblems(metadata *diskTask) (all []admin.Problem) {
	add := func(of *topology.ID, effect string, err error) {
		if err != nil {
			all = append(all, admin.Problem{Cause: admin.CauseDiskRetry, Severity: admin.Warning, Shard: of,
				Text: fmt.Sprintf("%s: %v; the node goes on trying", effect, err), Resolved: "the disk works again"})
		}
	}
	add(nil, "the node cannot write its cluster metadata, and follows no change of addresses or members", metadata.failure())
	if all == nil { // a node has one problem of a cause
		add(nil, "the node cannot read its free room and the age of its backup", r.disk.task.failure())
	}
	for _, s := range r.hosted.all() {
		add(new(s.Shard), "the journal grows", s.checkpointFailure(r.cfg.DataDir))
	}
	return all
}
