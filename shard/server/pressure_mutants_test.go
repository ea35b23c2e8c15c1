//go:build mutants

package server_test

import (
	"testing"
	"time"

	"github.com/anodekv/anode/internal/testutil/mutant"
)

func TestMutantsOfMemory(t *testing.T) {
	mutant.Catch(t, "pressed-checkpoint-rests", "a checkpoint with long rests", func() string { return restsUnderPressure(t, 3*time.Second) })
	mutant.Catch(t, "follower-without-budget", "a checkpoint that hangs", func() string { return keptBySlowCheckpoint(t) })
	mutant.Catch(t, "grant-needs-memory", "a lock at a full shard", func() string { return handoverAtAFullShard(t, time.Second) })
	mutant.Catch(t, "once-without-journal", "the status of a node", func() string { return roomWithoutJournals(t) })
}
