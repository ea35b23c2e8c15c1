//go:build mutants

package process

import (
	"testing"

	"github.com/anodekv/anode/internal/testutil/mutant"
)

func TestMutants(t *testing.T) {
	mutant.Catch(t, "gaps-count-as-free", "a scenario of process", func() string { return gapsIgnored(t) })
	mutant.Catch(t, "shrinking-unnoticed", "a scenario of process", func() string { return compactionUnnoticed(t) })
	for _, name := range []string{"loads-ignore-limit", "all-loads-give-way"} {
		mutant.Catch(t, name, "loads that do not fit together", func() string { return crowdedLoads(t) })
	}
	mutant.Catch(t, "sole-load-unbounded", "a load that cannot fit", func() string { return oversizedLoad(t) })
	mutant.Catch(t, "accepted-data-refused", "a load beside other memory", func() string { return loadBesideOthers(t) })
}
