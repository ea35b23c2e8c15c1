//go:build mutants

package leader

import (
	"testing"

	"github.com/anodekv/anode/internal/testutil/mutant"
)

func TestScanMutants(t *testing.T) {
	for _, name := range []string{"page-unconfirmed", "page-forgets-floor", "page-skips-tombstones", "page-passes-lock"} {
		mutant.Catch(t, name, "a scenario of txn/leader", func() string { return missedPageChange(t) })
	}
}
