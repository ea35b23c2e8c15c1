//go:build mutants

package coordinator

import (
	"testing"

	"github.com/anodekv/anode/internal/testutil/mutant"
)

func TestAsideMutants(t *testing.T) {
	for _, name := range []string{"missing-shard-stops-client", "mark-passes-at-silent-shard", "unfinished-commit-forgotten", "mark-forgets-commits"} {
		mutant.Catch(t, name, "outages of txn/coordinator", func() string { return playBoth(t, playOutages) })
	}
	for name, play := range outageStories {
		mutant.Catch(t, name, "outages of txn/coordinator", func() string { return playBoth(t, play) })
	}
}
