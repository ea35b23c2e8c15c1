package sim

import (
	"cmp"
	"math/rand"

	"github.com/anodekv/anode/internal/wire"
)

// Situations of runs with large values.
const (
	largeValue    = "large value sent"
	largeUpgraded = "newest feature level reached with large values"
)

const (
	// largeRuns is the share of runs with large values, and largeShare the share of such values in
	// them.
	largeRuns  = 0.2
	largeShare = 0.04
	// In all runs, slabShare of the values are just long enough for the slabs of the store.
	slabShare, slabPadding = 0.05, 270
)

// paddings are the lower bounds of the sizes of large values. Near each of them, replicas begin to
// use something else: another hash, overflow records, pooled buffers, or shared entries.
var paddings = []int{1000, 1400, 1400, 4 << 10, 20 << 10}

// drawLarge gives some runs large values. Half of them begin at the oldest feature level,
// and reach the newest one when all replicas have restarted.
func (p *Plan) drawLarge(seed int64) {
	r := rand.New(rand.NewSource(seed ^ 0x6c61726765))
	p.Large = r.Float64() < largeRuns
	p.OlderLevel = p.Large && r.Intn(2) == 0
	if p.Large && p.Keep > 0 {
		// A snapshot with megabytes of old versions is slower than a short log. A replica would
		// never recover under load, and no further fault would be possible.
		p.Garbage = min(p.Garbage, 64<<10)
	}
}

// allowed returns the newest feature level that a replica allows, of those that it knows.
func (p Plan) allowed(known wire.Level) wire.Level {
	return min(known, cmp.Or(p.Settings.Level, known))
}

// padding draws by how many bytes to lengthen a value.
func (s *simulation) padding() int {
	if s.w.chance(slabShare) {
		return slabPadding + s.w.rand.Intn(slabPadding)
	}
	if !s.c.plan.Large || !s.w.chance(largeShare) {
		return 0
	}
	s.c.situations[largeValue]++
	least := paddings[s.w.rand.Intn(len(paddings))]
	return least + s.w.rand.Intn(least)
}

// clone copies a datagram. Large ones get memory that others have freed, as in the transport. So a
// replica that frees a frame too early finds other bytes in it.
func clone(data []byte) []byte { return append(wire.GetBuffer(len(data)), data...) }
