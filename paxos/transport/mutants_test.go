//go:build mutants

package transport

import (
	"testing"

	"github.com/anodekv/anode/internal/mutant"
)

func TestMutantsOfAdoption(t *testing.T) {
	for _, name := range []string{"adopted-frame-freed", "adopted-for-a-part"} {
		mutant.Catch(t, name, "an inbox", adoptFrames)
	}
}
