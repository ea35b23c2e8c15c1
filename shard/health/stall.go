package health

import (
	"fmt"
	"sync"
	"time"

	"github.com/anodekv/anode/shard/admin"
	"github.com/anodekv/anode/txn/topology"
)

// StallTime is for how long anything may be tried without progress before that is a problem.
const StallTime = 30 * time.Second

// Progress has the figures of a replica that rise while it comes nearer to taking part.
type Progress [5]uint64

// Progress returns them. saved is how much of a checkpoint the replica has written.
func (s *Replica) Progress(saved uint64) Progress {
	waitsForDisk := s.Presence.Unsaved || s.Presence.Rests || time.Duration(s.Journal.Unsynced) >= unsyncedLimit
	if waitsForDisk && s.Presence.Led && !s.Presence.Copy.Active {
		return Progress{saved} // further entries do not help
	}
	return Progress{saved, uint64(s.Applied), uint64(s.Presence.Copy.Bytes), s.Presence.Copied, s.Snapshots.BytesOut}
}

// Stall finds out that a wait leads nowhere. Only a figure that is higher than before is progress,
// because a loop does the same work again and again. Each may begin anew once, as after a change of
// leader. Any goroutine may use it.
type Stall struct {
	mu    sync.Mutex
	since time.Time // of the last progress; zero without a wait
	best  Progress
	anew  [len(Progress{})]bool
}

// Observe takes the present state, and reports whether the wait has stalled.
func (s *Stall) Observe(now time.Time, waits bool, p Progress) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !waits {
		s.since = time.Time{}
		return false
	}
	if s.since.IsZero() {
		s.since, s.best = now, p
		clear(s.anew[:])
	}
	for i, n := range p {
		if n > s.best[i] {
			s.best[i], s.since = n, now
		} else if n < s.best[i] && !s.anew[i] {
			s.best[i], s.anew[i] = n, true
		}
	}
	return now.Sub(s.since) >= StallTime
}

// Escalate turns the passing problems of a shard into failures if they have stalled. With nil it
// does that for those of the whole node. The worst problems stay first.
func (s *Stall) Escalate(now time.Time, all []admin.Problem, of *topology.ID, progress Progress) {
	var passing []*admin.Problem
	shard := subjectOf(&admin.Problem{Shard: of}).shard
	for i := range all {
		if p := &all[i]; p.Severity == admin.Passing && subjectOf(p).shard == shard {
			passing = append(passing, p)
		}
	}
	if !s.Observe(now, len(passing) > 0, progress) {
		return
	}
	for _, p := range passing {
		p.Severity, p.Resolved = admin.Failure, "the wait without progress has ended"
		p.Text = fmt.Sprintf("no progress for more than %v, so look at the logs and disks of the nodes, and run `anode doctor`: %s", StallTime, p.Text)
	}
	sortProblems(all)
}

// inDoubt returns the problem that transaction recovery gets no answers.
func (s *diagnosis) inDoubt() admin.Problem {
	p := s.problem(admin.CauseInDoubt, admin.Warning, "transactions keep their keys locked, because the votes of %s are not known: "+
		"start their nodes, or look at the network to their leaders", s.Transactions.Unanswered)
	p.Resolved = "no transaction waits for another shard any more"
	return p
}
