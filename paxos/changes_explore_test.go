package paxos

import (
	"flag"
	"fmt"
	"runtime"
	"strings"
	"testing"
)

var changeSeeds = flag.Int("change-seeds", 9, "how many seeds TestExploreChanges explores")

// TestExploreChanges changes the members of groups among random faults.
func TestExploreChanges(t *testing.T) { exploreChanges(t, *exploreSeed, *changeSeeds) }

// exploreChanges runs some seeds, and returns how often things have happened. It prints how to
// repeat a failed run.
func exploreChanges(t *testing.T, first int64, seeds int) map[string]int {
	total := map[string]int{}
	for seed := first; seed < first+int64(seeds); seed++ {
		e := newChanger(seed)
		if *exploreTell {
			e.logf = func(format string, args ...any) { fmt.Printf("%d µs: %s\n", e.micros(), fmt.Sprintf(format, args...)) }
			e.logSent = e.logf
		}
		if err := e.run(); err != nil {
			t.Errorf("seed %d (%v): %v\nrepeat it with: go test ./paxos -run 'TestExploreChanges$' -change-seeds 1 -tell -seed %d", seed, e, err, seed)
		}
		for what, n := range e.auditor.changes.counts {
			total[what] += n
		}
		total["generations begun with a copy"] += e.auditor.begun
		total["early decisions"] += e.auditor.early.decided
		total["reads by lease"] += e.auditor.leases.leased
	}
	t.Logf("%d seeds: %v", seeds, total)
	return total
}

// panicPlace returns the calls that have led to the panic that is being recovered.
func panicPlace() string {
	var b strings.Builder
	calls := make([]uintptr, 10)
	for frames, more := runtime.CallersFrames(calls[:runtime.Callers(4, calls)]), true; more; {
		var f runtime.Frame
		f, more = frames.Next()
		fmt.Fprintf(&b, "\n\t%s:%d", f.File, f.Line)
	}
	return b.String()
}
