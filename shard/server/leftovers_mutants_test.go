//go:build mutants

package server

import (
	"testing"

	"github.com/anodekv/anode/internal/testutil/mutant"
)

func TestMutantsOfLeftovers(t *testing.T) {
	for _, name := range []string{"shrinking-unsaved", "checkpoint-amid-deletes", "quiet-shard-keeps-journal", "steady-writes-trimmed"} {
		mutant.Catch(t, name, "reviews of a shard", reviewLeftovers)
	}
	mutant.Catch(t, "trim-ignores-backup", "backups of several ages", func() string { return awaitBackups(t) })
}
