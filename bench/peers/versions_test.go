package main

import (
	"bytes"
	"context"
	"errors"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/anodekv/anode/bench/runner"
)

// TestVersions pairs the runs of each round: the machine's speed doubles from round to round, and
// the ratios do not change.
func TestVersions(t *testing.T) {
	speed, runs := 100.0, 0
	v := versions{base: "old", program: "new", control: true, rounds: 5, length: time.Second, output: "text"}
	v.measure = func(_ context.Context, program, _ string) ([]runner.Report, error) {
		r := runner.Report{Workload: "put", Clients: 7, OpsPerSecond: speed, CPUMicrosPerOp: 1000 / speed, StealPercent: float64(runs), P50Micros: 100}
		if program == "new" {
			r.P50Micros = 125
			r.OpsPerSecond, r.CPUMicrosPerOp = 1.5*r.OpsPerSecond, r.CPUMicrosPerOp/2
		}
		if runs++; runs%3 == 0 {
			speed *= 2
		}
		return []runner.Report{r}, nil
	}
	var out bytes.Buffer
	if err := v.run(t.Context(), &out, io.Discard); err != nil {
		t.Fatal(err)
	}
	const want = "put 7 1.500 (1.500 to 1.500) 0.500 (0.500 to 0.500) 1.000 (1.000 to 1.000) 1.000 (1.000 to 1.000) 400 2.5 us 14.0 % 5"
	if got := strings.Join(strings.Fields(strings.Split(out.String(), "\n")[1]), " "); got != want {
		t.Errorf("printed %s\nwant    %s", got, want)
	}

	// A cluster that fails is replaced once. If the second one fails as well, the complete rounds
	// are still printed.
	runs, speed, v.output = 0, 100, "json"
	whole := v.measure
	v.measure = func(ctx context.Context, program, durability string) ([]runner.Report, error) {
		if runs >= 6 {
			return nil, errors.New("no quorum")
		}
		return whole(ctx, program, durability)
	}
	out.Reset()
	err := v.run(t.Context(), &out, io.Discard)
	if err == nil || !strings.Contains(err.Error(), "round 3") || !strings.Contains(out.String(), `"rounds":2,"ops_ratio":{"median":1.5,`) ||
		!strings.Contains(out.String(), `"p50_ratio":{"median":1.25,`) {
		t.Errorf("after a failure in round 3: %v, %s", err, out.String())
	}
}

func TestOneBinaryIsComparedInTwoModes(t *testing.T) {
	v := versions{base: "anode", program: "anode", baseDurability: "sync", control: true, rounds: 1, length: time.Second, output: "text"}
	modes := map[string]int{}
	v.measure = func(_ context.Context, _, durability string) ([]runner.Report, error) {
		modes[durability]++
		return []runner.Report{{Workload: "put", OpsPerSecond: 1}}, nil
	}
	if err := v.run(t.Context(), io.Discard, io.Discard); err != nil || modes["sync"] != 2 || modes[""] != 1 {
		t.Errorf("clusters by durability: %v, %v", modes, err)
	}
}
