package hosting

import (
	"sync"

	"github.com/anodekv/anode/paxos/fitness"
)

const (
	// samples is how many measurements of the processor count. A node takes two in a second.
	samples = 4
	// A node is short of processor time if it cannot grow by 1/shortDivisor.
	shortDivisor = 9
	// idleCore is the spare processor time from which a further loop pays.
	idleCore fitness.Millicores = 500
)

// Processor has the last measurements of a node's processor time. Any goroutine may use it.
type Processor struct {
	mu sync.Mutex
	// recent has the newest first. Those that were not taken yet are zero.
	recent [samples]fitness.Load
}

func isShort(l fitness.Load) bool { return l.Spare < l.Used/shortDivisor }

// Add adds a measurement, and reports whether the node was short of processor time in it.
func (p *Processor) Add(l fitness.Load) (short bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	copy(p.recent[1:], p.recent[:])
	p.recent[0] = l
	return isShort(l)
}

// HasIdleCore reports whether a further loop would get processor time.
func (p *Processor) HasIdleCore() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return min(p.recent[0].Spare, p.recent[1].Spare) >= idleCore
}

// bounds returns the most and the least load of the measurements. Each is zero unless there are
// enough: one for the most, and all for the least.
func (p *Processor) bounds() (most, least fitness.Load) {
	p.mu.Lock()
	defer p.mu.Unlock()
	most, least = p.recent[0], p.recent[0]
	for _, l := range p.recent[1:] {
		if l.Cores == 0 {
			return most, fitness.Load{}
		}
		most.Used, most.Spare = max(most.Used, l.Used), min(most.Spare, l.Spare)
		least.Used, least.Spare = min(least.Used, l.Used), max(least.Spare, l.Spare)
	}
	return most, least
}
