//go:build mutants

package paxos

import (
	"testing"

	"github.com/anodekv/anode/internal/testutil/mutant"
)

// A group that has served begins again by itself, or in a generation that it has had.
func TestMutantPast(t *testing.T) {
	for _, name := range []string{"forms-again", "generation-reused", "generations-unskipped"} {
		mutant.Catch(t, name, "new disks in paxos", func() string { return allDisksReplaced(t, 3) })
	}
	mutant.Catch(t, "one-forms-again", "a new disk in paxos", onlyDiskReplaced)
}
