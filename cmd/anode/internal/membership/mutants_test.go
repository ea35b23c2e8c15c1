//go:build mutants

package membership

import (
	"testing"

	"github.com/anodekv/anode/internal/testutil/mutant"
)

func TestMutants(t *testing.T) {
	for name, refusal := range map[string]string{
		"dead-member-stays": "a dead member would stay", "memory-unchecked": "no memory",
	} {
		mutant.Catch(t, name, "refusals of plans", func() string { return refusals()[refusal].wrong(true) })
	}
	mutant.Catch(t, "cancel-goes-back", "a cancel after a decided step", cancelled)
	mutant.Catch(t, "done-at-a-majority", "the progress of a drain", watched)
}
