//go:build mutants

package paxos

import (
	"testing"

	"github.com/anodekv/anode/internal/testutil/mutant"
)

func TestMutantsOfDamage(t *testing.T) {
	mutant.Catch(t, "rejection-no-pause", "rejected snapshots", func() string { return afterRejections(t) })
	mutant.Catch(t, "rejection-same-source", "rejected snapshots", func() string { return afterRejections(t) })
}

func TestMutantLostSnapshot(t *testing.T) {
	mutant.Catch(t, "learner-stays-with-follower", "a lost snapshot", func() string { return afterALostSnapshot(t) })
}
