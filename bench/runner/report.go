package runner

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math"
	"time"

	"github.com/anodekv/anode/bench/workload"
	"github.com/anodekv/anode/internal/test/csvrow"
)

// Report is the result of a run. JSON and CSV have the same fields in the same order.
type Report struct {
	Workload string `json:"workload"`
	Clients  int    `json:"clients"`
	// OpsPerSecond counts committed operations. Latencies are also those of committed operations,
	// in microseconds.
	OpsPerSecond float64 `json:"ops_per_s"`
	P50Micros    float64 `json:"p50_us"`
	P99Micros    float64 `json:"p99_us"`
	P999Micros   float64 `json:"p999_us"`
	// RetriesPerCommit is how often transactions were retried after conflicts.
	RetriesPerCommit float64 `json:"retries_per_commit"`
	// Aborted counts operations that were given up after conflicts. Errors counts failures and
	// unknown outcomes.
	Aborted int64 `json:"aborted"`
	Errors  int64 `json:"errors"`
	// CPUMicrosPerOp is the CPU time of the whole machine per committed operation. It includes the
	// load, and everything else that runs on this machine.
	CPUMicrosPerOp float64 `json:"cpu_us_per_op"`
	// StealPercent is the share of CPU time that the hypervisor gave to other guests. With more
	// than a few per cent, the results are not reliable.
	StealPercent float64 `json:"steal_percent"`
	// EarlyPercent is the share of commits that took one round trip, among those that were sent to
	// all replicas at once.
	EarlyPercent float64 `json:"early_percent"`
	// Unstarted counts operations of an open loop that were due and had no free client.
	Unstarted int64 `json:"unstarted"`
	// Missing counts reads of keys that do not exist.
	Missing      int64                 `json:"missing"`
	Distribution workload.Distribution `json:"distribution"`
	Keys         int                   `json:"keys"`
	ValueBytes   int                   `json:"value_bytes"`
	// Rate is the rate of an open loop; 0 is a closed loop.
	Rate float64 `json:"rate"`
	// Seconds is the duration of the measurement.
	Seconds float64 `json:"seconds"`

	// FirstError is the first error of an aborted or failed operation, or nil.
	FirstError error `json:"-"`
}

func (r *recorder) report(cfg *Config, cpu cpuTimes) (*Report, error) {
	if r.commits == 0 {
		return nil, fmt.Errorf("%w: %d aborted, %d errors, the first: %w", errNothing, r.aborted, r.errors, cmp.Or(r.first, errors.New("none")))
	}
	commits, w := float64(r.commits), cfg.Workload.Config()
	quantile := func(q float64) float64 {
		return round(float64(r.latencies.ValueAtQuantile(q)) / float64(time.Microsecond))
	}
	return &Report{
		Workload: w.Name, Clients: len(cfg.Stores), OpsPerSecond: round(commits / cfg.For.Seconds()),
		P50Micros: quantile(50), P99Micros: quantile(99), P999Micros: quantile(99.9),
		RetriesPerCommit: math.Round(1e4*float64(r.retries)/commits) / 1e4, Aborted: r.aborted, Errors: r.errors,
		CPUMicrosPerOp: round(float64(cpu.busy.Microseconds()) / commits),
		StealPercent:   cpu.stealPercent(),
		Unstarted:      r.waiting, Missing: r.missing,
		Distribution: w.Distribution, Keys: w.Keys, ValueBytes: w.ValueBytes,
		Rate: cfg.Rate, Seconds: cfg.For.Seconds(), FirstError: r.first,
	}, nil
}

// round rounds to one decimal place.
func round(x float64) float64 { return math.Round(10*x) / 10 }

// JSON writes the report as one line of JSON.
func (r *Report) JSON(w io.Writer) error { return json.NewEncoder(w).Encode(r) }

// CSV writes the report as one line, optionally after a header with the field names.
func (r *Report) CSV(w io.Writer, header bool) error {
	if header {
		if err := csvrow.WriteHeader(w, r); err != nil {
			return err
		}
	}
	return csvrow.Write(w, r)
}

// Text writes the report as a line of text.
func (r *Report) Text(w io.Writer) error {
	loop := "closed loop"
	if r.Rate > 0 {
		loop = fmt.Sprintf("%g/s due, %d unstarted", r.Rate, r.Unstarted)
	}
	early := ""
	if r.EarlyPercent > 0 {
		early = fmt.Sprintf(", %.1f %% early", r.EarlyPercent)
	}
	_, err := fmt.Fprintf(w, "%s, %s, %d clients, %s: %.0f op/s, p50 %.0f us, p99 %.0f us, p99.9 %.0f us%s, %.3f retries per commit, %d aborted, %d errors, cpu %.1f us/op, steal %.1f %%\n",
		r.Workload, r.Distribution, r.Clients, loop, r.OpsPerSecond, r.P50Micros, r.P99Micros, r.P999Micros, early,
		r.RetriesPerCommit, r.Aborted, r.Errors, r.CPUMicrosPerOp, r.StealPercent)
	return err
}
