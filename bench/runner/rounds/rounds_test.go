package rounds

import (
	"errors"
	"reflect"
	"strings"
	"testing"

	"github.com/anodekv/anode/bench/runner"
)

// trace is a measurement whose result is the number of the run.
type trace struct {
	cases  string
	failAt int
}

var errBroken = errors.New("broken")

func (t *trace) measure(c rune) (int, error) {
	if t.cases += string(c); len(t.cases) == t.failAt {
		return 0, errBroken
	}
	return len(t.cases), nil
}

// Every second round reverses each group, and the groups keep their order.
func TestRoundsAlternate(t *testing.T) {
	var runs trace
	var progress strings.Builder
	got, err := Run(Plan{Rounds: 3, Progress: &progress}, runs.measure, []rune("ab"), []rune("xyz"))
	if err != nil || runs.cases != "abxyz"+"bazyx"+"abxyz" {
		t.Errorf("measured %s, %v", runs.cases, err)
	}
	want := map[rune][]int{'a': {1, 7, 11}, 'b': {2, 6, 12}, 'x': {3, 10, 13}, 'y': {4, 9, 14}, 'z': {5, 8, 15}}
	if !reflect.DeepEqual(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
	if progress.String() != "round 1 of 3\nround 2 of 3\nround 3 of 3\n" {
		t.Errorf("progress: %q", &progress)
	}
}

// All orders occur, and no case leaves its group.
func TestRoundsAreShuffled(t *testing.T) {
	var runs trace
	if _, err := Run(Plan{Rounds: 1000, Shuffle: true}, runs.measure, []rune("abc"), []rune(" ")); err != nil {
		t.Fatal(err)
	}
	orders := map[string]bool{}
	for order := range strings.FieldsSeq(runs.cases) {
		orders[order] = true
	}
	want := map[string]bool{"abc": true, "acb": true, "bac": true, "bca": true, "cab": true, "cba": true}
	if !reflect.DeepEqual(orders, want) {
		t.Errorf("the orders were %v", orders)
	}
}

func TestAnErrorKeepsCompleteRounds(t *testing.T) {
	runs := trace{failAt: 4}
	got, err := Run(Plan{Rounds: 3}, runs.measure, []rune("ab"))
	if !errors.Is(err, errBroken) || !strings.HasPrefix(err.Error(), "round 2: ") || runs.cases != "abba" {
		t.Errorf("measured %s, %v", runs.cases, err)
	}
	if want := (map[rune][]int{'a': {1}, 'b': {2}}); !reflect.DeepEqual(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
	if _, err := Run(Plan{}, runs.measure, []rune("ab")); err == nil {
		t.Error("no round, and no error")
	}
}

func rates(ops ...float64) (runs []*runner.Report) {
	for _, x := range ops {
		runs = append(runs, &runner.Report{OpsPerSecond: x})
	}
	return runs
}

func TestSpreads(t *testing.T) {
	for _, c := range []struct{ got, want Spread }{
		{Ops.Of(), Spread{}},
		{Ops.Of(rates(7)), Spread{7, 7, 7, 7, 7}},
		{Ops.Of(rates(9, 1, 2)), Spread{1, 1.5, 2, 5.5, 9}},
		{Ops.Of(rates(4, 1), rates(2, 9)), Spread{1, 1.75, 3, 5.25, 9}},
		// The ratio of the medians would be 5.
		{Ops.Ratios(rates(10, 50, 200), rates(10, 10, 100)), Spread{1, 1.5, 2, 3.5, 5}},
	} {
		if c.got != c.want {
			t.Errorf("got %+v, want %+v", c.got, c.want)
		}
	}
}

func TestFigures(t *testing.T) {
	runs := []*runner.Report{{OpsPerSecond: 1, P50Micros: 2, P99Micros: 3, CPUMicrosPerOp: 4, StealPercent: 5, Errors: 1, Aborted: 2}}
	for i, f := range []Figure{Ops, P50, P99, CPU, Steal} {
		if got := f.Of(runs).Median; got != float64(i+1) {
			t.Errorf("figure %d is %v", i+1, got)
		}
	}
	if got := Failed(runs, runs); got != 6 {
		t.Errorf("%d operations failed", got)
	}
}
