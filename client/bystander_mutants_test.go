//go:build mutants

package client_test

import (
	"strings"
	"testing"

	"github.com/anodekv/anode/internal/testutil/mutant"
)

func TestBystanderMutants(t *testing.T) {
	for _, b := range bystanders {
		for name := range strings.FieldsSeq(b.mutants) {
			mutant.Catch(t, name, "a scenario of client", func() string { return playService(t, b.play) })
		}
	}
	for _, name := range []string{"cancel-waits-for-loop", "withdrawn-call-is-sent"} {
		mutant.Catch(t, name, "a scenario of client", func() string { return returnsLate(t) })
	}
}
