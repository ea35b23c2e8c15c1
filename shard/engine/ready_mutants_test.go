//go:build mutants

package engine_test

import (
	"testing"

	"github.com/anodekv/anode/internal/testutil/mutant"
)

func TestMutantsOfReady(t *testing.T) {
	mutant.Catch(t, "replies-ask-for-more", "the calls of a leader", func() string { return wrongCalls(t) })
}

func TestMutantCommandsWaitForAReady(t *testing.T) {
	mutant.Catch(t, "commands-wait-for-a-ready", "the calls of a leader", func() string { return wrongCalls(t) })
}
