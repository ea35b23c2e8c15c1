//go:build mutants

package multipaxos_test

import (
	"fmt"
	"testing"

	"github.com/anodekv/anode/internal/mutant"
)

func TestMutants(t *testing.T) {
	mutant.Catch(t, "early-in-upgrade", "a group with an older member", func() string {
		if n := earlyInUpgrade(t); n > 0 {
			return fmt.Sprintf("%d early answers", n)
		}
		return ""
	})
	mutant.Catch(t, "ended-is-logged", "a follower that is behind", func() string {
		if n := logsForwarded(t); n > 0 {
			return fmt.Sprintf("%d entries", n)
		}
		return ""
	})
	mutant.Catch(t, "room-beyond-limit", "a snapshot that never arrives", func() string { return wrongLogRoom(t) })
	mutant.Catch(t, "cells-believed", "proposals of the offload", func() string { return recordsFalse(t) })
}
