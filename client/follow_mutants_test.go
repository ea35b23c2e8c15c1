//go:build mutants

package client_test

import (
	"testing"
	"time"

	"github.com/anodekv/anode/internal/testutil/mutant"
)

func TestMutantsOfFollowing(t *testing.T) {
	for name, play := range followScenarios {
		mutant.Catch(t, name, "nodes that come and go in client", func() (why string) {
			t.Run(name, func(t *testing.T) { why = play(within(t, 1500*time.Millisecond), t) })
			return why
		})
	}
}
