package sim

import (
	"math/rand"

	"github.com/anodekv/anode/internal/feature"
	"github.com/anodekv/anode/internal/wire"
)

// Feature levels. Every shard begins with a log below [feature.Oldest], and its first leader raises
// it. Some runs then stay at the level of the last release until all replicas have restarted.

const (
	// lastReleaseRuns is the share of such runs, besides those with large values.
	lastReleaseRuns = 0.15
	lastReleaseRun  = "run that begins at the feature level of the last release"
)

func (p *Plan) drawLastRelease(seed int64) {
	p.OlderLevel = p.OlderLevel || rand.New(rand.NewSource(seed^0x72656c65617365)).Float64() < lastReleaseRuns
}

// firstLevel returns the newest feature level that a replica knows before its first restart.
func (p Plan) firstLevel() wire.Level {
	if p.storedLevel != 0 {
		return p.storedLevel
	}
	if p.OlderLevel {
		return feature.LastRelease
	}
	return feature.Newest
}
