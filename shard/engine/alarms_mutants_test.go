//go:build mutants

package engine_test

import (
	"testing"

	"github.com/anodekv/anode/internal/testutil/mutant"
)

func TestAlarmMutants(t *testing.T) {
	mutant.Catch(t, "alarm-only-counted", "a test of shard/engine", func() string { return applyGarbage(t) })
}
