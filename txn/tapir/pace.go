package tapir

import (
	"math/bits"

	"github.com/anodekv/anode/paxos/wire"
)

const (
	// shortest is the number of successive commits in a trial, and as many again for each commit
	// under way.
	shortest = 8
	// longest is how many times longer than a trial the faster path is used at most.
	longest = 128
	// With busy commits under way, a trial of early decisions is long and slows all of them down.
	// If it shows no gain at all, the next one comes busyFactor times later than usual.
	busy, busyFactor = 16, 16
	// Commits that take queuedFactor times as long as their way needs mostly wait in queues. Early
	// decisions shorten only the way, and their messages lengthen the queues of all clients. A gain
	// that one client measures then is noise, or is taken from the others.
	queuedFactor = 4
	// A burst is over after calmAfter successive commits with at most one other under way.
	calmAfter = 256
)

// Pace finds out for one client whether commits are faster on the fast path than on the slow path.
// Near hosts, a failed follower, frequent conflicts or a busy machine can make them slower. The
// zero Pace begins with the fast path.
//
// All commits under way share the machines. So a single commit on the other path would not show
// what that path costs, and a trial has many more commits than are under way. The results of the
// last eight trials count, because latencies on a busy machine vary a lot.
//
// Deprecated: the coordinator does not use it.
type Pace struct {
	lost   uint8 // a bit for each of the latest trials: early decisions were slower
	trial  bool  // the slower path is tried
	left   int   // commits until the trial begins or ends
	factor int   // the faster path is used for so many times the length of a trial
	usual  mean  // of the faster path, before the trial
	now    mean  // since the trial began or ended
	burst  burst
}

// burst notices that a client is no longer busy. What it has measured meanwhile would otherwise
// hold for up to some 100,000 commits, for example after a program has loaded its data.
type burst struct {
	left int // calm commits until it is over; 0 if there is none
}

// ends counts a commit, and reports whether a burst is over with it.
func (b *burst) ends(underway int) bool {
	if underway >= busy/2 || underway > 1 && b.left > 0 {
		b.left = calmAfter
	} else if b.left > 0 {
		b.left--
		return b.left == 0
	}
	return false
}

// slower reports whether early decisions have lost half of the trials.
func (p *Pace) slower() bool { return bits.OnesCount8(p.lost) >= 4 }

// Proposes reports whether commits try the fast path now.
func (p *Pace) Proposes() bool { return p.trial == p.slower() }

// Propose reports whether the next commit should try the fast path. underway is the number of
// commits that are not complete.
func (p *Pace) Propose(underway int) bool {
	if p.burst.ends(underway) && p.slower() {
		*p = Pace{}
	}
	if p.left == 0 {
		p.left = shortest * (1 + underway)
		switch {
		case p.now.n == 0: // go on
		case p.trial:
			if gain := p.compare(); !gain && p.slower() && underway >= busy {
				p.left *= min(busyFactor*p.factor, 4*longest)
			} else {
				p.left *= p.factor
			}
			p.trial, p.now = false, mean{}
		default:
			p.trial, p.usual, p.now = true, p.now, mean{}
		}
	}
	p.left--
	return p.Proposes()
}

// compare ends a trial. Early decisions take more messages, so they must save an eighth of the
// time. While trials confirm the choice, they become rarer. compare reports whether early decisions
// have saved any time.
func (p *Pace) compare() (gain bool) {
	early, log := p.usual, p.now
	if p.slower() {
		early, log = log, early
	}
	p.lost <<= 1
	if 8*early.of() > 7*log.of() || early.sum > queuedFactor*early.unqueued {
		p.lost |= 1
	}
	if p.factor == 0 && p.lost == 1 {
		p.lost = 0b1111 // the first trial decides alone
	}
	if p.slower() == (p.lost&1 == 1) {
		p.factor = min(max(1, 4*p.factor), longest)
	} else {
		p.factor = max(1, p.factor/2)
	}
	return early.of() < log.of()
}

// Took records how long a commit took that had tried the fast path, or that had not.
func (p *Pace) Took(proposed bool, d wire.Duration) { p.TookQueued(proposed, d, d) }

// TookQueued is like Took, for a caller that knows how long the commit would take without queues.
func (p *Pace) TookQueued(proposed bool, d, unqueued wire.Duration) {
	if proposed == p.Proposes() {
		p.now.sum += d
		p.now.unqueued += unqueued
		p.now.n++
	}
}

type mean struct {
	sum, unqueued wire.Duration
	n             int
}

func (m mean) of() wire.Duration { return m.sum / wire.Duration(m.n) }
