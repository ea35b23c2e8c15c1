//go:build mutants

package server_test

import (
	"testing"

	"github.com/anodekv/anode/internal/testutil/mutant"
)

func TestMutantsOfRequired(t *testing.T) {
	mutant.Catch(t, "plain-state-hash", "a look at the admin port", func() string { return portShowsData(t) })
	mutant.Catch(t, "weaker-node-joins", "a join with encryption: on", func() string { return weakNodeJoins(t) })
}
