package conn

import (
	"github.com/anodekv/anode/internal/rtt"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/paxos/fitness"
	"github.com/anodekv/anode/txn/coordinator/times"
	"github.com/anodekv/anode/txn/topology"
)

// A client times its questions for the metadata, and so knows how far each node is. Its requests
// tell a leader which members are nearer. A leader that is far from its followers transfers
// leadership only to one of those, see package fitness.

// A node is nearer than another if its round trip is shorter by [times.LeastGain], and by the
// other's divided by gainShare.
const gainShare = 4

// distance is the round trip to a node.
type distance struct {
	// askedAt is the time of the first question without an answer, if asked is set.
	askedAt  wire.Time
	asked    bool
	unqueued rtt.Unqueued
	answers  int
}

// least returns the shortest recent round trip. It is 0 before the second answer, because one alone
// may have waited in a queue.
func (d *distance) least() wire.Duration {
	if d.answers < 2 {
		return 0
	}
	return d.unqueued.Time()
}

func (d *distance) ask(now wire.Time) {
	if !d.asked {
		d.asked = true
		d.askedAt = now
	}
}

func (d *distance) answer(now wire.Time) {
	if !d.asked {
		return
	}
	d.asked = false
	d.unqueued.Add(now, max(now.Sub(d.askedAt), 1))
	d.answers++
}

// memberDistances has the distances of the members of one shard, by replica ID.
type memberDistances []*distance

// distances returns those of all shards.
func (all basePorts) distances(t *topology.Topology) []memberDistances {
	shards := make([]memberDistances, len(t.Groups))
	for shard := range shards {
		for _, name := range t.Groups[shard].Members {
			d := new(distance)
			if node, ok := t.Node(name); ok {
				d = &all.find(node.Host, node.Port).distance
			}
			shards[shard] = append(shards[shard], d)
		}
	}
	return shards
}

// nearerThan returns the members that are known to be nearer than one of them.
func (members memberDistances) nearerThan(to wire.ReplicaID) (nearer fitness.Set) {
	trip := members[to].least()
	bound := trip - max(times.LeastGain, trip/gainShare)
	if bound <= 0 {
		return 0
	}
	for r, d := range members {
		if least := d.least(); least != 0 && least < bound {
			nearer |= 1 << r
		}
	}
	return nearer
}
