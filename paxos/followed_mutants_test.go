//go:build mutants

package paxos

import (
	"testing"

	"github.com/anodekv/anode/internal/testutil/mutant"
)

func TestMutantOfFollowed(t *testing.T) {
	mutant.Catch(t, "minority-vouches", "a unit test of paxos", followedByAMinority)
}
