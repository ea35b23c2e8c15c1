package runner

import (
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"math"
	"slices"
	"time"

	"github.com/anodekv/anode/bench/runner/csvrow"
	"github.com/anodekv/anode/bench/workload"
)

// Report is the result of a run. CSV has the fields of JSON in the same order, except for Kinds.
type Report struct {
	Workload string `json:"workload"`
	Clients  int    `json:"clients"`
	// OpsPerSecond counts committed operations. Latencies also cover only committed operations, in
	// microseconds.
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
	// FastCommitPercent is the share of commits that took one round trip, among those that were
	// sent to all replicas at once.
	FastCommitPercent float64 `json:"early_percent"`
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
	// MaxMicros is the longest latency. It shows a stall that delays too few operations for p99.9.
	MaxMicros float64 `json:"max_us"`
	Seed      uint64  `json:"seed"`
	// FastReadPercent is the share of reads that took the fast path.
	FastReadPercent float64 `json:"short_percent"`
	// Kinds describes each kind of operation. It is a pointer, so that reports are comparable.
	Kinds *[]KindReport `json:"kinds,omitempty"`

	// FirstError is the first error of an aborted or failed operation, or nil.
	FirstError error `json:"-"`
}

// KindReport describes the operations of one kind that were started.
type KindReport struct {
	Kind string `json:"kind"`
	// Percent is their share of all operations.
	Percent   float64 `json:"percent"`
	Done      int64   `json:"done"`
	Failed    int64   `json:"failed"`
	Missing   int64   `json:"missing"`
	P50Micros float64 `json:"p50_us"`
	P99Micros float64 `json:"p99_us"`
	MaxMicros float64 `json:"max_us"`

	first error
}

func (r *Report) kinds() []KindReport {
	if r.Kinds == nil {
		return nil
	}
	return *r.Kinds
}

// Err returns an error if all operations of a kind have failed. The figures then describe a
// different workload.
func (r *Report) Err() error {
	for _, k := range r.kinds() {
		if k.Done == 0 && k.Failed > 0 {
			return fmt.Errorf("all %d operations of the kind %s have failed; the first one: %w", k.Failed, k.Kind, k.first)
		}
	}
	return nil
}

// quantile returns a latency in microseconds.
func (r *recorder) quantile(percent float64) float64 {
	return round(float64(r.latencies.ValueAtQuantile(percent)) / float64(time.Microsecond))
}

func (r *recorder) report(cfg *Config, cpu cpuTimes) (*Report, error) {
	if r.commits == 0 {
		return nil, fmt.Errorf("%w: %d aborted, %d errors, the first: %w", errNothing, r.aborted, r.errors, cmp.Or(r.first, ErrStalled))
	}
	commits, w := float64(r.commits), cfg.Workload.Config()
	var kinds []KindReport
	for _, kind := range slices.Sorted(maps.Keys(r.kinds)) {
		k := r.kinds[kind]
		kinds = append(kinds, KindReport{
			Kind: kind.String(), Percent: round(100 * float64(k.commits+k.aborted+k.errors) / float64(r.commits+r.aborted+r.errors)),
			Done: k.commits, Failed: k.aborted + k.errors, Missing: k.missing,
			P50Micros: k.quantile(50), P99Micros: k.quantile(99), MaxMicros: k.quantile(100), first: k.first,
		})
	}
	return &Report{
		Workload: w.Name, Clients: len(cfg.Stores), OpsPerSecond: round(commits / cfg.For.Seconds()),
		P50Micros: r.quantile(50), P99Micros: r.quantile(99), P999Micros: r.quantile(99.9), MaxMicros: r.quantile(100),
		RetriesPerCommit: math.Round(1e4*float64(r.retries)/commits) / 1e4, Aborted: r.aborted, Errors: r.errors,
		CPUMicrosPerOp: round(float64(cpu.busy.Microseconds()) / commits),
		StealPercent:   cpu.stealPercent(),
		Unstarted:      r.waiting, Missing: r.missing,
		Distribution: w.Distribution, Keys: w.Keys, ValueBytes: w.ValueBytes,
		Rate: cfg.Rate, Seconds: cfg.For.Seconds(), Seed: w.Seed, Kinds: &kinds, FirstError: r.first,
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

// Text writes the report as a line of text, and a table if there are several kinds.
func (r *Report) Text(w io.Writer) error {
	loop := "closed loop"
	if r.Rate > 0 {
		loop = fmt.Sprintf("%g/s due, %d unstarted", r.Rate, r.Unstarted)
	}
	early := ""
	if r.FastCommitPercent > 0 {
		early = fmt.Sprintf(", %.1f %% early", r.FastCommitPercent)
	}
	if r.FastReadPercent > 0 {
		early += fmt.Sprintf(", %.1f %% short reads", r.FastReadPercent)
	}
	_, err := fmt.Fprintf(w, "%s, %s, %d clients, %s: %.0f op/s, p50 %.0f us, p99 %.0f us, p99.9 %.0f us%s, %.3f retries per commit, %d aborted, %d errors, cpu %.1f us/op, steal %.1f %%, max %.0f us, %d missing, seed %d\n",
		r.Workload, r.Distribution, r.Clients, loop, r.OpsPerSecond, r.P50Micros, r.P99Micros, r.P999Micros, early,
		r.RetriesPerCommit, r.Aborted, r.Errors, r.CPUMicrosPerOp, r.StealPercent, r.MaxMicros, r.Missing, r.Seed)
	if err != nil || len(r.kinds()) < 2 {
		return err
	}
	table := "kind                share      done  failed   missing    p50 us    p99 us    max us\n"
	for _, k := range r.kinds() {
		table += fmt.Sprintf("%-17s %5.1f %% %9d %7d %9d %9.0f %9.0f %9.0f\n", k.Kind, k.Percent, k.Done, k.Failed, k.Missing, k.P50Micros, k.P99Micros, k.MaxMicros)
	}
	_, err = io.WriteString(w, table)
	return err
}
