//go:build mutants

package engine_test

import (
	"fmt"
	"testing"

	"github.com/anodekv/anode/internal/testutil/mutant"
)

func TestMutants(t *testing.T) {
	mutant.Catch(t, "ended-is-logged", "a follower that is behind", func() string {
		if n := logsForwarded(t); n > 0 {
			return fmt.Sprintf("%d entries", n)
		}
		return ""
	})
	mutant.Catch(t, "room-beyond-limit", "a snapshot that never arrives", func() string { return wrongLogRoom(t) })
	mutant.Catch(t, "cells-believed", "proposals of the offload", func() string { return recordsFalse(t) })
	for _, m := range []struct {
		name  string
		check func(*testing.T) string
	}{
		{"cells-without-key", confirmsGuess}, {"hash-of-all-users", confirmsGuess},
		{"any-cells-recorded", recordsWrongForm}, {"credential-borrowed", recordsWrongForm}, {"record-needs-rights", recordsWrongForm},
		{"stored-undecrypted", takesStoredWrong}, {"forged-stops-replica", takesStoredWrong},
		{"forged-is-incomplete", addsStoredWrong}, {"unreadable-is-complete", addsStoredWrong}, {"stored-needs-own-master", addsStoredWrong},
		{"early-behind-set-user", decidesUserWrong},
	} {
		mutant.Catch(t, m.name, "encrypted proposals in multipaxos", func() (wrong string) {
			if panicked := mutant.Complaint(func() { wrong = m.check(t) }); panicked != "" {
				return panicked
			}
			return wrong
		})
	}
}
