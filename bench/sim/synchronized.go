package sim

import (
	"math/rand"

	"github.com/anodekv/anode/bench/check"
	"github.com/anodekv/anode/bench/check/programs"
	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/shard/replica"
	"github.com/anodekv/anode/txn/mvcc"
)

// Most runs have clocks that are far apart and jump. Two promises hold only with better ones.

// clockQuality says how well the clocks of a run agree.
type clockQuality int

const (
	wrongClocks clockQuality = iota
	// closeClocks differ by up to 50 ms, and never jump.
	closeClocks
	// equalClocks all show the true time.
	equalClocks
)

// Situations of runs with good clocks.
const (
	livedItsTime  = "time to live compared with the true time"
	watchedInTurn = "order of a client's commits compared after the fast path"
)

// drawClocks gives a sixth of the runs close clocks, and a sixth equal ones.
func (p *Plan) drawClocks(seed int64) {
	if q := clockQuality(rand.New(rand.NewSource(seed ^ 0x636c6f636b)).Intn(6)); q <= equalClocks {
		p.clocks = q
	}
}

// improve corrects a clock as far as the quality demands.
func (q clockQuality) improve(c clock) clock {
	switch q {
	case closeClocks:
		c.skew /= 20
	case equalClocks:
		c.skew, c.rate = 0, 1
	}
	return c
}

// holds reports whether the clocks of a cluster have had at least this quality so far.
func (q clockQuality) holds(c *cluster) bool { return c.plan.clocks >= q && c.expiries.leaps == 0 }

// checkLifetime fails the run if a value has just expired, or was due, before its time to live has
// passed since the call that wrote it. After a loss of data, the time of a commit can be lost, too.
func (s *hosted) checkLifetime(key []byte, v *mvcc.Version) {
	c := s.c
	lost := s.engine.Participant().Generation() > 0 || c.plan.Moves && c.situations[sawLoss] > 0
	until, ok := c.expiries.livesUntil[string(v.Value)]
	if !ok || !equalClocks.holds(c) || lost {
		return
	}
	c.situations[livedItsTime]++
	if end := min(c.w.now, wire.Time(v.Expires-epoch)); end < until {
		c.w.fail("%v: %q ends %d µs before its time to live has passed", s, key, until.Sub(end)/wire.Microsecond)
	}
}

// writer is the attempt that has written a value.
type writer struct {
	*attempt
	// merges is how many proposals new leaders had merged before it was sent.
	merges int
	// dated says that a merge would give it a time during its call.
	dated bool
}

func newWriter(c *cluster, a *attempt) writer {
	return writer{attempt: a, merges: c.situations[earlyMerged], dated: datesProposals(c)}
}

// datesProposals reports whether followers note the true time when they record a proposal. A kernel
// notes none, and with AwaitSync records no proposals.
func datesProposals(c *cluster) bool {
	return equalClocks.holds(c) && (c.plan.AwaitSync || c.plan.Kernel.Offloads&replica.OffloadAck == 0)
}

// checkOrder fails the run if a commit comes after one that its client has begun later. If a new
// leader has merged the proposal of the first one, the order needs equal clocks.
func (w *watcher) checkOrder(commit *client.Commit) {
	c := w.s.c
	for _, change := range commit.Changes {
		x, known := w.writers[programs.ValueOf(change.Value)]
		if !known || x.of.process == nil || !closeClocks.holds(c) || w.s.memory.void {
			continue
		}
		p := x.of.process
		dated := x.dated && equalClocks.holds(c)
		if x.txn.Outcome == check.Committed && (dated || x.merges == c.situations[earlyMerged]) {
			if c.plan.Early {
				c.situations[watchedInTurn]++
			}
			if sealed := w.lastSealed[p]; int64(sealed) > x.txn.End {
				w.s.w.fail("the watch shows a commit of client %d that ended at %d after one that began at %d", x.txn.Client, x.txn.End, sealed)
			}
		}
		w.lastSealed[p] = max(w.lastSealed[p], x.sealedAt)
		return
	}
}
