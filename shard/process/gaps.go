package process

import (
	"context"
	"runtime"
	"time"

	"github.com/anodekv/anode/internal/wait"
)

const (
	// gapShare is the divisor of the limit for the gaps that are worth a compaction.
	gapShare = 32
	// longestRelief is the longest pause between two attempts to free memory.
	longestRelief = time.Minute
)

// gapMeter finds the gaps in the heap's spans that new objects do not fill. Each collection leaves
// others, which are gone before the next one.
type gapMeter struct {
	cycle uint64
	least [2]int64 // since the last collection, and before it
}

func (g *gapMeter) note(unused int64, cycle uint64) (gaps int64) {
	if cycle != g.cycle {
		g.cycle, g.least = cycle, [2]int64{unused, g.least[0]}
	}
	g.least[0] = min(g.least[0], unused)
	return min(g.least[0], g.least[1])
}

// Compactions counts how often the replicas were asked to compact their stores.
func (m *Memory) Compactions() uint64 { return m.compactions.Load() }

// cramped reports whether the heap is about to stop data for which the plan has room.
func (m *Memory) cramped() bool {
	p := m.Plan()
	return p.Limit > 0 && m.spare.Load() < min(p.Limit/gapShare, p.Data-m.Taken())
}

// relieve frees memory while the heap is cramped, until the context ends. A node that refuses
// writes allocates little, so no collection would show that memory has become free. While that does
// not help, and no data is deleted, the attempts become rarer.
//
// It also collects after the stores have freed much. Until then the node would show too little
// room, and return no memory to the system.
func (m *Memory) relieve(ctx context.Context) {
	var last time.Time
	var pause time.Duration
	var taken int64
	for wait.Sleep(ctx, memoryCheck/2) {
		if m.stores.freedMuch() {
			runtime.GC()
		}
		much := m.Plan().Limit / gapShare
		if !m.cramped() || m.Taken() < taken-much {
			pause = 0
		}
		if !m.cramped() || time.Since(last) < pause {
			continue
		}
		runtime.GC()
		if m.gaps.Load()+m.stores.gaps.Load() > much {
			m.compactions.Add(1)
		}
		last, pause, taken = time.Now(), min(2*pause+memoryCheck/2, longestRelief), m.Taken()
	}
}
