//go:build mutants

package paxos

import (
	"testing"

	"github.com/anodekv/anode/internal/testutil/mutant"
)

// The rules of changes of members, and the scenarios that fail without them.
func TestMutantChanges(t *testing.T) {
	for name, scenario := range map[string]string{
		"serves-behind-change":     "change_ends_log",
		"merges-behind-change":     "change_without_merge",
		"change-applied":           "change_ends_log",
		"enters-before-disks":      "change_ends_log",
		"any-disk-enters":          "change_unnamed_disk",
		"unnamed-leads":            "change_unnamed_leader",
		"leaves-early":             "change_leaver_keeps_log",
		"published-alone":          "change_leaver_keeps_log",
		"cold-without-stayers":     "change_cold_start",
		"old-journal-void":         "change_between_records",
		"learner-leaves-at-once":   "change_cancelled",
		"waits-for-a-voucher":      "change_nobody_vouches",
		"beyond-in-first-view":     "change_view_beyond",
		"only-chosen-vouches":      "change_members_vouch",
		"anybody-vouches":          "change_nobody_vouches",
		"no-rescue":                "change_rescue",
		"decides-without-learners": "change_rescue",
	} {
		mutant.Catch(t, name, "paxos/testdata/scenarios/"+scenario, func() string { return scenarioFails(t, scenario) })
	}
	mutant.Catch(t, "cold-with-normal-stayer", "the answers of five replicas", coldStartsWrongly)
	mutant.Catch(t, "damaged-drops-change", "the answers of five replicas", coldStartsWrongly)
	mutant.Catch(t, "notice-by-address", "a notice from a former address", takesNoticeOfAnother)
	mutant.Catch(t, "fetch-by-address", "a request to a former address", answersForAnother)
	mutant.Catch(t, "kept-log-vouches", "the answers of five replicas", bestOfKept)
}
