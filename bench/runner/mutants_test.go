//go:build mutants

package runner

import (
	"testing"

	"github.com/anodekv/anode/internal/testutil/mutant"
)

func TestMutants(t *testing.T) {
	mutant.Catch(t, "failed-kind-passes", "a test of bench/runner", func() string { return misreportedKind(t) })
	mutant.Catch(t, "late-client-does-nothing", "a test of bench/runner", func() string { return runOfNoLength(t) })
	mutant.Catch(t, "late-open-loop-does-nothing", "a test of bench/runner", func() string { return runOfNoLength(t) })
}
