//go:build mutants

package adminclient

import (
	"testing"

	"github.com/anodekv/anode/internal/testutil/mutant"
)

func TestMutants(t *testing.T) {
	mutant.Catch(t, "command-to-any-socket", "a port that names other paths", func() string { return misdirected(t.Context(), t.TempDir()) })
	for _, name := range []string{"restarted-is-intact", "stranded-is-intact"} {
		mutant.Catch(t, name, "a node with a script", func() string { return lookAtTheLimit(t) })
	}
	for _, name := range []string{"accept-gives-up", "accept-other-loss"} {
		mutant.Catch(t, name, "a node with a script", func() string {
			for _, a := range acceptances {
				if err := a.check(t); err != nil {
					return a.name + ": " + err.Error()
				}
			}
			return ""
		})
	}
}
