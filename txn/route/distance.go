package route

import (
	"github.com/anodekv/anode/internal/rtt"
	"github.com/anodekv/anode/internal/wire"
)

// maxGrowth is by how much one late answer can lengthen the wait for the next one.
const maxGrowth = 4

// latency is how long a shard takes to answer one class of requests. A read takes a round trip to
// the leader, and a command another one to the followers.
//
// Only the average counts. Latencies vary because of queues and locks, which [Sender.repeatAt]
// allows for. A margin for that would retransmit lost requests so late that the client's low-water
// mark stands still.
type latency struct {
	estimate  rtt.Estimate
	sampledAt wire.Time
	// suspected is the time that an answer took whose request was retransmitted, if there was no
	// sample meanwhile; else 0. Nobody knows which copy was answered, so it is no sample (Karn's
	// rule). But later requests wait that long, until one of them yields a sample.
	suspected wire.Duration
}

func (r *Request) latency() *latency {
	if r.Held {
		return &r.Shard.held
	}
	return &r.progress.latency
}

// stopwatch says what the answer to a request shows about the latency.
type stopwatch struct {
	// running is cleared by the first answer, and by delays that have another cause than distance.
	running bool
	// overdue is how long the first copy that timed out was given, or 0.
	overdue wire.Duration
	all     *congestion // of the sender
}

// expected returns how much longer than Retry the answer to a request may take.
func (s *Sender) expected(r *Request) wire.Duration {
	usual := s.usual(r.latency())
	if r.Held {
		return max(usual, s.diskTime(r.Shard))
	}
	return usual
}

// usual returns how long the answers of one class take at present.
func (s *Sender) usual(l *latency) wire.Duration {
	return max(min(max(l.estimate.Smoothed(), l.suspected), s.cfg.RetryMax), s.Congestion())
}

// diskTime returns how long a request may take whose answer waits for the disks of a shard. On a
// busy machine that is long, and a copy of each such request would make it busier.
func (s *Sender) diskTime(g *Shard) wire.Duration { return min(2*g.disks.Smoothed(), s.cfg.RetryMax) }

// measureDisks records the time that an answer took which has waited for disks. Copies do not speed
// it up, so it does not matter which one is answered.
func (r *Request) measureDisks(now wire.Time) {
	// A held answer that is fast waits unnoticed.
	if took := now.Sub(r.begun); r.awaitsDisks || r.Held && took < r.Shard.disks.Smoothed() {
		r.awaitsDisks = false
		r.Shard.disks.Add(min(took, DefaultRetryMax))
	}
}

// timeOut records that no answer has come in time.
func (r *Request) timeOut(now wire.Time) {
	if r.stopwatch.overdue == 0 {
		r.stopwatch.overdue = max(1, now.Sub(r.sentAt)-r.Wait)
	}
}

// measure records the time that an answer took. A request that may wait at the leader counts only
// if it has waited to the end.
func (r *Request) measure(now wire.Time) {
	w, l, took := r.stopwatch, r.latency(), now.Sub(r.begun)-r.Wait
	r.stopwatch.running = false
	if w.running && took >= 0 {
		w.all.add(took)
	}
	switch {
	case !w.running || took < 0:
	case w.overdue > 0 && l.sampledAt <= r.begun:
		l.suspected = min(took, maxGrowth*w.overdue)
	case r.sentAt == r.begun && !r.postponed:
		if l.suspected > 0 { // the average may be far off
			l.estimate = rtt.Estimate{}
		}
		l.estimate.Add(took)
		l.sampledAt, l.suspected = now, 0
	}
}
