//go:build mutants

package dump

import (
	"testing"

	"github.com/anodekv/anode/internal/testutil/mutant"
)

func TestMutants(t *testing.T) {
	l := startLostShard(t)
	for name, play := range lostShardScenarios {
		mutant.Catch(t, name, "a restore of one shard", func() string { return play(l) })
	}
}
