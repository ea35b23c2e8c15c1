//go:build mutants

package concurrency

import (
	"strings"
	"testing"

	"github.com/cockroachdb/datadriven"

	"github.com/anodekv/anode/internal/testutil/mutant"
)

// The scenarios of package leader and the simulator catch the other mutants.
func TestScenarioMutants(t *testing.T) {
	for scenario, names := range map[string]string{
		"hand-over":            "disks-asked-late turn-waits-for-lock read-ignores-lock read-follows-commit",
		"behind-a-lock":        "moment-behind-lock turn-behind-old-lock",
		"behind-a-commit":      "commands-wait-for-apply locks-starve-reads loser-claims",
		"put-between-turns":    "turns-starve-puts",
		"overtaken":            "readers-starve-writer",
		"next-run":             "vote-ends-next-turn",
		"deadlock":             "deadlock-stays older-turn-fails",
		"reservations":         "reservation-counts-from-grant",
		"reservation-and-turn": "reservation-overtakes-turn reservation-waits-for-turn",
		"expiry-and-turns":     "sweep-takes-no-turn one-sweep-for-each-turn",
		"expiry-and-locks":     "readers-keep-due-key",
	} {
		for name := range strings.FieldsSeq(names) {
			mutant.Catch(t, name, "a scenario of txn/leader/concurrency", func() (wrong string) {
				s := newShard()
				datadriven.RunTest(t, "testdata/scenarios/"+scenario, func(t *testing.T, d *datadriven.TestData) string {
					if wrong == "" && s.step(t, d) != d.Expected {
						wrong = d.Pos
					}
					return d.Expected
				})
				return wrong
			})
		}
	}
}
