//go:build mutants

package health

import (
	"testing"

	"github.com/anodekv/anode/internal/testutil/mutant"
)

func TestMutantsOfStalls(t *testing.T) {
	mutant.Catch(t, "stuck-switch-silent", "waits without end", silentChange)
	mutant.Catch(t, "unsaved-learner-silent", "waits without end", silentChange)
	mutant.Catch(t, "passing-for-ever", "waits without end", func() string { return wrongStall() })
	mutant.Catch(t, "repetition-is-progress", "waits without end", func() string { return wrongStall() })
	mutant.Catch(t, "unsaved-is-progress", "waits without end", func() string { return wrongStall() })
}
