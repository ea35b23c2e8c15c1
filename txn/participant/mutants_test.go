//go:build mutants

package participant

import (
	"fmt"
	"testing"

	"github.com/anodekv/anode/internal/testutil/mutant"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
)

// snapshotMistakes are known bugs of copied states.
var snapshotMistakes = []string{
	"snapshot-not-frozen",
	"snapshot-without-locks",
	"snapshot-without-level",
}

// commandMistakes are known bugs that one command reveals. No correct client sends it.
var commandMistakes = []struct {
	name    string
	noticed func(*testing.T) bool
}{
	{"commit-without-prepare", func(t *testing.T) bool {
		return newOne(t).do(wire.KindCommit, commit(3)).Status != 0
	}},
	{"frozen-believes-commit", func(t *testing.T) bool {
		return frozen(t).status(wire.KindCommit, commit(1)) != txn.StatusYes
	}},
	{"lost-votes-count", func(t *testing.T) bool {
		o := afterPowerCut(t)
		o.do(wire.KindRollback, cutAt(300))
		return o.status(wire.KindCommit, commit(2)) != txn.StatusYes
	}},
	{"rollback-keeps-votes", func(t *testing.T) bool {
		o := afterPowerCut(t)
		o.do(wire.KindRollback, cutAt(300))
		return len(o.Prepared()) != 1
	}},
	{"replaced-leader-says-no", foreseesFromBehind},
	{"prepared-reused-early", preparedChanges},
	{"prepared-in-log", preparedChanges},
	{"sum-not-recorded", repeatedSumDiffers},
	{"operations-below-their-level", evaluatesBelowItsLevel},
	{"merged-no-counts", func(t *testing.T) bool {
		return mergedOnAnOldCopy(t).status(wire.KindResolve, resolve(2)) != txn.StatusLost
	}},
	{"generation-drops-records", func(t *testing.T) bool {
		return continued(t).status(wire.KindSubmit, submit(1, writes("a"))) != txn.StatusCommitted
	}},
}

func TestCommandMutants(t *testing.T) {
	for _, m := range commandMistakes {
		if m.noticed(t) {
			t.Errorf("noticed without the mistake: %s", m.name)
		}
		mutant.Catch(t, m.name, "a scenario of txn/participant", func() string {
			if m.noticed(t) {
				return m.name
			}
			return ""
		})
	}
}

// bankMistakes are known bugs that the bank in package coordinator finds, because its clients
// crash.
var bankMistakes = []string{"mark-forgets-commits", "forget-at-commit", "outcome-unproven", "refusal-not-logged"}

func TestSnapshotMutants(t *testing.T) {
	for _, name := range snapshotMistakes {
		mutant.Catch(t, name, "the snapshots of txn/participant", mutant.Seeds(40, func(seed int64) string {
			return mutant.Complaint(func() { wholeState(complainer{}, seed) })
		}))
	}
}

func TestStrangerMutants(t *testing.T) {
	for _, name := range []string{"commit-answered-by-stranger", "abort-answered-by-stranger"} {
		mutant.Catch(t, name, "the secrets of txn/participant", func() string {
			return mutant.Complaint(func() { strangersAbortAnswersNothing(complainer{}) })
		})
	}
}

// complainer is a failer that panics.
type complainer struct{}

func (complainer) Helper()                           {}
func (complainer) Fatalf(format string, args ...any) { panic(fmt.Sprintf(format, args...)) }
func (complainer) Errorf(format string, args ...any) { panic(fmt.Sprintf(format, args...)) }

func TestMutantsOfHashes(t *testing.T) {
	mutant.Catch(t, "xxh3-below-its-level", "known hashes", func() string { return hashChanged(t) })
	for _, name := range []string{"earlier-hash-unknown", "snapshot-all-xxh3"} {
		mutant.Catch(t, name, "a level that rises among large values", func() string { return raiseAmongLargeValues(t) })
	}
}
