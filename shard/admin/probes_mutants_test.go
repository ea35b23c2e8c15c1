//go:build mutants

package admin

import (
	"testing"

	"github.com/anodekv/anode/internal/testutil/mutant"
)

func TestMutantsOfDisk(t *testing.T) {
	mutant.Catch(t, "probes-share-places", "probes", func() string { return unansweredProbe(t) })
	mutant.Catch(t, "starting-is-ready", "probes", func() string { return unansweredProbe(t) })
}
