package paxos

import "testing"

// An explorer that reaches nothing finds nothing.
func TestSlowChangesReachAllCases(t *testing.T) {
	total := exploreChanges(t, 1000, 90)
	for _, what := range []string{
		"1->3", "3->3", "3->5", "5->3", "5->5", "plans cancelled", "learners deleted", "disks lost", "losses accepted",
		"generations begun with a copy", "ends between promise and enter record", "early decisions", "reads by lease",
	} {
		if total[what] == 0 {
			t.Errorf("no run has reached %q", what)
		}
	}
}
