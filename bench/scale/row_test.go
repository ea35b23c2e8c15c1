package scale

import (
	"strings"
	"testing"
)

// Ratios compare runs of the same round, so a slow round changes none. One bad run shows in the
// figures that warn.
func TestSummarize(t *testing.T) {
	base := []Row{{Ops: 100, Implied: 1000}, {Ops: 50, Implied: 400}, {Ops: 110, Implied: 500}}
	runs := []Row{
		{Workload: "put", Nodes: 6, Ops: 200, Implied: 1500, Packets: 1, MostLed: 1, Errors: 2},
		{Workload: "put", Nodes: 6, Ops: 150, Implied: 800, Packets: 9, MostLed: 2, StealPercent: 8, Elections: 1},
		{Workload: "put", Nodes: 6, Ops: 440, Implied: 900, Packets: 2.00004, MostLed: 1, Errors: 3},
	}
	want := Row{Workload: "put", Nodes: 6, Runs: 3, Ops: 200, OpsRange: [2]float64{150, 440}, Implied: 900,
		RatioOps: 3, RatioImplied: 1.8, Packets: 2, MostLed: 2, StealPercent: 8, Elections: 1, Errors: 5}
	if got := summarize(runs, base); got != want {
		t.Errorf("got  %+v\nwant %+v", got, want)
	}
}

func TestWarnings(t *testing.T) {
	for want, change := range map[string]func(*Row){
		"":                           func(*Row) {},
		"machine was 97 % busy":      func(r *Row) { r.MachinePercent, r.BusiestPercent = 97, 5 },
		"used 50 % of its quota":     func(r *Row) { r.BusiestPercent = 5 },
		"one node led 3 of 4 shards": func(r *Row) { r.MostLed = 3 },
		"leaders changed 2 times":    func(r *Row) { r.Elections = 2 },
		"7 operations failed":        func(r *Row) { r.Errors = 7 },
		"9 % of the CPU time":        func(r *Row) { r.StealPercent = 9 },
	} {
		row := Row{Workload: "get", Nodes: 3, Shards: 4, Share: 0.1, BusiestPercent: 9.5, MachinePercent: 60, MostLed: 2}
		change(&row)
		got := (&Result{Rows: []Row{row}}).Warnings()
		if len(got) != min(1, len(want)) || !strings.Contains(strings.Join(got, ""), want) {
			t.Errorf("got %q, want %q", got, want)
		}
	}
	noQuota := Row{Nodes: 3, Shards: 3, BusiestPercent: 40, MachinePercent: 100, MostLed: 1}
	if got := (&Result{Rows: []Row{noQuota}}).Warnings(); len(got) > 0 {
		t.Errorf("without a quota, a busy machine is expected: %q", got)
	}
}

func TestText(t *testing.T) {
	var text strings.Builder
	row := Row{Workload: "rmw2", Nodes: 6, Shards: 7, Ops: 1200, RatioOps: 1.5, BusiestCPU: 40, Implied: 25000,
		RatioImplied: 1.75, Commands: 3.25, Entries: 0.5, Packets: 4, ThrottledPercent: 90, StealPercent: 0.2}
	if err := (&Result{Rows: []Row{row}}).Text(&text); err != nil {
		t.Fatal(err)
	}
	_, line, _ := strings.Cut(text.String(), "\n")
	if got, want := strings.Join(strings.Fields(line), " "), "rmw2 6 7 1200 1.50 40.0 25000 1.75 3.25 0.50 4.00 90 % 0.2 %"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
