package route

import "github.com/anodekv/anode/internal/wire"

// tailProbes is how many of the newest requests are retransmitted when a leader is silent. An
// answer to one of them shows which of the others were lost, as the tail loss probe of TCP does
// (RFC 8985).
const tailProbes = 8

// largeBytes is the size above which a copy of a request costs several times as much as usual. Of
// such requests only the very newest is a tail probe.
const largeBytes = 4 << 10

// progress says how far a leader has come with its answers. It answers reads in about the order in
// which they were sent, and so it does with commands. Reads overtake commands, so each has its own.
type progress struct {
	// sent counts the requests, and answered is the highest rank among those with an answer.
	sent, answered uint64
	answeredAt     wire.Time
	// probeAt is when the next request may be retransmitted that is not one of the newest.
	probeAt wire.Time
	latency latency
	stall   stall
}

// progressOf returns the progress with the requests of a kind.
func (g *Shard) progressOf(kind wire.Kind) *progress {
	switch kind {
	case wire.KindRead, wire.KindValidate, wire.KindScan:
		return &g.reads
	case wire.KindWatch:
		return &g.watches
	default:
		return &g.commands
	}
}

// repeatAt returns now if a request that is due must be retransmitted. If a copy would only add to
// the work of a busy shard, it returns when to look again.
func (s *Sender) repeatAt(now wire.Time, r *Request) wire.Time {
	g, p := r.Shard, r.progress
	silentAt := p.answeredAt.Add(s.cfg.Retry)
	switch {
	case g.lost:
		return now // each caller must learn that
	case g.streamed.holdsBack(now, r):
		return now.Add(s.cfg.Retry)
	case g.suspect, g.refuses: // probes look for the leader
	case r.postponed, r.sentTo != g.leader:
		return now // it is not in the leader's queue
	case p.answered > r.sentAfter:
		return now // a later one has an answer
	case p.answeredAt > r.sentAt && now < silentAt:
		return silentAt // only earlier requests extend this, once each
	}
	tail := tailProbes
	if len(r.Body) > largeBytes {
		tail = 1
	}
	switch { // no leader answers, so only probes are sent
	case len(g.requests) <= tail, p.sent-r.rank < uint64(tail), now.Sub(r.sentAt) >= s.cfg.RetryMax:
		return now
	case now >= p.probeAt: // while new requests come, none is due as long as it is among the newest
		p.probeAt = now.Add(s.cfg.Retry)
		return now
	case g.Stuck(now) >= 2*s.cfg.RetryMax:
		// To look at thousands of requests again and again would take the time of other shards.
		return r.sentAt.Add(s.cfg.RetryMax)
	}
	return now.Add(s.backoff(0))
}
