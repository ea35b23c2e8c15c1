package route

import (
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/coordinator/times"
)

// The members of a shard change, and with them their number and their replica IDs. The sender
// learns that from its owner, and tells the owner when to ask the nodes. Until then requests may go
// to replicas that do not lead, which costs only time.

// AskAfter is how long a shard may leave requests without an answer before the owner should ask
// for the cluster metadata. It should ask again as often, and every RetryMax after some seconds.
const AskAfter wire.Duration = times.AskAfter

// asking says when the owner should ask for the cluster metadata.
type asking struct {
	// planned means that the sender looks for a reason at the time at.
	planned bool
	at      wire.Time
	// notBefore is the earliest time of the next question about a later configuration, and pause is
	// the time between the last two.
	notBefore wire.Time
	pause     wire.Duration
	// later means that a later configuration was seen since the last question.
	later bool
	// due is the next result of [Sender.AskMetadata].
	due bool
}

func (a *asking) plan(at wire.Time) {
	if !a.planned || at < a.at {
		a.planned, a.at = true, at
	}
}

// silence is the time in which a shard answers no request, although one is overdue or refused.
type silence struct {
	lasts bool
	since wire.Time
	askAt wire.Time
}

// AskMetadata reports whether the owner should ask the nodes for the cluster metadata now, and
// forgets it. Call it after [Sender.Tick]. It is always false without [Config.Epoch].
func (s *Sender) AskMetadata() bool {
	due := s.asking.due
	s.asking.due = false
	return due
}

// WantsMetadata is [Sender.AskMetadata], but forgets nothing.
func (s *Sender) WantsMetadata() bool { return s.asking.due }

// Saw takes the view in the header of a frame from a shard.
func (s *Sender) Saw(now wire.Time, id wire.ShardID, v wire.View) {
	if v.Epoch().Configuration() == 0 {
		return
	}
	if g := s.shards[id]; g != nil {
		s.sawLater(now, g, v)
	}
}

// sawLater reports whether a view is of a later configuration than the known members. Then nobody
// can tell which of them leads it.
func (s *Sender) sawLater(now wire.Time, g *Shard, v wire.View) bool {
	if !s.follows(g) || v.Epoch() <= g.epoch || g.numbers(v) {
		return false
	}
	g.later, s.asking.later = max(g.later, v), true
	s.asking.plan(max(now, s.asking.notBefore))
	return true
}

// follows reports whether the sender knows the configuration of a shard, and asks for the next.
func (s *Sender) follows(g *Shard) bool { return s.cfg.Epoch != nil && !g.onlyLeader }

// numbers reports whether the known members have the replica IDs that a view refers to.
func (g *Shard) numbers(v wire.View) bool {
	return v.Epoch().Configuration() == g.epoch.Configuration()
}

// unanswered records that a shard owes an answer since some time.
func (s *Sender) unanswered(g *Shard, since wire.Time) {
	if !s.follows(g) {
		return
	}
	if !g.silence.lasts {
		g.silence = silence{lasts: true, since: since, askAt: since.Add(AskAfter + 2*s.Congestion())}
	}
	s.asking.plan(g.silence.askAt)
}

// tickAsking decides whether to ask for the cluster metadata, and when to decide again.
func (s *Sender) tickAsking(now wire.Time) {
	a := &s.asking
	if !a.planned || now < a.at {
		return
	}
	a.planned = false
	ask := a.later && now >= a.notBefore
	for _, g := range s.shards {
		ask = ask || g.silence.lasts && now >= g.silence.askAt
	}
	if ask && a.later {
		a.pause = min(max(2*a.pause, times.FirstMembersPause), AskAfter)
		a.later, a.notBefore = false, now.Add(a.pause)
	}
	if a.due = a.due || ask; a.later {
		a.plan(a.notBefore)
	}
	for _, g := range s.shards {
		if !g.silence.lasts {
			continue
		}
		if ask { // one question serves all shards
			g.silence.askAt = now.Add(AskAfter + s.Congestion())
			if now.Sub(g.silence.since) > times.LongSilence {
				g.silence.askAt = now.Add(max(AskAfter, s.cfg.RetryMax))
			}
		}
		if len(g.requests) > 0 {
			a.plan(g.silence.askAt)
		}
	}
}

// Relocate must be called when the members of a shard have changed, or the address of one. It calls
// [Config.Replicas] and [Config.Epoch] again, and retransmits the unanswered requests at once.
func (s *Sender) Relocate(now wire.Time, id wire.ShardID) {
	g := s.shards[id]
	if g == nil {
		return
	}
	if !s.reread(g) && g.suspect {
		g.leader, g.suspect = g.leaderOf(g.view), false // it may have been silent because it had moved
	}
	g.heardAt = now
	for _, r := range g.requests {
		r.tries, r.stopwatch.running, r.awaitsDisks = 0, false, false
		s.resend(now, r)
	}
}

// reread takes the present members of a shard from the owner, and reports whether they are others.
func (s *Sender) reread(g *Shard) bool {
	if g.onlyLeader {
		return false
	}
	n, before := max(s.cfg.Replicas(g.ID), 1), g.epoch
	if s.follows(g) {
		g.epoch = s.cfg.Epoch(g.ID)
	}
	if n == g.replicas && g.numbers(before.First()) {
		return false
	}
	g.replicas, g.suspect, g.denied, g.proofs = n, false, 0, [wire.MaxReplicas]wire.Op{}
	s.asking.pause, s.asking.notBefore = 0, 0
	switch {
	case !s.follows(g):
		g.leader = g.leaderOf(g.view)
	case g.later != 0 && g.numbers(g.later):
		g.view = g.later
		g.leader = g.leaderOf(g.view)
	default: // the leader stays in a change, and keeps its replica ID if it can
		g.view = g.epoch.First()
		g.leader %= wire.ReplicaID(n)
	}
	g.later = 0
	return true
}

// refusedLater handles a refusal with a view of a later configuration. The replica ID in it means
// nothing either. A replica that is not ready leads, and any other one may be the leader.
func (s *Sender) refusedLater(now wire.Time, r *Request, why txn.Reason) {
	g := r.Shard
	if r.postponed {
		return // it answers an earlier copy
	}
	if why == txn.ReasonNotReady && r.tries < maxNotReady {
		s.delay(now, r, s.backoff(r.tries)/notReadyDivisor)
		r.tries++
		return
	}
	if r.sentTo == g.leader {
		g.tryNext()
	}
	s.delay(now, r, s.backoff(0))
}
