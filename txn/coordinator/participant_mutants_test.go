//go:build mutants

package coordinator

import (
	"testing"

	"github.com/anodekv/anode/internal/testutil/mutant"
)

// participantMistakes are known bugs of participants and their leaders. The bank finds them,
// because its clients crash.
var participantMistakes = []string{
	"yes-times-out",
	"forget-at-commit",
	"outcome-unproven",
	"refusal-not-logged",
}

// rareSeeds is the number of seeds with which the bank must find one of them. Some bugs appear only
// if a client crashes at one point of a commit.
const rareSeeds = 2000

func TestParticipantMutants(t *testing.T) {
	for _, name := range participantMistakes {
		mutant.Catch(t, name, "the bank of txn/coordinator", mutant.Seeds(rareSeeds, bankNotices))
	}
}
