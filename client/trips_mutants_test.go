//go:build mutants

package client_test

import (
	"testing"
	"time"

	"github.com/anodekv/anode/internal/testutil/mutant"
)

func TestHandOverMutants(t *testing.T) {
	for name, row := range map[string]int{"own-locks-not-urgent": 2, "hot-keys-forgotten": 3} {
		mutant.Catch(t, name, "the round trips of client", func() string { return handOvers[row].play(t, time.Millisecond) })
	}
	mutant.Catch(t, "trip-never-grows", "the round trips of client", func() string { return putsAfterTheNetworkHasSlowed(t) })
	mutant.Catch(t, "early-time-ignored", "a scenario of client", func() string { return swapsCommits(t) })
	mutant.Catch(t, "votes-left-to-nobody", "a scenario of client", func() string { return leavesLocks(t) })
	mutant.Catch(t, "eager-within-a-transaction", "a scenario of client", func() string { return keepsLocksInPauses(t) })
	for _, name := range []string{"loop-interrupts-caller", "caller-never-eager"} {
		mutant.Catch(t, name, "a scenario of client", func() string { return wakesTheLoop(t) })
	}
	for _, name := range []string{"answers-poll-ready", "turns-poll-timers", "only-call-is-shared"} {
		mutant.Catch(t, name, "a scenario of client", func() string { return pollsTooOften(t) })
	}
	mutant.Catch(t, "turn-ends-before-renewal", "a scenario of client", func() string { return starves(t, 60*time.Millisecond, 1) })
	mutant.Catch(t, "turn-counts-from-grant", "a scenario of client", func() string { return wrongTurnLength(t) })
}
