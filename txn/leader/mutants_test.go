//go:build mutants

package leader

import (
	"slices"
	"strings"
	"testing"

	"github.com/anodekv/anode/internal/testutil/mutant"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/leader/times"
	"github.com/anodekv/anode/txn/twopc"
)

// plainMistakes are known bugs that one request reveals. No correct client sends it.
var plainMistakes = []struct {
	name    string
	noticed func(*testing.T) bool
}{
	{"thawed-yes-counts", func(t *testing.T) bool {
		o := newPeer(t)
		o.status(wire.KindPrepare, among(2, writes("k"), 5, 6))
		o.pass(times.DefaultRecoverAfter)
		o.found(5, twopc.InquiryReply{ID: tid(2), Status: txn.StatusLost})
		o.found(6, twopc.InquiryReply{ID: tid(2), Status: txn.StatusYes})
		o.freezes()
		o.found(5, twopc.InquiryReply{ID: tid(2), Status: txn.StatusLost})
		o.found(6, twopc.InquiryReply{ID: tid(2), Status: txn.StatusYes})
		o.flush()
		return o.record(2).Status != txn.StatusYes
	}},
	{"outdated-settle-ends", func(t *testing.T) bool { return afterOutdatedSettle(t) != txn.StatusCommitted }},
	{"one-sheet", func(t *testing.T) bool { return !repliesStay(t) }},
	{"joins-late", joinsLate},
	{"deferred-commit-stays-behind", func(t *testing.T) bool { return !endsDeferral(t, "another command") }},
	{"deferred-commit-is-awaited", func(t *testing.T) bool { return !endsDeferral(t, "a reader waits") }},
	{"deferral-has-no-deadline", func(t *testing.T) bool { return !endsDeferral(t, "the deadline") }},
	{"deferred-commit-unanswered", func(t *testing.T) bool { return !sendsDeferredCommitOn(t) }},
	{"lost-vote-returns", reusesLostVote},
	{"age-by-clock-ahead", func(t *testing.T) bool { return keptWhileAhead(t) != "" }},
	{"wait-unreported", func(t *testing.T) bool { return unreportedWait(t) != "" }},
	{"repeated-vote-later-level", repeatsLaterLevel},
	{"failed-claim-wakes-nobody", waitsForFailedClaim},
	{"delete-is-no-change", func(t *testing.T) bool { return missedChange(t) != "" }},
	{"absent-never-changed", func(t *testing.T) bool { return missedChange(t) != "" }},
	{"early-ignores-tail", func(t *testing.T) bool { return earlyRepliesAreWrong(t) != "" }},
	{"early-despite-refusal", func(t *testing.T) bool { return earlyRepliesAreWrong(t) != "" }},
	{"early-despite-collect", func(t *testing.T) bool { return earlyRepliesAreWrong(t) != "" }},
	{"early-despite-abort", func(t *testing.T) bool { return earlyRepliesAreWrong(t) != "" }},
	{"early-without-sum", func(t *testing.T) bool { return earlyOperations(t) != "" }},
	{"reads-overtake", func(t *testing.T) bool { return readsOvertake(t) != "" }},
	{"displaced-used-again", func(t *testing.T) bool {
		return !collisionStays(t)
	}},
}

func TestPlainMutants(t *testing.T) {
	for _, m := range plainMistakes {
		if m.noticed(t) {
			t.Errorf("noticed without the mistake: %s", m.name)
		}
		mutant.Catch(t, m.name, "a scenario of txn/leader", func() string {
			if m.noticed(t) {
				return m.name
			}
			return ""
		})
	}
}

func TestReservationMutants(t *testing.T) {
	for _, s := range turnScenarios {
		if s.mutant != "" {
			mutant.Catch(t, s.mutant, "a scenario of txn/leader", func() string { return playTurns(t, s.play) })
		}
	}
}

func TestStoryMutants(t *testing.T) {
	for _, s := range slices.Concat(turnStories, readerStories, overloadStories, memoryStories) {
		for name := range strings.FieldsSeq(s.mutants) {
			mutant.Catch(t, name, "a scenario of txn/leader", func() string { return mutant.Complaint(func() { s.play(t) }) })
		}
	}
}

// modelMistakes are known bugs that models in other packages find: the bank in package coordinator
// finds the first one, and the simulator the others.
var modelMistakes = []string{"yes-times-out", "past-ignores-prepared", "scan-ignores-prepared"}

func TestColdMutants(t *testing.T) {
	for _, s := range coldScenarios {
		for _, name := range s.mutants {
			mutant.Catch(t, name, "a scenario of txn/leader", s.play)
		}
	}
}

func TestPowerCutMutants(t *testing.T) {
	for _, name := range []string{"forgotten-commit-aborts", "rolls-back-alone", "prepared-is-lost", "earlier-loss-forgotten"} {
		mutant.Catch(t, name, "power cuts of txn/leader", mutant.Seeds(2000, func(seed int64) string {
			wrong, _ := playPowerCut(seed)
			return wrong
		}))
	}
}

func TestHoldMutants(t *testing.T) {
	for _, s := range holdScenarios {
		mutant.Catch(t, s.mutant, "a scenario of txn/leader", func() string { return s.play(t) })
	}
}
