//go:build mutants

package server

import (
	"testing"

	"github.com/anodekv/anode/internal/testutil/mutant"
)

func TestMutantsOfStalls(t *testing.T) {
	mutant.Catch(t, "checkpoint-no-pause", "waits without end", func() string { return hastyCheckpoints(t) })
	mutant.Catch(t, "hanging-task-silent", "waits without end", func() string { return unreportedStall(t) })
	mutant.Catch(t, "new-attempt-is-progress", "waits without end", func() string { return unreportedStall(t) })
}
