package sim

import (
	"math/rand"
	"slices"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/shard/replica"
)

// Faults that only [RunSwarm] injects.
var swarmFaults = []fault{
	{"stall", (*nemesis).stall},
	{"boot clock leap", (*nemesis).leap},
}

// swarmSource seeds the random stream of a swarm.
const swarmSource = 0x5eed5

// RunSwarm runs one seed with a random cluster size and a random subset of the faults. A run with
// few kinds of faults finds bugs that a mixture of all hides, because one fault repairs the effect
// of another.
func RunSwarm(seed int64) (Report, error) { return RunCut(seed, true, Cut{}) }

// drawSizes draws the size of the cluster, the load, the contention, and the delay of user space
// behind the kernel.
func (p *Plan) drawSizes(seed int64) {
	r := rand.New(rand.NewSource(seed ^ 0x73697a65))
	p.Replicas = []int{3, 3, 3, 5, 5, 7}[r.Intn(6)]
	p.Hosts = p.Replicas + []int{0, 0, 1, 3}[r.Intn(4)]
	p.Shards = []int{1, 2, 3, 4, 6}[r.Intn(5)]
	p.Clients = 2 + r.Intn(9)
	p.Registers = []int{2, 8, 32}[r.Intn(3)]
	p.Lists = []int{2, 4, 8}[r.Intn(3)]
	p.Accounts = []int{2, 6, 12}[r.Intn(3)]
	if k := &p.Kernel; k.Offloads != replica.NoOffloads {
		k.Log = []int{4, 32, 1024}[r.Intn(3)]
		k.Lag, k.Rivals = []float64{0, calmLag, 0.9}[r.Intn(3)], []float64{0, calmRivals, 0.5}[r.Intn(3)]
	}
}

// draw chooses the faults of a run.
func (n *nemesis) draw(r *rand.Rand) {
	all := slices.Concat(n.mix, swarmFaults)
	r.Shuffle(len(all), func(i, j int) { all[i], all[j] = all[j], all[i] })
	n.mix = all[:1+r.Intn(len(all))]
	if !n.disturbs() {
		n.mix = append(n.mix, fault{"pause", (*nemesis).pause})
	}
}

// disturbs reports whether the mix has faults other than clock jumps, which alone have no effect.
func (n *nemesis) disturbs() bool {
	return slices.ContainsFunc(n.mix, func(f fault) bool { return f.name != "clock jump" && f.name != "boot clock leap" })
}

// stall pauses a host and cuts it off from the other servers, but not from the clients. When it
// continues, it finds only requests of clients, and no message that shows how long it was paused.
func (n *nemesis) stall() func() {
	h := n.c.anyHost()
	if h.down || h.paused {
		return nil
	}
	h.paused = true
	n.c.net.isolate(map[int]bool{h.id: true}, len(n.c.hosts), true, true)
	return func() {
		n.resume(h)
		n.c.w.after(n.c.w.between(wire.Millisecond, 30*wire.Millisecond), n.c.net.heal)
	}
}

// leap sets a host's boot-time clock forward, as the migration of a virtual machine may do. Only
// leases depend on this clock. They assume a maximum drift between any two clocks, so with leases
// all clocks leap together.
func (n *nemesis) leap() func() {
	if n.c.plan.clocks != wrongClocks {
		return func() {}
	}
	return n.leapBy(n.c.w.between(wire.Millisecond, 2*wire.Second))
}

func (n *nemesis) leapBy(d wire.Duration) func() {
	n.c.expiries.leaps += d
	if n.c.plan.Lease == 0 {
		n.c.anyHost().clock.offset += d
		return func() {}
	}
	for _, h := range n.c.hosts {
		h.clock.offset += d
	}
	return func() {}
}
