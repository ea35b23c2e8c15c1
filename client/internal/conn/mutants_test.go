//go:build mutants

package conn

import (
	"testing"

	"github.com/anodekv/anode/internal/testutil/mutant"
)

func TestWindowMutants(t *testing.T) {
	for name, play := range admissionScenarios {
		mutant.Catch(t, name, "the admission of client", play)
	}
	for name, play := range windowScenarios {
		mutant.Catch(t, name, "the window of client", play)
	}
}

func TestReminderMutants(t *testing.T) {
	for _, name := range []string{"reminders-ignore-load", "snapshot-reminded-late"} {
		mutant.Catch(t, name, "the reminders of client", wrongReminders)
	}
}
