package torture

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/anodekv/anode/bench/history"
	"github.com/anodekv/anode/bench/netns"
	"github.com/anodekv/anode/shard/admin"
)

// whole is an summary of two runs between which everything was met.
func whole() *Summary {
	commits := []string{admin.CommitLog, admin.CommitTapir}
	a := &Summary{Version: "anode 1234, go1", Machine: "2 cores", Command: "torture it", Seeds: 2, Began: time.Unix(0, 0)}
	for i := range 2 {
		r := &Report{OK: true, Plan: Plan{Seed: uint64(10 + i), Replicas: 3 + 2*i, Shards: 2, Commit: commits[i], Way: KernelToggled, Lease: time.Duration(i) * 80 * time.Millisecond},
			Limits: "control groups", Seconds: 1800, Rounds: 3, Faults: map[Kind]int{}, Skipped: 1, Packets: Packets{1, 2, 3, 4}, ClientsKilled: 2, LeaderChanges: 5,
			FastShare: 0.5, Early: 40, Checked: 100, Operations: 300, Settled: 7, Withdrawn: 4}
		for _, k := range Kinds() {
			r.Faults[k] = 2
		}
		r.Tally = history.Tally{Committed: 90, Aborted: 8, Unknown: 2, Merged: 30, Crashed: map[string]int{}, Done: map[string]int64{}}
		for _, s := range history.CrashPoints() {
			r.Crashed[s.Name] = 1
		}
		for _, w := range history.Workloads() {
			r.Done[w.Name] = 4
		}
		a.Runs = append(a.Runs, r)
	}
	return a
}

func TestRunsAreSummedUp(t *testing.T) {
	a := whole()
	a.Runs[1].OK, a.Runs[1].Anomalies = false, 3
	s := SumUp(a.Runs)
	if s.Seeds != 2 || s.Failed != 1 || s.Hours != 1 || s.Rounds != 6 || s.Injected != 4*len(Kinds()) || s.Faults[Wipe] != 4 || s.Skipped != 2 ||
		s.Packets != (Packets{2, 4, 6, 8}) || s.Committed != 180 || s.Crashed[history.CrashPoints()[0].Name] != 2 || s.ClientsKilled != 4 ||
		s.LeaderChanges != 10 || s.Checked != 200 || s.Operations != 600 || s.Settled != 14 || s.Withdrawn != 8 || s.Anomalies != 3 || s.Merged != 60 {
		t.Errorf("%+v", s)
	}
}

// The summary lists what the runs did not cover, and nothing else.
func TestSummaryListsMissingCoverage(t *testing.T) {
	a := whole()
	a.Runs[0].Plan.Way, a.Runs[1].Plan.Way = KernelOn, KernelOff
	for _, n := range netns.Networks() {
		r := *a.Runs[0]
		r.Plan.Network = n
		a.Runs = append(a.Runs, &r)
	}
	if never := a.Never(); len(never) != 1 || never[0] != "offload toggling" {
		t.Fatalf("%q", never)
	}
	for what, forget := range map[string]func(*Report){
		"fault: full disk":           func(r *Report) { delete(r.Faults, Full) },
		"client crash before a subm": func(r *Report) { delete(r.Crashed, "before a submit") },
		"workload: bank":             func(r *Report) { r.Done["bank"] = 0 },
		"merged transactions":        func(r *Report) { r.Merged = 0 },
		"5 replicas":                 func(r *Report) { r.Plan.Replicas = 3 },
		"3 replicas":                 func(r *Report) { r.Plan.Replicas = 5 },
		"offload on":                 func(r *Report) { r.Plan.Way = KernelOff },
		"offload off":                func(r *Report) { r.Plan.Way = KernelOn },
		"commit: tapir":              func(r *Report) { r.Plan.Commit = admin.CommitLog },
		"commit: log":                func(r *Report) { r.Plan.Commit = admin.CommitTapir },
		"network: plain":             func(r *Report) { r.Plan.Network = netns.Routed },
		"no leases":                  func(r *Report) { r.Plan.Lease = 1 },
		"; leases":                   func(r *Report) { r.Plan.Lease = 0 },
	} {
		a := whole()
		for _, r := range a.Runs {
			forget(r)
		}
		if never := strings.Join(a.Never(), "; "); !strings.Contains("; "+never, what) || !strings.Contains(strings.ReplaceAll(a.Markdown(), "\n", " "), "**Not covered by this run: "+never+".**") {
			t.Errorf("%s: missing in %s", what, never)
		}
	}
}

func TestSummaryPage(t *testing.T) {
	a := whole()
	text := a.Markdown()
	for _, want := range []string{"**All checks passed** with 2 of 2 seeds.", "| version | anode 1234, go1 |", "| machine | 2 cores |", "| command | `torture it` |", "| CPU time is limited by | control groups |",
		"| hours | 1.00 |", "| cut off | 4 | 2 |", "| between prepares | 2 |", "| 11 | plain | 5 | 2 | tapir | toggling | 80ms | many | 1800 | 3 |", "| 50 % | 40 | ok |",
		"| 10 | clients 2,", "operations of the committed ones | 200; 600 |", "| anomalies | 0 |", "other callers | 60 |", "| 90 | 30 | 100 |"} {
		if !strings.Contains(text, want) {
			t.Errorf("missing: %q", want)
		}
	}
	for line := range strings.Lines(text) { // the page is a part of the documentation
		if len(line) > 101 && line[0] != '|' {
			t.Errorf("longer than 100 columns: %s", line)
		}
	}
	if strings.Contains(text, "FAILED") || strings.Contains(text, "is incomplete") {
		t.Error("a complete run without failures is reported as failed or incomplete")
	}
	a.Seeds, a.Runs[0].OK, a.Runs[0].Failures, a.Runs[0].Repeat = 5, false, []string{"an append is lost"}, "torture seed 10"
	a.Runs[0].Faults[Wipe], a.Runs[1].Faults[Wipe] = 0, 0
	text = a.Markdown()
	for _, want := range []string{"**1 of 2 seeds FAILED**", "5 seeds were planned, and 2 have finished", "an append is lost", "torture seed 10", "| **FAILED** |",
		"| wipe | **never** | 0 |"} {
		if !strings.Contains(text, want) {
			t.Errorf("missing: %q", want)
		}
	}
	if strings.Contains(text, "All checks passed") {
		t.Error("a failed run is reported as passed")
	}
}

func TestSummaryIsWrittenAtomically(t *testing.T) {
	a, path := whole(), filepath.Join(t.TempDir(), "torture.md")
	a.Runs, a.Seeds = nil, 2
	for range 2 { // it is written anew
		if err := a.Write(path); err != nil {
			t.Fatal(err)
		}
		a = whole()
	}
	b, err := os.ReadFile(path)
	if err != nil || string(b) != whole().Markdown() {
		t.Errorf("%v, %s", err, b)
	}
	if err := a.Write(filepath.Join(path, "x")); err == nil {
		t.Error("it is written where nothing can be")
	}
}
