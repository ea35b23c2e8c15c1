package sim

import (
	"math/rand"

	"github.com/anodekv/anode/internal/feature"
	"github.com/anodekv/anode/internal/wire"
)

// Feature levels. Every shard begins with a log below [feature.Oldest], and its first leader raises
// it. Some runs then stay at that level until all replicas have restarted. They differ from the
// others only while there is a newer level.

const (
	// olderLevelRuns is the share of such runs, besides those with large values.
	olderLevelRuns = 0.15
	olderLevelRun  = "run that begins at the oldest feature level"
)

func (p *Plan) drawOlderLevel(seed int64) {
	p.OlderLevel = p.OlderLevel || rand.New(rand.NewSource(seed^0x72656c65617365)).Float64() < olderLevelRuns
}

// firstLevel returns the newest feature level that a replica knows before its first restart.
func (p Plan) firstLevel() wire.Level {
	if p.storedLevel != 0 {
		return p.storedLevel
	}
	if p.OlderLevel {
		return feature.Oldest
	}
	return feature.Newest
}
