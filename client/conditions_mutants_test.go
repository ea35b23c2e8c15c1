//go:build mutants

package client_test

import (
	"testing"

	"github.com/anodekv/anode/internal/testutil/mutant"
)

func TestMutantsOfConditions(t *testing.T) {
	for _, name := range []string{"first-no-is-named", "buffer-order-is-program-order", "bounds-share-a-place"} {
		mutant.Catch(t, name, "a scenario of client", func() string { return firstFailureIsNamed(t) })
	}
	mutant.Catch(t, "early-failure-is-named", "a scenario of client", func() string { return programsRunInOrder(t) })
	mutant.Catch(t, "outdated-no-is-named", "a scenario of client", func() string { return changeAfterTheNo(t) })
}
