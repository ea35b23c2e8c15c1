//go:build mutants

package overview

import (
	"testing"

	"github.com/anodekv/anode/internal/testutil/mutant"
)

func TestClosedMutants(t *testing.T) {
	mutant.Catch(t, "closed-shard-is-ok", "a test of the status", hidesClosedShard)
	mutant.Catch(t, "leaderless-is-reserve", "a test of the status", countsOnLeaderless)
}
