//go:build mutants

package coordinator

import (
	"fmt"
	"testing"

	"github.com/anodekv/anode/internal/testutil/mutant"
)

// coordinatorMistakes are known bugs of the coordinator. The bank must fail on each.
var coordinatorMistakes = []string{
	"coordinator-counts-twice",
	"silence-is-abort",
	"mark-runs-ahead",
	"ends-in-doubt",
}

// bankSeeds is the number of seeds with which the bank must find a bug.
const bankSeeds = 1500

// countsTwice needs a scenario, because sessions rarely expire in the bank.
const countsTwice = "refusal-counts-twice"

// usedAgain needs a scenario, because the bank sends all copies of a request before they are
// answered.
const usedAgain = "used-again-at-once"

func TestCoordinatorMutants(t *testing.T) {
	mutant.Catch(t, usedAgain, "a scenario of txn/coordinator", func() string {
		return changesHandedOut(single(t, func(*Config) {}))
	})
	mutant.Catch(t, countsTwice, "a scenario of txn/coordinator", func() string {
		return runsTwice(single(t, func(*Config) {}))
	})
	for _, name := range []string{"mark-passes-early", "secret-shown-early"} {
		mutant.Catch(t, name, "an early decision in txn/coordinator", func() string { return commitsOnFastPath(t) })
	}
	mutant.Catch(t, "busy-means-no-effect", "a scenario of txn/coordinator", func() string { return runsAgain(t) })
	for _, name := range coordinatorMistakes {
		mutant.Catch(t, name, "the bank of txn/coordinator", mutant.Seeds(bankSeeds, bankNotices))
	}
}

func TestReadMutants(t *testing.T) {
	for _, name := range []string{"changes-unvalidated", "rollback-unvalidated", "known-too-late", "unconfirmed-is-consistent"} {
		mutant.Catch(t, name, "a scenario of txn/coordinator", func() string { return misjudgedRead(t) })
	}
}

func TestDelayMutants(t *testing.T) {
	for _, name := range []string{"awaited-commit-waits", "read-waits-for-own-commit", "commit-outlives-callers", "mark-passes-delayed"} {
		mutant.Catch(t, name, "a scenario of txn/coordinator", func() (wrong string) {
			if assertion := mutant.Complaint(func() { wrong = wronglyDelayed(t) }); assertion != "" {
				return assertion
			}
			return wrong
		})
	}
}

// bankNotices runs the bank with one seed and returns its failure, or nothing.
func bankNotices(seed int64) string {
	return mutant.Complaint(func() { newBank(auditor{}, uint64(seed), uint64(seed)%20, 3).run() })
}

// auditor is a checker that ends the run at the first failure.
type auditor struct{}

func (auditor) Errorf(format string, args ...any) { panic(fmt.Sprintf(format, args...)) }
func (auditor) Fatalf(format string, args ...any) { panic(fmt.Sprintf(format, args...)) }

func TestProvisionalMutants(t *testing.T) {
	mutant.Catch(t, "provisional-yes-is-final", "a scenario of txn/coordinator", func() string { return commitsProvisionally(t) })
	mutant.Catch(t, "provisional-no-is-final", "a scenario of txn/coordinator", func() string { return abortsProvisionally(t) })
}

func TestCachedReadMutants(t *testing.T) {
	for name, rule := range cachedRules {
		mutant.Catch(t, name, "a scenario of txn/coordinator", func() string { return playCached(rule) })
	}
}
