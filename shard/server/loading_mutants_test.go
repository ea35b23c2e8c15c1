//go:build mutants

package server_test

import (
	"testing"
	"time"

	"github.com/anodekv/anode/internal/testutil/mutant"
)

func TestMutantsOfLoads(t *testing.T) {
	for _, name := range []string{"ready-while-loading", "keeper-awaits-load"} {
		mutant.Catch(t, name, "a load that hangs", func() string { return duringALoad(t, time.Second) })
	}
	mutant.Catch(t, "ready-without-replica", "a load that fails", func() string { return afterAFailedLoad(t) })
	mutant.Catch(t, "silence-is-no-copy", "a node that starts", func() string { return copiesDuringAStart(t) })
	for _, name := range []string{"stopped-node-starts", "loading-port-hangs"} {
		mutant.Catch(t, name, "a stop during a load", func() string { return stopDuringALoad(t) })
	}
	mutant.Catch(t, "faults-after-loads", "faults of the last shard", func() string { return faultsOfAStart(t) })
}
