//go:build mutants

package backup

import (
	"strings"
	"testing"

	"github.com/anodekv/anode/internal/testutil/mutant"
)

func TestMutants(t *testing.T) {
	for _, name := range []string{"clock-before", "prepared-is-aborted", "undecided-is-aborted"} {
		mutant.Catch(t, name, "dumps of many times", func() string {
			for seed := range uint64(20) {
				if why := restoreTimes(t, seed); why != "" {
					return why
				}
			}
			return ""
		})
	}
}

func TestMutantsOfRollbacks(t *testing.T) {
	for name, i := range map[string]int{"rollback-unread": 0, "rolled-back-restored": 1, "end-unseen": 2} {
		mutant.Catch(t, name, "dumps after a power cut", func() string {
			return powerCuts[i].restore(t)
		})
	}
}

func TestMutantsOfWrongClocks(t *testing.T) {
	for _, name := range []string{"end-by-time-of-day", "time-of-day-is-commit-time", "step-is-a-pause"} {
		mutant.Catch(t, name, "dumps across a step", func() string { return acrossAStep(t, false, hour, 0, 1) })
	}
	mutant.Catch(t, "earlier-write-left-out", "dumps across a step", func() string { return outOfOrder(t) })
}

func TestMutantsOfMoves(t *testing.T) {
	for _, name := range []string{"shards-of-the-start", "end-of-a-leaver-lost"} {
		mutant.Catch(t, name, "a backup that follows a move", func() string { return followsAMove(t) })
	}
	mutant.Catch(t, "keep-forgets-moves", "a backup now and then", func() string { return keepsWhatHasMoved(t) })
}

func TestMutantsOfSlots(t *testing.T) {
	for scenario, s := range slotScenarios {
		for name := range strings.FieldsSeq(s.mutants) {
			mutant.Catch(t, name, scenario, func() string { return s.play(t) })
		}
	}
}

func TestMutantsOfTimes(t *testing.T) {
	for scenario, s := range timeScenarios {
		if s.mutant != "" {
			mutant.Catch(t, s.mutant, scenario, func() string { return s.play(t) })
		}
	}
}

func TestMutantsOfEnds(t *testing.T) {
	for scenario, i := range injuries {
		for name := range strings.FieldsSeq(i.mutants) {
			mutant.Catch(t, name, scenario, func() string { return i.besideAnOldCopy(t) })
		}
	}
	mutant.Catch(t, "current-copy-refused", "an empty checkpoint", func() string {
		return injuries["an empty checkpoint"].besideACurrentCopy(t)
	})
}
