//go:build mutants

package paxos

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/anodekv/anode/internal/testutil/mutant"
)

// mistakes are known bugs that can be enabled. Each one makes a scenario fail, and most make the
// explorer fail, too. The explorer is not required to find those that only cost time, because it
// repairs all links at the end, nor those that need a rare sequence of events.
var mistakes = []struct {
	name     string
	scenario string
	explorer bool // must find it within explorerSeeds
}{
	{"truncate-first", "second_view_change", true},
	{"ignore-incarnations", "before_the_crash", false},
	{"forget-promise", "promise_first", true},
	{"recover-to-chosen", "recover_to_last", false},
	{"recovering-votes", "recovering_stays_out", true},
	{"recover-from-anyone", "recover_to_last", true},
	{"clear-then-copy", "voter_tail", true},
	{"snapshot-without-tail", "snapshot_and_tail", true},
	{"restore-before-tail", "snapshot_and_tail", true},
	{"snapshot-cuts-suffix", "snapshot_only_extends", false},
	{"snapshot-unfenced", "snapshot_and_fence", true},
	{"snapshot-anew", "snapshot_survives", false},
	{"unpinned", "snapshot_keeps_log", false},
	{"trim-undelivered", "snapshot_only_extends", true},
	{"voter-counts-twice", "counted_once", true},
	{"follower-counts-twice", "counted_once", true},
	{"serve-at-once", "new_leader_waits", true},
	{"old-sign-confirms", "read_index", true},
	{"repeated-after-rest", "idle", false},
	{"sleeps-on", "idle", true},
	{"lease-by-ticks", "lease_pause", true},
	{"drift-ignored", "lease_clocks", true},
	{"lease-from-arrival", "lease", true},
	{"lease-ungranted", "lease_lengths", true},
	{"voter-never-waits", "lease_voter", true},
	{"own-grant-forgotten", "lease_voter", true},
	{"acknowledged-ungranted", "lease_voter", false},
	{"kernel-grant-forgotten", "lease_voter", false},
	{"promise-unsaved", "promise_first", true},
	{"unclaimed", "claim", true},
	{"early-stays", "claim", false},
	{"offload-unheard", "offload_hears", false},
	{"arm-outdated", "fence_and_drain", false},
	{"no-fence", "fence_and_drain", true},
	{"drop-acked-of-old", "fence_and_drain", true},
	{"old-view-counts", "old_view", false},
	{"longest-log-wins", "voter_tail", false},
	{"join-without-log", "late_follower", false},
	{"never-silent", "deaf_leader", false},
	{"proposal-is-no-event", "idle", true},
	{"deaf-disturbs", "deaf_follower", false},
	{"alone-climbs", "deaf_in_change", false},
	{"await-recovering", "recovering_successor_skipped", false},
	{"restart-as-new", "lost_majority", true},
	{"loss-on-demand", "lost_majority", true},
	{"overtaken-tail", "lost_copy_overtaken", false},
	{"empty-copy-is-source", "lost_copy_empty", false},
	{"begins-without-copy", "lost_but_one", true},
	{"wiped-as-new", "wiped_disk", true},
	{"wiped-keeps-incarnation", "wiped_disk", true},
	{"form-in-one-round", "formation_two_rounds", false},
	{"any-disk-will-do", "formation_again", false},
	{"one-nonce-for-all", "formation_stale_answer", false},
	{"copy-anew", "long_copy", false},
}

// explorerSeeds is the number of seeds with which the explorer must find a bug.
const explorerSeeds = 1000

func TestMutants(t *testing.T) {
	for _, m := range mistakes {
		mutant.Catch(t, m.name, "paxos/testdata/scenarios/"+m.scenario, func() string { return scenarioFails(t, m.scenario) })
		if m.explorer {
			mutant.Catch(t, m.name, "the explorer of paxos", mutant.Seeds(explorerSeeds, explorerNotices))
		}
	}
}

