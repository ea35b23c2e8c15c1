//go:build mutants

package server_test

import (
	"testing"

	"github.com/anodekv/anode/internal/test/mutant"
)

func TestMutantsOfMemory(t *testing.T) {
	mutant.Catch(t, "follower-without-budget", "a checkpoint that hangs", func() string { return keptBySlowCheckpoint(t) })
	mutant.Catch(t, "once-without-journal", "the status of a node", func() string { return roomWithoutJournals(t) })
}
