//go:build mutants

package server_test

import (
	"context"
	"testing"
	"time"

	"github.com/anodekv/anode/internal/testutil/mutant"
)

func TestMutantsOfLogins(t *testing.T) {
	for name, play := range loginScenarios {
		mutant.Catch(t, name, "logins at a node", func() (why string) {
			t.Run(name, func(t *testing.T) { why = play(t, func() context.Context { return within(t, 3*time.Second) }) })
			return why
		})
	}
}