// Rules of journals. Only random kills and power losses find the bugs.
func TestMutantJournals(t *testing.T) {
	for _, name := range []string{
		"incomplete-votes", "leader-resumes", "leader-counts-unsynced", "unsynced-claims", "claims-before-entering",
		"vector-forgotten", "replaced-next-incarnation", "saved-copy-dropped", "window-ignored",
	} {
		mutant.Catch(t, name, "the explorer of paxos", mutant.Seeds(3*explorerSeeds, explorerNotices))
	}
}

// earlyMistakes are rules of the fast path, and the scenarios that fail without them.
var earlyMistakes = map[string]string{
	"merge-left-out": "merge", "merge-whatever-is-noted": "merge_quorum", "notes-whatever-comes": "record_and_settle",
	"notes-by-number": "record_and_settle", "notes-end-by-number": "record_and_settle", "notes-after-promise": "record_and_settle",
	"offloaded-unread": "record_and_fence",
}

// rareEarlyMistakes need a rare sequence of events.
var rareEarlyMistakes = []string{"majority-is-enough", "merge-while-serving", "notes-end-with-time", "early-without-log"}

func TestMutantFastDecisions(t *testing.T) {
	mutant.Catch(t, "noted-before-saved", "killed processes in paxos", killedWithProposals)
	mutant.Catch(t, "claim-forgets-proposals", "a claim in paxos", claimWithProposals)
	mutant.Catch(t, "offloaded-by-number", "a copied ID in paxos", copiedID)
	mutant.Catch(t, "saved-by-number", "a copied ID in paxos", copiedID)
	mutant.Catch(t, "early-before-saved", "killed processes in paxos", killedBeforeSync)
	for _, name := range []string{"cold-start-without-merge", "cold-start-merges-all"} {
		mutant.Catch(t, name, "a cold start in paxos", func() string { return startColdWithProposals(false) })
	}
	mutant.Catch(t, "single-copy-merges", "an accepted loss in paxos", func() string { return acceptLossWithProposal(false) })
	mutant.Catch(t, "restarted-copy-merges", "an accepted loss in paxos", func() string { return acceptLossWithProposal(true) })
	mutant.Catch(t, "source-begins-early", "a cold start in paxos", func() string {
		return mutant.Complaint(func() { panic(startColdWithProposals(true)) })
	})
	for name, scenario := range earlyMistakes {
		mutant.Catch(t, name, "paxos/testdata/scenarios/"+scenario, func() string { return scenarioFails(t, scenario) })
	}
	for _, name := range rareEarlyMistakes {
		mutant.Catch(t, name, "the explorer of paxos", mutant.Seeds(explorerSeeds, func(seed int64) string {
			return explorerNotices(3 * seed) // in these runs, clients propose to all replicas
		}))
	}
}

// A disk that has forgotten entries makes the group lose them.
func TestMutantForgotten(t *testing.T) {
	mutant.Catch(t, "forgotten-votes", "an old copy of a disk", func() string { return restoreOldCopy(t) })
	mutant.Catch(t, "ahead-joins", "a replica that returns to a leader with less", func() string { return returnAhead(t) })
}

// What was given up comes back.
func TestMutantAbandonedCounts(t *testing.T) {
	mutant.Catch(t, "abandoned-counts", "journals of a former generation", func() string { return restoreFormerGeneration(t) })
}

// A transfer that completes while the replica leaves the view asks for another fence.
func TestMutantFencedTwice(t *testing.T) {
	mutant.Catch(t, fencedTwice, "the copies of paxos", func() string {
		return mutant.Complaint(func() {
			if wrong := completedWhileLeaving(t); wrong != "" {
				panic(wrong)
			}
		})
	})
}

// One wrong wall clock changes the time in the log.
func TestMutantOneClock(t *testing.T) {
	for _, name := range []string{"delay-is-skew", "serves-unmeasured"} {
		mutant.Catch(t, name, "the clocks of paxos", func() string { return delaysMoveTheClock(t, 3) })
	}
	mutant.Catch(t, "merged-before-call", "the clocks of paxos", mergesTooEarly)
	mutant.Catch(t, oneClock, "the clocks of paxos", func() string { return oneClockIsWrong(t, 3) })
}

