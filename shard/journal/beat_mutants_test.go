//go:build mutants

package journal

import (
	"testing"

	"github.com/anodekv/anode/internal/testutil/mutant"
)

func TestMutantsOfTheBeat(t *testing.T) {
	mutant.Catch(t, "beat-exceeds-delay", "two journals with one beat", func() string { return beating(t, writeApart) })
	mutant.Catch(t, "beat-adds-writes", "two journals with one beat", func() string { return beating(t, writeAskedAndOnBeat) })
}
