//go:build mutants

package client_test

import (
	"testing"

	"github.com/anodekv/anode/internal/test/mutant"
)

func TestMutantsOfSteps(t *testing.T) {
	mutant.Catch(t, "reader-keeps-reservation", "a scenario of client", func() string { return keepsAReservation(t) })
	for _, name := range []string{"pages-show-any-moment", "keys-show-any-moment", "commit-skips-validation"} {
		mutant.Catch(t, name, "a scenario of client", func() string { return mixesMoments(t) })
	}
}
