//go:build mutants

package server

import (
	"testing"

	"github.com/anodekv/anode/internal/testutil/mutant"
)

func TestMutantRefusal(t *testing.T) {
	mutant.Catch(t, "checkpoint-overtakes", "a test of shard/server", checkpointAfterRefusal)
}
