package leader

import (
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn/leader/times"
)

// deferredCommits are Commits that are admitted and not proposed yet.
//
// If each log entry waits for the disks, an entry for a Commit alone keeps them busy just when the
// client's next transaction arrives. No caller waits for a Commit. So it shares the entry of the
// next command, unless a request begins to wait before that. To the protocol this is a message that
// arrives late: only the time for which keys stay locked is at stake.
type deferredCommits struct {
	l        *Leader
	requests []*request
	until    wire.Time
}

// add takes a new request if it is a Commit that may wait, and reports whether it has.
func (d *deferredCommits) add(r *request) bool {
	if r.kind != wire.KindCommit || !d.l.cfg.DeferCommits || d.l.order.Wanted(r.id()) {
		return false
	}
	if len(d.requests) == 0 {
		d.until = d.l.now.Add(times.MaxCommitDeferral)
	}
	d.requests = append(d.requests, r)
	return true
}

// release proposes the Commits if they can share an entry, if a request waits, or if their time is
// over.
func (d *deferredCommits) release() {
	l := d.l
	if len(d.requests) == 0 || len(l.ready.Propose) == 0 && len(l.order.All()) == 0 && l.now < d.until {
		return
	}
	for _, r := range d.requests {
		l.propose(r)
	}
	clear(d.requests)
	d.requests = d.requests[:0]
}

// deadline returns when release must be called at the latest, and false if there is no need.
func (d *deferredCommits) deadline() (wire.Time, bool) { return d.until, len(d.requests) > 0 }
