// Package sizing measures how the cost of loads, restarts and copies grows with the data, for anode
// and for Redis.
package sizing

import (
	"context"
	"fmt"
	"io"
	"slices"
	"text/tabwriter"
	"time"

	"github.com/anodekv/anode/bench/runner"
)

// Plan describes a measurement.
type Plan struct {
	Keys               []int // in rising order
	ValueBytes, Rounds int
	Anode, Redis       string // paths of the programs
}

// Case names one figure of one system at one size.
type Case struct {
	Figure string `json:"figure"`
	System string `json:"system"`
	Keys   int    `json:"keys"`
}

// Spread summarizes the rounds.
type Spread struct {
	Median float64 `json:"median"`
	Min    float64 `json:"min"`
	Max    float64 `json:"max"`
}

func (s *Spread) String() string {
	if s == nil {
		return "-"
	}
	return fmt.Sprintf("%.2f (%.2f to %.2f)", s.Median, s.Min, s.Max)
}

// Row is the result of a case. Ratios compare values of the same round.
type Row struct {
	Case
	Value      *Spread `json:"value"`
	ToRedis    *Spread `json:"to_redis,omitempty"`
	ToSmallest *Spread `json:"to_smallest,omitempty"`
}

// Result has the rows of all complete rounds.
type Result struct {
	Rounds     int   `json:"rounds"`
	ValueBytes int   `json:"value_bytes"`
	Rows       []Row `json:"rows"`
}

var figures = []string{"load_s", "memory_mb", "disk_mb", "start_s", "start_checkpoint_s", "missed_mb", "received_per_missed", "copy_s",
	"peak_puts_per_s", "p99_ms", "p99_copy_ms", "p99_copy_ratio", "reshard_s", "steal_percent"}

// Measure runs the plan, and logs each figure. After an error it returns the complete rounds.
func Measure(ctx context.Context, p Plan, log io.Writer) (Result, error) {
	var rounds []map[Case]float64
	systems := []string{"anode", "redis"}
	for number := 1; number <= p.Rounds; number++ {
		round := map[Case]float64{}
		for _, keys := range p.Keys {
			for _, name := range systems {
				where := fmt.Sprintf("round %d, %s, %d keys", number, name, keys)
				r := &run{plan: &p, keys: keys, note: func(figure string, value float64) {
					round[Case{figure, name, keys}] = value
					fmt.Fprintf(log, "%s %s: %s %.2f\n", time.Now().Format(time.TimeOnly), where, figure, value)
				}}
				steal, err := runner.StealDuring(func() error { return r.measure(ctx, name) })
				if err != nil {
					return p.summarize(rounds), fmt.Errorf("%s: %w", where, err)
				}
				r.note("steal_percent", steal)
			}
		}
		rounds = append(rounds, round)
		slices.Reverse(systems)
	}
	return p.summarize(rounds), nil
}

func (p *Plan) summarize(rounds []map[Case]float64) Result {
	result := Result{Rounds: len(rounds), ValueBytes: p.ValueBytes}
	for _, figure := range figures {
		for _, keys := range p.Keys {
			for _, name := range []string{"anode", "redis"} {
				c := Case{figure, name, keys}
				row := Row{Case: c, Value: spread(rounds, c, nil)}
				if figure != "steal_percent" {
					row.ToRedis = spread(rounds, c, &Case{figure, "redis", keys})
					row.ToSmallest = spread(rounds, c, &Case{figure, name, p.Keys[0]})
				}
				if row.Value != nil {
					result.Rows = append(result.Rows, row)
				}
			}
		}
	}
	return result
}

// spread summarizes a case, or its ratios to another one. It returns nil without values.
func spread(rounds []map[Case]float64, c Case, base *Case) *Spread {
	var all []float64
	for _, round := range rounds {
		if value, ok := round[c]; ok && base == nil {
			all = append(all, value)
		} else if ok && *base != c && round[*base] != 0 {
			all = append(all, value/round[*base])
		}
	}
	n := len(all)
	if n == 0 {
		return nil
	}
	slices.Sort(all)
	return &Spread{(all[(n-1)/2] + all[n/2]) / 2, all[0], all[n-1]}
}

// Text writes the result as a table.
func (r *Result) Text(out io.Writer) error {
	w := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	fmt.Fprintf(w, "values of %d bytes; rounds: %d\nfigure\tkeys\tsystem\tmedian (range)\t/ Redis\t/ smallest size\n", r.ValueBytes, r.Rounds)
	for _, row := range r.Rows {
		fmt.Fprintf(w, "%s\t%d\t%s\t%v\t%v\t%v\n", row.Figure, row.Keys, row.System, row.Value, row.ToRedis, row.ToSmallest)
	}
	return w.Flush()
}
