package route

import (
	"github.com/anodekv/anode/internal/rtt"
	"github.com/anodekv/anode/internal/wire"
)

// Shard is what a [Sender] knows about one shard: which replica leads it, and which requests it has
// not answered.
type Shard struct {
	ID       wire.ShardID
	replicas int
	// epoch is that of the known members, and later the highest view of later ones, or 0.
	epoch   wire.Epoch
	later   wire.View
	silence silence
	// onlyLeader means that requests go to leader even if it does not lead.
	onlyLeader bool
	// view is the highest known view, unless its leader has since named an older one. leader is the
	// replica that gets the next request: the leader of that view, or another replica while suspect
	// is set.
	view    wire.View
	leader  wire.ReplicaID
	suspect bool      // the leader of view does not answer
	refuses bool      // the last answer was that a replica does not lead, or not yet
	lost    bool      // the last answer was that the shard has lost its data
	heardAt wire.Time // when leader last sent anything
	// While suspect is set, followers have named the leader from namedSince to namedAt.
	namedSince, namedAt wire.Time
	// stuckSince is when the shard last answered a request, or got one while it had none.
	stuckSince wire.Time
	// servedAt is when the leader last answered a request for the first time. One whose disks hang
	// still refuses requests, and repeats provisional answers.
	servedAt wire.Time
	// denied is the last view whose leader has named an older one, until a request is answered. Up
	// to that view replicas may name each other, so their hints are followed only after a pause.
	denied wire.View
	// detours counts how often the named leader has said that it does not lead, until a request is
	// answered.
	detours int
	// How far the leader has come with its answers.
	reads, commands, watches progress
	streamed                 streamed
	// held is the latency of requests whose answers wait for disks.
	held latency
	// disks is how long requests took that have waited for disks.
	disks rtt.Estimate
	// requests are the unanswered ones. Their order has no meaning, but is the same in each replay.
	requests []*Request
	// proofs are the latest address proofs from the replicas; 0 is none.
	proofs [wire.MaxReplicas]wire.Op
}

// OnlyReplica returns a Shard whose requests all go to one replica, whether it leads or not.
func OnlyReplica(t Target) *Shard {
	return &Shard{ID: t.Shard, replicas: 1, leader: t.Replica, onlyLeader: true}
}

// Lost reports whether the shard has lost its data, as far as is known. Somebody must still be
// asking, because a replica that has the data may come back.
func (g *Shard) Lost() bool { return g.lost && len(g.requests) > 0 }

// Next returns the replica that gets the next request.
func (g *Shard) Next() wire.ReplicaID { return g.leader }

// Stuck returns for how long the shard has had requests and has answered none.
func (g *Shard) Stuck(now wire.Time) wire.Duration {
	if len(g.requests) == 0 {
		return 0
	}
	return now.Sub(g.stuckSince)
}

func (g *Shard) leaderOf(v wire.View) wire.ReplicaID {
	if g.onlyLeader {
		return g.leader
	}
	return wire.ReplicaID(uint64(v) % uint64(g.replicas))
}

// has reports whether requests can go to a replica. One of a later configuration may answer.
func (g *Shard) has(replica wire.ReplicaID) bool { return g.onlyLeader || int(replica) < g.replicas }

// suspects reports whether a replica should lead but does not answer, and others can be asked.
func (g *Shard) suspects(replica wire.ReplicaID) bool {
	return g.suspect && g.replicas > 1 && replica == g.leaderOf(g.view)
}

// tryNext sends further requests to the next replica.
func (g *Shard) tryNext() {
	if !g.onlyLeader {
		g.leader = wire.ReplicaID((int(g.leader) + 1) % g.replicas)
	}
}

// detour turns from a named leader that does not lead to another replica, and each time to a
// different one. Those that are cut off together with it would only name it again.
func (g *Shard) detour() {
	for range 1 + g.detours%max(g.replicas-1, 1) {
		g.tryNext()
	}
	g.detours++
}

// timedOut records that a request was not answered in time. It suspects the replica only if nothing
// at all has arrived from it since the request was sent. Otherwise one lost datagram would send all
// requests elsewhere.
func (g *Shard) timedOut(r *Request) {
	if r.Held && !r.excused {
		r.excused = true
		return
	}
	if r.sentTo == g.leader && g.heardAt <= r.sentAt {
		g.avoid(r.sentTo)
	}
}

// avoid turns away from a replica. Hints that name it are ignored until the view changes.
func (g *Shard) avoid(replica wire.ReplicaID) {
	if replica == g.leaderOf(g.view) {
		if !g.suspect {
			g.namedSince, g.namedAt = 0, 0
		}
		g.suspect = true
	}
	if replica == g.leader {
		g.tryNext()
	}
}

// redirected records that a follower has named the known leader.
func (g *Shard) redirected(now wire.Time) {
	if g.namedAt = now; g.namedSince == 0 {
		g.namedSince = now
	}
}

// complaint returns [Outgoing.View]. A client that hears nobody has no complaint about the leader,
// and neither has one whose request may wait for a lock.
func (g *Shard) complaint() wire.View {
	if g.suspect && g.namedAt.Sub(g.namedSince) > DefaultRetryMax {
		return wire.LeaderSilent
	}
	if g.suspect {
		return wire.LeaderLate
	}
	return 0
}

// doubtful reports whether the known view is no newer than one that its leader has denied.
func (g *Shard) doubtful() bool { return g.denied != 0 && g.view <= g.denied }

// heard records that a replica is alive.
func (g *Shard) heard(now wire.Time, from wire.ReplicaID) {
	if from == g.leader {
		g.heardAt = now
	}
	if g.suspects(from) {
		g.namedSince, g.namedAt = 0, 0
	}
}
