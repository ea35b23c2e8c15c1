package route

import (
	"cmp"

	"github.com/anodekv/anode/internal/wire"
)

// A shard stalls when a request has missed its time, or has found no leader that serves. The stall
// ends with the leader's next word about any request of the same class. So a leader that is busy
// does not stall, and neither does one that says why a request waits.

// stall is the state of one class of requests to a shard.
type stall struct {
	// open counts the unanswered requests. Without any, nobody would notice the end of the stall.
	open  int
	lasts bool
	since wire.Time
	// cause is that of the last request that has failed, at failedAt.
	cause    Cause
	failedAt wire.Time
	// waitsSince is when the first open request was sent, or when one last got its first answer.
	waitsSince wire.Time
}

// add counts a new request. A stall goes on through a pause between two requests, so that calls
// with short deadlines notice it, but only for a time.
func (s *stall) add(now wire.Time, pause wire.Duration) {
	if s.lasts && s.open == 0 && now.Sub(s.failedAt) > pause {
		s.lasts = false
	}
	if s.open == 0 {
		s.waitsSince = now
	}
	s.open++
}

// missed records that a request has not reached a leader that serves.
func (r *Request) missed(now wire.Time) {
	s := &r.progress.stall
	if !s.lasts {
		s.lasts, s.since = true, now
	}
	s.cause, s.failedAt = r.Cause, now
	r.missedSince = cmp.Or(r.missedSince, now)
}

// reached records that a leader that serves has said something about a request.
func (r *Request) reached() {
	r.progress.stall.lasts = false
	r.missedSince = 0
}

// Stalls reports whether the shard of a request stalls. It also returns when the answer would have
// come if the shard had served the request at the start of the stall.
func (s *Sender) Stalls(r *Request) (usual wire.Time, stalls bool) {
	stall := &r.progress.stall
	return max(stall.since, r.begun).Add(s.takes(r)), stall.lasts
}

// Unheard is [Sender.Stalls] for one request alone. A leader whose log does not advance says
// nothing about the commands in that log, while it still answers other requests.
func (s *Sender) Unheard(r *Request) (usual wire.Time, unheard bool) {
	return r.missedSince.Add(s.takes(r)), r.missedSince != 0
}

// takes returns the usual time for the answer to a request.
func (s *Sender) takes(r *Request) wire.Duration {
	latency := max(s.expected(r), s.usual(&r.progress.latency)) // a held one may have no sample yet
	return latency + r.Wait + r.carryTime()
}

// StalledCommands reports whether the commands to a shard have stalled for patience and their
// usual latency, and why.
func (s *Sender) StalledCommands(now wire.Time, g *Shard, patience wire.Duration) (Cause, bool) {
	return s.stalled(now, &g.commands, patience)
}

// StalledReads is [Sender.StalledCommands] for reads.
func (s *Sender) StalledReads(now wire.Time, g *Shard, patience wire.Duration) (Cause, bool) {
	return s.stalled(now, &g.reads, patience)
}

func (s *Sender) stalled(now wire.Time, p *progress, patience wire.Duration) (Cause, bool) {
	stall := &p.stall
	return stall.cause, stall.lasts && stall.open > 0 && now.Sub(stall.since) >= patience+s.usual(&p.latency)
}

// JustServed reports whether a shard has served this sender within the time of a retransmission
// and a further margin. Answers to reads do not make up for commands that wait longer.
func (s *Sender) JustServed(now wire.Time, g *Shard, margin wire.Duration) bool {
	stall, within := &g.commands.stall, s.cfg.Retry+2*s.usual(&g.commands.latency)+margin
	if stall.open > 0 && (stall.lasts || now.Sub(stall.waitsSince) > within) {
		return false
	}
	return now.Sub(g.servedAt) <= within
}