const (
	oneClock         = "one-clock"
	fencedTwice      = "fenced-twice"
	overtakenGoesOn  = "overtaken-goes-on"
	pageDroppedEarly = "page-dropped-early"
	pageUsedAtOnce   = "page-used-at-once"
)

// Levels that not all members know are used.
func TestMutantLevels(t *testing.T) {
	for _, name := range []string{"level-of-the-absent", "level-outlives-restart"} {
		mutant.Catch(t, name, "the levels of paxos", func() string { return commonLevelIsWrong(t) })
	}
	mutant.Catch(t, "enters-unknown-level", "the levels of paxos", func() string { return entersUnknownLevel(t) })
}

// The memory of the log is reused too early.
func TestMutantPages(t *testing.T) {
	mutant.Catch(t, pageDroppedEarly, "the explorer of paxos", mutant.Seeds(explorerSeeds, explorerNotices))
	mutant.Catch(t, pageUsedAtOnce, "the pages of paxos", func() string { return toldStays(t) })
}

// The memory of the parts of a snapshot is reused too early.
func TestMutantChunks(t *testing.T) {
	mutant.Catch(t, "chunk-used-at-once", "the copies of paxos", func() string { return stagedStays(t) })
}

// An outdated burst of a snapshot causes another request.
func TestMutantOvertaken(t *testing.T) {
	mutant.Catch(t, overtakenGoesOn, "the copies of paxos", func() string { return overtaken(t) })
}

// Bursts do not grow with the load, or are spent on duplicates.
func TestMutantBursts(t *testing.T) {
	mutant.Catch(t, "bursts-stay-short", "a heavy load in paxos", func() string { return distantFollower(t) })
	for _, name := range []string{"extra-counted-twice", "long-resend-repeated", "long-copy-repeated", "long-part-repeated"} {
		mutant.Catch(t, name, "the sizes of bursts", func() string { return burstSizes(t) })
	}
	mutant.Catch(t, "copy-requested-twice", "bursts that overlap", func() string { return overlappingBursts(t) })
	for _, name := range []string{"late-copy-dropped", "late-part-dropped"} {
		mutant.Catch(t, name, "a late burst", func() string { return lateLongBurst(t) })
	}
}

// Under a heavy load, a follower that has missed entries never catches up.
func TestMutantThrottle(t *testing.T) {
	mutant.Catch(t, "lag-unpinned", "a heavy load in paxos", func() string { return catchUp(t) })
	for _, name := range []string{"unthrottled", "throttle-ends-early"} {
		mutant.Catch(t, name, "a heavy load in paxos", func() string { return distantFollower(t) })
	}
	mutant.Catch(t, "throttled-by-latency", "a heavy load in paxos", func() string { return lateFollower(t) })
	mutant.Catch(t, "small-entries-kept", "a heavy load in paxos", func() string { return smallEntries(t) })
}

func explorerNotices(seed int64) string {
	if err := newExplorer(seed).run(); err != nil {
		return err.Error()
	}
	return ""
}

// scenarioFails runs a scenario and returns its failure, or nothing.
func scenarioFails(t *testing.T, name string) string {
	path := filepath.Join("testdata", "scenarios", name+".txt")
	if _, err := os.Stat(path); err != nil {
		t.Fatal(err)
	}
	return mutant.Complaint(func() { runScenario(witness{t}, path) })
}

// witness is a test that may fail: a failure ends the scenario, not the test.
type witness struct{ testing.TB }

func (w witness) Fatalf(format string, args ...any) { panic(fmt.Sprintf(format, args...)) }
func (w witness) Fatal(args ...any)                 { panic(fmt.Sprint(args...)) }
func (w witness) Logf(string, ...any)               {}
func (w witness) Failed() bool                      { return false }

func TestMutantSnapshotsMixed(t *testing.T) {
	mutant.Catch(t, "snapshots-mixed", "a source that restarts", func() string { return sourceRestartsInSnapshot(t) })
}

func TestMutantDisks(t *testing.T) {
	for _, s := range diskScenarios {
		for _, name := range s.mutants {
			mutant.Catch(t, name, "a scenario of paxos", s.play)
		}
	}
}
