package tpcc

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math"
	"sync"
	"time"

	"github.com/HdrHistogram/hdrhistogram-go"

	"github.com/anodekv/anode/bench/runner"
	"github.com/anodekv/anode/bench/runner/csvrow"
	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/internal/wait"
)

// Report is the result of a run. Missing counts the acknowledged new orders and payments that the
// books lack.
type Report struct {
	*runner.Report
	Warehouses int64     `json:"warehouses"`
	Kinds      []Figures `json:"kinds"`
	// Books is "right", "wrong" or "unchecked".
	Books string `json:"books"`

	company Company
	run     int64
	tallies [len(kinds)]tally
}

// Figures describe one kind of transaction. Runs and latencies include those that failed.
type Figures struct {
	Kind      string  `json:"kind"`
	Done      int64   `json:"done"`
	Failed    int64   `json:"failed"`
	PerSecond float64 `json:"ops_per_s"`
	MeanRuns  float64 `json:"mean_runs"`
	MaxRuns   int     `json:"max_runs"`
	P50Micros int64   `json:"p50_us"`
	P99Micros int64   `json:"p99_us"`
	MaxMicros int64   `json:"max_us"`
}

// tally counts the transactions of one kind.
type tally struct {
	mu sync.Mutex
	// For the books, with the warm-up:
	committed, unknown int64
	contradiction      error
	// For the figures:
	from          time.Time
	failed        int64
	first         error
	runs, maxRuns int
	micros        *hdrhistogram.Histogram
}

func (t *tally) begin(from time.Time) {
	t.from, t.micros = from, hdrhistogram.New(1, time.Hour.Microseconds(), 3)
}

func (t *tally) record(due, began time.Time, runs int, err error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	var unvalidated *client.Error
	switch {
	case err == nil:
		t.committed++
	case errors.Is(err, client.ErrOutcomeUnknown):
		t.unknown++
	case errors.Is(err, ErrBooks) && !errors.As(err, &unvalidated):
		t.contradiction = err
	}
	if began.Before(t.from) {
		return
	}
	if err != nil && !errors.Is(err, errNoSuchItem) {
		t.failed, t.first = t.failed+1, cmp.Or(t.first, err)
	}
	t.runs, t.maxRuns = t.runs+runs, max(t.maxRuns, runs)
	_ = t.micros.RecordValue(min(time.Since(due), time.Hour).Microseconds()) // within its bounds
}

func (t *tally) figures(kind string, measured time.Duration) Figures {
	all := t.micros.TotalCount()
	return Figures{Kind: kind, Done: all - t.failed, Failed: t.failed,
		PerSecond: math.Round(100*float64(all-t.failed)/measured.Seconds()) / 100,
		MeanRuns:  math.Round(100*float64(t.runs)/float64(max(1, all))) / 100, MaxRuns: t.maxRuns,
		P50Micros: t.micros.ValueAtQuantile(50), P99Micros: t.micros.ValueAtQuantile(99), MaxMicros: t.micros.Max()}
}

// Check checks the books, and sets Books and Missing. Whole transactions that are missing do not
// make the books wrong, because a power loss may take the last ones.
func (r *Report) Check(ctx context.Context, db *client.Client, timeout time.Duration) error {
	inserted, err := r.company.check(ctx, db, r.run, timeout)
	for began := time.Now(); err != nil && !errors.Is(err, ErrBooks); { // a shard may be starting again
		if time.Since(began) > timeout || !wait.Sleep(ctx, time.Second) {
			return fmt.Errorf("read the books: %w", err)
		}
		inserted, err = r.company.check(ctx, db, r.run, timeout)
	}
	r.Missing = 0
	for i := range r.tallies {
		t := &r.tallies[i]
		if err = cmp.Or(err, t.contradiction); err != nil || i != newOrderKind && i != paymentKind {
			continue
		}
		r.Missing += max(0, t.committed-inserted[i])
		if inserted[i] > t.committed+t.unknown {
			err = fmt.Errorf("%w: %s took effect %d times, but only %d have committed and %d have an unknown outcome",
				ErrBooks, kinds[i].name, inserted[i], t.committed, t.unknown)
		}
	}
	if r.Books = "right"; err != nil {
		r.Books = "wrong"
	}
	return err
}

// Err returns an error if all transactions of a kind have failed.
func (r *Report) Err() error {
	for i, k := range r.Kinds {
		if k.Done == 0 && k.Failed > 0 {
			return fmt.Errorf("all %d transactions of the kind %s have failed; the first one: %w", k.Failed, k.Kind, r.tallies[i].first)
		}
	}
	return nil
}

// JSON writes the report as one line.
func (r *Report) JSON(w io.Writer) error { return json.NewEncoder(w).Encode(r) }

// CSV writes a line for each kind, optionally after a header.
func (r *Report) CSV(w io.Writer, header bool) (err error) {
	type row struct {
		Figures
		Seed uint64 `json:"seed"`
	}
	if header {
		err = csvrow.WriteHeader(w, &row{})
	}
	for i := range r.Kinds {
		err = cmp.Or(err, csvrow.Write(w, &row{r.Kinds[i], r.Seed}))
	}
	return err
}

// Text writes the sums, and a table of the kinds.
func (r *Report) Text(w io.Writer) error {
	first := r.Report.Text(w)
	fmt.Fprintln(w, "kind              done  failed  mean runs  max runs    p50 ms    p99 ms    max ms")
	for _, k := range r.Kinds {
		fmt.Fprintf(w, "%-12s %9d %7d %10.2f %9d %9.1f %9.1f %9.1f\n", k.Kind, k.Done, k.Failed, k.MeanRuns, k.MaxRuns,
			float64(k.P50Micros)/1000, float64(k.P99Micros)/1000, float64(k.MaxMicros)/1000)
	}
	_, err := fmt.Fprintf(w, "warehouses: %d; the books are %s; this is no audited TPC-C result\n", r.Warehouses, r.Books)
	return cmp.Or(first, err)
}
