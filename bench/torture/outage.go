package torture

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/anodekv/anode/shard/admin"
	"github.com/anodekv/anode/shard/server"
)

// Outage is a loss of power of some nodes.
type Outage struct {
	// Hasty outages do not wait until the cluster has recovered from the one before.
	Hasty bool `json:"hasty,omitempty"`
	// After is the time before the first cut.
	After time.Duration `json:"after"`
	Cuts  []Cut         `json:"cuts"`
}

// Cut is the time in which a node has no power, from the beginning of its outage.
type Cut struct {
	Node  int           `json:"node"`
	From  time.Duration `json:"from"`
	Until time.Duration `json:"until"`
	// Stall is for how long the disk writes nothing from From on, before the power fails.
	Stall time.Duration `json:"stall,omitempty"`
	// Late says that the shards go on before this node is back.
	Late bool `json:"late,omitempty"`
}

func (c Cut) String() string {
	text := fmt.Sprintf("n%d from %v to %v", c.Node, c.From.Round(time.Millisecond), c.Until.Round(time.Millisecond))
	if c.Stall > 0 {
		text += fmt.Sprintf(" after a stall of %v", c.Stall.Round(time.Millisecond))
	}
	return text
}

// DrawPower draws a plan for power losses: five nodes with five shards and default settings. Each
// node has three replicas, so a cut of two nodes or more takes the majority of some shards, and
// leaves others running.
func DrawPower(seed uint64) Plan {
	p := Plan{Seed: seed, Power: true, Nodes: 5, Replicas: 3, Shards: 5, Way: KernelOn, Durability: server.Sync, Commit: admin.CommitTapir,
		Network: drawNetwork(seed)}
	if rand.New(rand.NewPCG(seed, sourcePlan)).IntN(4) == 0 {
		p.Way = KernelOff
	}
	return p
}

const (
	// lateBy is longer than shards wait for a missing node before they start cold.
	lateBy = 13 * time.Second
	// longOutage is longer than shards remember their commits.
	longOutage = 7 * time.Second
	// recoveryTime is a usual time from the end of an outage until all shards serve.
	recoveryTime = 2 * time.Second
	// powerCrowd is the size of the crowd in each round.
	powerCrowd = 16
	// calmWorkers is the number of workers for the fast path. A busy leader offers it to few.
	calmWorkers = 3
	// calmTime is enough for clients to return to the fast path after a fault.
	calmTime = 8 * time.Second
	// shortestStall and longestStall bound for how long a disk stalls before its power fails.
	shortestStall, longestStall = 100 * time.Millisecond, 600 * time.Millisecond
)

// powerRound draws a round of outages, and sometimes faults of the network beside them. The first
// round has the two most telling outages: of three nodes at once, and of all, seconds apart.
func (p *Plan) powerRound(r *rand.Rand, number int) Round {
	round := Round{Number: number, Workers: 6 + r.IntN(10), Pause: time.Duration(2+r.IntN(8)) * time.Millisecond,
		Crowd: powerCrowd}
	for i := range 2 + r.IntN(2) {
		o := p.drawOutage(r)
		if number == 1 && i < 2 {
			o = Outage{After: o.After}
			for node := range []int{3, p.hosts()}[i] {
				from := time.Duration(node/3) * 3 * time.Second
				o.Cuts = append(o.Cuts, Cut{Node: node, From: from, Until: time.Duration(i)*3*time.Second + 200*time.Millisecond})
			}
		}
		o.Hasty = o.Hasty && i > 0
		if p.Durability == server.Sync && (i == 0 || r.IntN(2) == 0) {
			o.stall(r.Float64())
		}
		round.Outages = append(round.Outages, o)
		end := time.Duration(0)
		for _, c := range o.Cuts {
			end = max(end, c.Until)
		}
		round.Length += o.After + end + recoveryTime
	}
	if number > 1 && r.IntN(2) == 0 {
		round.Kinds = []Kind{CutOff, CutOut, Late, Loss}
		for at := faultInterval; at < round.Length; at += time.Duration(r.ExpFloat64() * float64(2*faultInterval)) {
			round.Faults = append(round.Faults, p.drawFault(r, round.Kinds, at))
		}
	}
	if p.Durability == server.Sync && number%2 == 0 {
		p.aimAtFastPath(r, &round)
	}
	return round
}

// stallTime returns the length of a stall, for a degree from 0 to 1.
func stallTime(degree float64) time.Duration {
	return shortestStall + time.Duration(degree*float64(longestStall-shortestStall))
}

// stall lets each disk stall before its power fails. A disk that works has a write a moment after
// the process, so only a stall shows a node that acknowledges writes too early.
func (o *Outage) stall(degree float64) {
	for i := range o.Cuts {
		c := &o.Cuts[i]
		c.Stall = stallTime(degree)
		c.Until += c.Stall
	}
}

// aimAtFastPath changes a round for a cluster that may lose nothing. Conflicts and crowds keep
// commits from the fast path, so it has few of them. One node also needs a copy.
func (p *Plan) aimAtFastPath(r *rand.Rand, round *Round) {
	round.Workers = 1
	round.Crowd = 0
	round.Calm = calmWorkers
	for i := range round.Outages {
		if o := &round.Outages[i]; !o.Hasty {
			o.After += calmTime
			round.Length += calmTime
		}
	}
	round.Kinds = append(round.Kinds, Wipe)
	round.Faults = slices.Insert(round.Faults, 0, p.drawFault(r, []Kind{Wipe}, faultInterval/2))
}

func (p *Plan) drawOutage(r *rand.Rand) Outage {
	upTo := func(d time.Duration) time.Duration { return time.Duration(r.Int64N(int64(d) + 1)) }
	o := Outage{After: 300*time.Millisecond + upTo(700*time.Millisecond)}
	if r.IntN(3) == 0 {
		o.Hasty, o.After = true, upTo(recoveryTime)
	}
	apart := []time.Duration{0, 0, 20 * time.Millisecond, 300 * time.Millisecond, 3 * time.Second}[r.IntN(5)]
	last := time.Duration(0)
	for i, node := range r.Perm(p.hosts())[:1+(r.IntN(p.hosts())+r.IntN(p.hosts())+1)/2] {
		if i > 0 && r.IntN(3) > 0 {
			last += upTo(apart)
		}
		o.Cuts = append(o.Cuts, Cut{Node: node, From: last})
	}
	together := r.IntN(4) > 0
	if together && r.IntN(10) == 0 {
		last += longOutage
	}
	for i := range o.Cuts {
		c := &o.Cuts[i]
		if c.Until = c.From; together {
			c.Until = last
		}
		c.Until += upTo(500 * time.Millisecond)
	}
	if r.IntN(10) == 0 {
		c := &o.Cuts[r.IntN(len(o.Cuts))]
		c.Until, c.Late = last+lateBy, true
	}
	return o
}
