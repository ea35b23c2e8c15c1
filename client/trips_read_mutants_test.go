//go:build mutants

package client_test

import (
	"testing"

	"github.com/anodekv/anode/internal/testutil/mutant"
)

func TestMutantsOfSteps(t *testing.T) {
	mutant.Catch(t, "reader-keeps-reservation", "a scenario of client", func() string { return keepsAReservation(t) })
	for _, name := range []string{"pages-show-any-moment", "keys-show-any-moment", "commit-skips-validation"} {
		mutant.Catch(t, name, "a scenario of client", func() string { return mixesTimestamps(t) })
	}
}

func TestMutantsOfZones(t *testing.T) {
	for _, name := range []string{"doubt-of-keys-dropped", "doubt-of-pages-dropped", "shared-doubt-dropped", "late-is-confirmed", "open-is-confirmed"} {
		mutant.Catch(t, name, "a scenario of client", func() string { return endsUnconfirmed(t) })
	}
	for name, row := range map[string]int{"reads-wait-for-followers": 0, "distance-is-a-queue": 5, "far-proposals-useless": 5} {
		mutant.Catch(t, name, "the round trips of client", func() string { return zonings[row].wrongPath(t, nil) })
	}
}
