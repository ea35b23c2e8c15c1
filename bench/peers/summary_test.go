package main

import (
	"context"
	"errors"
	"io"
	"os"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/anodekv/anode/bench/runner/rounds"
)

// loner is a system that fails to start while another one runs.
type loner struct {
	sleeper
	running, starts *int
}

func (l *loner) Start(context.Context) error {
	*l.starts++
	*l.running++
	if *l.running > 1 {
		return errors.New("another system runs")
	}
	return nil
}

func (l *loner) Stop() { *l.running-- }

func TestSummary(t *testing.T) {
	s := summary{load: loadOf("", 100*time.Millisecond), workloads: []string{"put", "rmw2"}, clients: 2, rounds: 3}
	var running, starts int
	create := func(put time.Duration) func() system {
		return func() system { return &loner{sleeper{"a", put}, &running, &starts} }
	}
	rows := []summaryRow{{create(time.Millisecond), "fast", "little"}, {create(4 * time.Millisecond), "slow", "much"},
		{create(time.Second), "stalled", "all"}}
	s.warm = 20 * time.Millisecond
	var out strings.Builder
	synctest.Test(t, func(t *testing.T) {
		if err := s.run(t.Context(), &out, io.Discard, rows); err != nil {
			t.Fatal(err)
		}
	})
	const want = `| per second, 2 clients | put | rmw2 | promises |
|---|--:|--:|---|
| fast | 2,000 | 2,000 | little |
| slow | 500 | 500 | much |
| stalled | 0 | 0 | all |
`
	if !strings.HasPrefix(out.String(), want) {
		t.Errorf("got\n%s", &out)
	}
	if starts != 9 || running != 0 {
		t.Errorf("%d starts for three rounds of three systems, and %d systems still run", starts, running)
	}
}

func TestSummaryShowsLargeDeviations(t *testing.T) {
	for want, rates := range map[string][]float64{
		"1,240,000":  {1_236_789},
		"1,000":      {900, 1000, 1100},
		"1,000 ±11%": {990, 1000, 1110},
		"1,000 ±40%": {600, 1000, 1200},
		"0":          {0, 0, 5},
	} {
		if got := withDeviation(rounds.SpreadOf(rates)); got != want {
			t.Errorf("%v: got %s, want %s", rates, got, want)
		}
	}
}

func TestReadmeShowsTheSummary(t *testing.T) {
	readme, err := os.ReadFile("../../README.md")
	if err != nil {
		t.Fatal(err)
	}
	for _, row := range summaryRows("", "") {
		if !strings.Contains(string(readme), "| "+row.title+" |") || !strings.Contains(string(readme), row.promises) {
			t.Errorf("the README lacks the row of %s", row.title)
		}
	}
}
