//go:build mutants

package slab

import (
	"testing"

	"github.com/anodekv/anode/internal/testutil/mutant"
)

func TestMutants(t *testing.T) {
	for name, play := range stories {
		mutant.Catch(t, name, "a scenario of slab", func() string { return mutant.Complaint(play) })
	}
}
