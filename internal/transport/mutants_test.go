//go:build mutants

package transport

import (
	"testing"

	"github.com/anodekv/anode/internal/testutil/mutant"
)

func TestMutants(t *testing.T) {
	for name, wrong := range encryptionRules {
		mutant.Catch(t, name, "encrypted datagrams", func() string { return wrong(t) })
	}
	mutant.Catch(t, "unread-probe-is-lost", "a starved client", func() string { return unreadAnswerIsLost(t) })
}

func TestMutantsOfSharing(t *testing.T) {
	for name, rule := range sharingRules {
		mutant.Catch(t, name, "a rule of shared datagrams", func() string { return mutant.Complaint(rule) })
	}
}
