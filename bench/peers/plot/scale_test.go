package main

import (
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/anodekv/anode/bench/scale"
)

// Each figure has a line for each measured workload. One cluster and counts of zero can be drawn.
func TestDrawScale(t *testing.T) {
	get := scale.Row{Workload: "get", Nodes: 3, Ops: 900, Implied: 15000, BusiestCPU: 66, Packets: 1, BusiestPackets: 0.5}
	large, rmw2 := get, get
	large.Nodes, rmw2.Workload, rmw2.Commands = 12, "rmw2", 3
	for _, rows := range [][]scale.Row{{large, get, rmw2}, {get}, nil} {
		dir := t.TempDir()
		text, err := json.Marshal(scale.Result{Rows: rows})
		if err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(filepath.Join(dir, scale.File), text, 0o600); err != nil {
			t.Fatal(err)
		}
		if err := drawScale(filepath.Join(dir, scale.File)); (err != nil) != (rows == nil) {
			t.Fatalf("%d rows: %v", len(rows), err)
		} else if err != nil {
			continue
		}
		for _, name := range []string{"throughput", "busiest", "counts"} {
			svg, err := os.ReadFile(filepath.Join(dir, name+".svg"))
			has := func(label string) bool { return strings.Contains(string(svg), ">"+label+"<") }
			if err != nil || !has("get") || has("put") || has("rmw2") != (len(rows) > 1) || strings.Contains(string(svg), "NaN") {
				t.Errorf("%s of %d rows: %v, or it has the wrong lines", name, len(rows), err)
			}
		}
	}
}
