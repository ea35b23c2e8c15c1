//go:build mutants

package route

import (
	"testing"

	"github.com/anodekv/anode/internal/testutil/mutant"
)

func TestMutantsOfWatches(t *testing.T) {
	mutant.Catch(t, "overdue-watch-avoids-leader", "a scenario of txn/route", overdueWatch)
}
