package sim

import (
	"github.com/anodekv/anode/internal/wire"
)

// nemesis injects one fault after another, and repairs each after some time.
type nemesis struct {
	c       *cluster
	hosts   int // servers and clients
	count   map[string]int
	over    bool
	mix     []fault // faults of this run
	cut     Cut
	gap     wire.Duration // added to the time between two faults
	deposal *deposal      // in progress, or nil
	// staysShort is the host whose disk stays short of space after the repair, or nil.
	staysShort *host
}

// longestFault is the time after which a fault is repaired at the latest.
const longestFault = 1200 * wire.Millisecond

type fault struct {
	name string
	// inject injects the fault and returns a function that repairs it, or nil if the fault is
	// impossible now.
	inject func(*nemesis) func()
}

var faults = []fault{
	{"crash", (*nemesis).crash},
	{"wipe", (*nemesis).wipe},
	{"pause", (*nemesis).pause},
	{"isolate", func(n *nemesis) func() { return n.partition(true, true) }},
	{"cut incoming", func(n *nemesis) func() { return n.partition(true, false) }},
	{"cut outgoing", func(n *nemesis) func() { return n.partition(false, true) }},
	{"split", (*nemesis).split},
	{"loss burst", (*nemesis).lossBurst},
	{"clock jump", (*nemesis).clockJump},
	{"broken disks", (*nemesis).breakDisks},
	{"depose", (*nemesis).depose},
}

func (n *nemesis) start() {
	n.c.w.after(n.gap+n.c.plan.thinning(n.c.w.now)+n.c.w.between(20*wire.Millisecond, 500*wire.Millisecond), n.inject)
}

func (n *nemesis) inject() {
	if n.over {
		return
	}
	n.injectOne(n.mix)
	n.start()
}

// injectOne draws one of some faults, and reports whether it was possible.
func (n *nemesis) injectOne(mix []fault) bool {
	f := mix[n.c.w.rand.Intn(len(mix))]
	if n.cut.spares(f.name, n.total()) {
		return false
	}
	undo := f.inject(n)
	if undo != nil {
		n.count[f.name]++
		n.c.w.after(n.c.w.between(20*wire.Millisecond, longestFault), undo)
	}
	return undo != nil
}

func (n *nemesis) total() int { return totalOf(n.count) }

func totalOf(faults map[string]int) (sum int) {
	for _, n := range faults {
		sum += n
	}
	return sum
}

// crash kills a host.
func (n *nemesis) crash() func() {
	h := n.c.anyHost()
	if h.down || !n.c.mayKill(h) {
		return nil
	}
	n.c.kill(h)
	return func() { n.c.start(h) }
}

// wipe kills a host and deletes its disks. It counts as crashed until its replicas have recovered.
func (n *nemesis) wipe() func() {
	h := n.c.expendable()
	if h == nil {
		return nil
	}
	n.c.kill(h)
	h.wipe()
	return func() { n.c.start(h) }
}

// pause stops a host as SIGSTOP does: its socket buffers fill up, and then it continues.
func (n *nemesis) pause() func() {
	h := n.c.anyHost()
	if h.down || h.paused {
		return nil
	}
	h.paused = true
	return func() { n.resume(h) }
}

func (n *nemesis) resume(h *host) {
	h.paused = false
	for _, s := range h.hosted {
		if s.replica != nil {
			s.plan(0)
		}
	}
}

func (n *nemesis) partition(in, out bool) func() {
	id := n.c.w.rand.Intn(n.hosts)
	if n.c.target != nil {
		id = n.c.target.id
	}
	n.c.net.isolate(map[int]bool{id: true}, n.hosts, in, out)
	return n.c.net.heal
}

// split divides the hosts into two random partitions.
func (n *nemesis) split() func() {
	inside := map[int]bool{}
	for h := range n.hosts {
		inside[h] = n.c.w.chance(0.5)
	}
	n.c.net.isolate(inside, n.hosts, true, true)
	return n.c.net.heal
}

func (n *nemesis) lossBurst() func() {
	before := n.c.net.loss
	n.c.net.loss = 0.1 + 0.4*n.c.w.rand.Float64()
	return func() { n.c.net.loss = min(before, 0.03) }
}

// clockJump changes a host's wall clock.
func (n *nemesis) clockJump() func() {
	if n.c.plan.clocks != wrongClocks {
		return func() {}
	}
	h := n.c.anyHost()
	by := int64(n.c.w.between(-2*wire.Second, 2*wire.Second))
	h.clock.skew, h.clock.setBack = h.clock.skew+by, max(0, h.clock.setBack-by)
	return func() {}
}

// heal injects no more faults, and repairs all but one short disk, see [simulation.endShortage].
func (n *nemesis) heal() {
	n.over = true
	n.c.net.heal()
	n.c.net.loss, n.c.net.duplicate, n.c.net.late = 0, 0, 0
	n.leaveOneShort()
	for _, h := range n.c.hosts {
		for _, s := range h.hosted {
			s.journal.hangs = false
		}
		n.c.start(h)
		n.resume(h)
	}
}
