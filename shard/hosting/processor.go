package hosting

import (
	"cmp"
	"slices"
	"sync"

	"github.com/anodekv/anode/paxos/fitness"
)

const (
	// samples is how many measurements of the processor count. A node takes two in a second.
	samples = 3
	// A node is full if it is saturated, or if other processes of its machine do not let it grow by
	// 1/fullDivisor.
	fullDivisor = 9
	// heldBack is the waiting time from which other processes take time that a node needs.
	heldBack fitness.Millicores = 250
	// idleCore is the spare processor time from which a further loop pays.
	idleCore fitness.Millicores = 500
)

// Sample is one measurement of a node's processor time.
type Sample struct {
	fitness.Load
	// Waited is for how long its threads were ready, and did not run.
	Waited fitness.Millicores
}

func isFull(l fitness.Load) bool { return l.Saturated() || l.Spare < l.Used/fullDivisor }

// short reports whether the node needs more processor time. An idle node on a busy machine has no
// spare time either, and needs none.
func (s Sample) short() bool { return s.Saturated() || isFull(s.Load) && s.Waited >= heldBack }

// Processor has the last measurements of a node's processor time. Any goroutine may use it.
type Processor struct {
	mu sync.Mutex
	// recent has the newest first. Those that were not taken yet are zero.
	recent [samples]Sample
}

// Add adds a measurement, and reports whether the node is full, or has lost most of its room. Other
// nodes must learn that at once, or they would give it shards when a load begins on their machine.
func (p *Processor) Add(s Sample) (urgent bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	copy(p.recent[1:], p.recent[:])
	p.recent[0] = s
	return isFull(s.Load) || 2*s.Spare < p.recent[1].Spare
}

// HasIdleCore reports whether a further loop would get processor time.
func (p *Processor) HasIdleCore() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return min(p.recent[0].Spare, p.recent[1].Spare) >= idleCore
}

// load returns the mean of the measurements, or the last one where that is worse. A load that has
// just begun must not look like room.
func (p *Processor) load() fitness.Load {
	p.mu.Lock()
	defer p.mu.Unlock()
	var used, spare fitness.Millicores
	for _, l := range p.recent {
		used, spare = used+l.Used, spare+l.Spare
	}
	last := p.recent[0]
	return fitness.Load{Cores: last.Cores, Used: max(last.Used, used/samples), Spare: min(last.Spare, spare/samples)}
}

// shortage reports whether the node was short of processor time in all measurements, and returns
// the one with the most spare time.
func (p *Processor) shortage() (best fitness.Load, short bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	best = slices.MaxFunc(p.recent[:], func(a, b Sample) int { return cmp.Compare(a.Spare, b.Spare) }).Load
	return best, !slices.ContainsFunc(p.recent[:], func(s Sample) bool { return !s.short() })
}
