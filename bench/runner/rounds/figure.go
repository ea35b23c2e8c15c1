package rounds

import (
	"bytes"
	"encoding/json"
	"fmt"
	"os/exec"
	"slices"

	"github.com/anodekv/anode/bench/runner"
)

// Bench runs a command "anode bench -o json", and returns its report.
func Bench(cmd *exec.Cmd) (r runner.Report, err error) {
	var said bytes.Buffer
	cmd.Stderr = &said
	out, err := cmd.Output()
	if err != nil {
		return r, fmt.Errorf("anode bench: %w: %s", err, bytes.TrimSpace(said.Bytes()))
	}
	if err := json.Unmarshal(out, &r); err != nil {
		return r, fmt.Errorf("read the report of anode bench: %w", err)
	}
	return r, nil
}

// Figure is one number of a report.
type Figure func(*runner.Report) float64

// The figures that benchmarks compare.
var (
	Ops   Figure = func(r *runner.Report) float64 { return r.OpsPerSecond }
	P50   Figure = func(r *runner.Report) float64 { return r.P50Micros }
	P99   Figure = func(r *runner.Report) float64 { return r.P99Micros }
	CPU   Figure = func(r *runner.Report) float64 { return r.CPUMicrosPerOp }
	Steal Figure = func(r *runner.Report) float64 { return r.StealPercent }
)

// Of returns the spread of the figure over all runs.
func (f Figure) Of(runs ...[]*runner.Report) Spread {
	var values []float64
	for _, r := range slices.Concat(runs...) {
		values = append(values, f(r))
	}
	return SpreadOf(values)
}

// Ratios returns the spread of the ratios of each run to the base's run of the same round.
func (f Figure) Ratios(runs, base []*runner.Report) Spread {
	var ratios []float64
	for round, r := range runs {
		ratios = append(ratios, f(r)/f(base[round]))
	}
	return SpreadOf(ratios)
}

// Failed counts the operations of all runs that failed or were aborted.
func Failed(runs ...[]*runner.Report) (n int64) {
	for _, r := range slices.Concat(runs...) {
		n += r.Errors + r.Aborted
	}
	return n
}

// Spread is the range and the quartiles of some values. They are zero if there is no value.
type Spread struct{ Min, Q1, Median, Q3, Max float64 }

// SpreadOf sorts the values. Quartiles interpolate between the two nearest ones.
func SpreadOf(values []float64) Spread {
	if len(values) == 0 {
		return Spread{}
	}
	slices.Sort(values)
	quantile := func(q float64) float64 {
		at := q * float64(len(values)-1)
		low := int(at)
		high := min(low+1, len(values)-1)
		return values[low] + (at-float64(low))*(values[high]-values[low])
	}
	return Spread{values[0], quantile(0.25), quantile(0.5), quantile(0.75), values[len(values)-1]}
}
