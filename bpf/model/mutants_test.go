//go:build mutants

package model

import (
	"testing"

	"github.com/anodekv/anode/internal/testutil/mutant"
)

// mistakes are the mutants of the model, with the scenario that must notice each.
var mistakes = []struct {
	name     string
	scenario func() error
}{
	{"claim-first", nothingUnstoredIsAcknowledged},
	{"plain-store", aFenceStands},
	{"exactly-f", aJumpCounts},
	{"stale-counts", staleCountsNothing},
	{"unchecked-index", forgedCountsNothing},
	{"unverified", nothingHostileIsTaken},
	{"any-view", nothingHostileIsTaken},
	{"any-incarnation", nothingHostileIsTaken},
	{"any-source", nothingHostileIsTaken},
	{"any-leader", nothingHostileIsTaken},
	{"fragments", nothingHostileIsTaken},
	{"above-last", nothingHostileIsTaken},
	{"absolute-ops", aLaterGenerationHasItsOwnOps},
	{"late-answer", answersAreOfTheirGeneration},
	{"fenced-signs", aFencedReplicaConfirmsNothing},
	{"fenced-confirms", noClientIsAnsweredBehindAFence},
	{"confirmed-behind-fence", noClientIsAnsweredBehindAFence},
	{"global-scratch", answersCarryTheirOwnOp},
	{"conflicts-recorded", whatIsRecordedIsRead},
	{"recorded-behind-fence", whatIsRecordedIsRead},
}

func TestMutants(t *testing.T) {
	for _, m := range mistakes {
		mutant.Catch(t, m.name, "a scenario of bpf/model", func() string {
			if err := m.scenario(); err != nil {
				return err.Error()
			}
			return ""
		})
	}
}
