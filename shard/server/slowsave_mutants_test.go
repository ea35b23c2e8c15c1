//go:build mutants

package server_test

import (
	"testing"

	"github.com/anodekv/anode/internal/testutil/mutant"
)

func TestMutantSlowSave(t *testing.T) {
	mutant.Catch(t, "status-awaits-promise", "a disk that hangs in an election", func() string { return hangInElection(t) })
}
