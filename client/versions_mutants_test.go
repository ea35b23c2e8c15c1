//go:build mutants

package client_test

import (
	"testing"

	"github.com/anodekv/anode/internal/testutil/mutant"
)

func TestReminderMutants(t *testing.T) {
	for _, c := range reminderCases {
		mutant.Catch(t, c.mutant, "the reminders of client", func() string { return c.wrong(t) })
	}
}
