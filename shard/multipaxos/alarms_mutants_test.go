//go:build mutants

package multipaxos_test

import (
	"testing"

	"github.com/anodekv/anode/internal/test/mutant"
)

func TestAlarmMutants(t *testing.T) {
	mutant.Catch(t, "alarm-only-counted", "a test of shard/multipaxos", func() string { return applyGarbage(t) })
}
