package sim

import (
	"cmp"
	"math/rand"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/paxos"
	"github.com/anodekv/anode/shard/replica"
)

// How leaders have confirmed that they still lead before a read.
const (
	readByLease = "read by lease"
	readByRound = "read by a round of heartbeats"
)

// maxRate is the maximum error of a host's clock rate, in thousandths.
const maxRate = 20

// maxDriftPPM is by how much two such clocks drift apart.
const maxDriftPPM = (1000+maxRate)*1_000_000/(1000-maxRate) - 1_000_000 + 1

// drawLeases enables leases for every other seed. It uses a random stream of its own, so that it
// does not change the other runs.
func (p *Plan) drawLeases(seed int64) {
	r := rand.New(rand.NewSource(^seed))
	if r.Intn(2) == 0 {
		t := paxos.DefaultTiming()
		p.Lease = 2*t.Heartbeat + wire.Duration(r.Int63n(int64(t.Election-2*t.Heartbeat)))
	}
}

func (p *Plan) timing() paxos.Timing {
	t := paxos.DefaultTiming()
	t.Heartbeat, t.Election = cmp.Or(p.Settings.Heartbeat, t.Heartbeat), cmp.Or(p.Settings.Election, t.Election)
	t.Lease = p.Lease
	t.DriftPPM = cmp.Or(p.Settings.DriftPPM, maxDriftPPM)
	return t
}

// rateSpread returns the width of the range of the clocks' rates. With leases, they drift apart by
// no more than the nodes are told.
func (p *Plan) rateSpread() float64 {
	if drift := float64(p.timing().DriftPPM); p.Lease != 0 && drift < maxDriftPPM {
		return 2 * drift / (2_000_000 + drift)
	}
	return 2 * maxRate / 1000.0
}

// checkReads checks the reads that a replica has confirmed in one iteration. While it reads by a
// lease, no other replica may serve in a later view. It runs after each iteration, even if the disk
// holds up what the replica sends: when the disk has recovered, another replica may serve.
func (c *cluster) checkReads(s *hosted, now *replica.State) {
	if now.Reads == s.seen.Reads {
		return
	}
	byLease := now.Reads.ByLease - s.seen.Reads.ByLease
	c.situations[readByLease] += int(byLease)
	c.situations[readByRound] += int(now.Reads.ByRound - s.seen.Reads.ByRound)
	c.situations[readByClient] += int(now.Reads.ByClient - s.seen.Reads.ByClient)
	if byLease > 0 && c.views[s.shard] > now.LastNormal {
		c.w.fail("%v: reads by its lease in view %d after view %d has served", s, now.LastNormal, c.views[s.shard])
	}
	s.seen.Reads = now.Reads
}
