package demo

import (
	"log/slog"
	"strings"
	"testing"
	"time"
)

// A short demo passes its checks. It kills and restarts a node, grows, and kills all nodes.
func TestDemo(t *testing.T) {
	var events, rates strings.Builder
	report, err := Run(t.Context(), Config{
		For: 3 * time.Second, Nodes: 3, Shards: 4, Seed: 7, Events: &events, Progress: &rates, Log: slog.New(slog.DiscardHandler),
	})
	if err != nil {
		t.Fatal(err)
	}
	if !report.OK() {
		t.Errorf("%+v\n%s", report, &events)
	}
	for _, line := range []string{": killed", ": restarted", ": recovered", "node4: joined", "shard 4: added",
		"all nodes: killed at once", "all nodes: restarted with their data"} {
		if !strings.Contains(events.String(), line) {
			t.Errorf("the output lacks %q:\n%s", line, &events)
		}
	}
	if n := report.LeaderChanges; n <= 0 || n > 1<<20 {
		t.Errorf("%d leader changes", n)
	}
	if report.RestartMS == 0 {
		t.Error("the report lacks the pause after all nodes were killed")
	}
	if !strings.Contains(rates.String(), "commits/s") || strings.Contains(events.String(), "commits/s") {
		t.Errorf("the rates are missing, or mixed with the events:\n%s", &rates)
	}
}

func TestVerdictNeedsEverything(t *testing.T) {
	good := Report{Committed: 1, MoneyOK: true, Linearizable: true, StrictSerializable: true, Grown: true}
	if !good.OK() {
		t.Error("a good report is refused")
	}
	for name, spoil := range map[string]func(*Report){
		"nothing committed": func(r *Report) { r.Committed = 0 },
		"not grown":         func(r *Report) { r.Grown = false },
		"money":             func(r *Report) { r.MoneyOK = false },
		"linearizable":      func(r *Report) { r.Linearizable = false },
		"serializable":      func(r *Report) { r.StrictSerializable = false },
	} {
		r := good
		spoil(&r)
		if r.OK() {
			t.Errorf("%s: accepted", name)
		}
	}
}
