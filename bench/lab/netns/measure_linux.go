package netns

import (
	"context"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/anodekv/anode/bench/runner"
	"github.com/anodekv/anode/bench/workload"
)

// Spec configures a measurement on one cluster.
type Spec struct {
	Lab      string
	Workload workload.Config
	// Batch is copied to the rows: whether commands share log entries.
	Batch string
	// Clients has one row for each number of clients. Connections is the number of SDK clients that
	// they share.
	Clients     []int
	Connections int
	// Offloads has one row for each set of offloads.
	Offloads []string
	Pairs    int
	For      time.Duration
}

// Row compares a cluster with offloads and without. Ratios are on / off, medians of the pairs.
type Row struct {
	Replicas int    `json:"replicas"`
	Clients  int    `json:"clients"`
	Shards   int    `json:"shards"`
	Workload string `json:"workload"`
	Batch    string `json:"batch"`
	// AttachMode is the attach mode of the nodes.
	AttachMode string `json:"attach_mode"`
	Offload    string `json:"offload"`
	// OpsOn and OpsOff are committed operations per second, medians.
	OpsOn    float64 `json:"ops_on"`
	OpsOff   float64 `json:"ops_off"`
	RatioOps float64 `json:"ratio_ops"`
	// RatioOpsRange is the minimum and the maximum of the pairs.
	RatioOpsRange [2]float64 `json:"ratio_ops_range"`
	RatioP50      float64    `json:"ratio_p50"`
	RatioP99      float64    `json:"ratio_p99"`
	// Latencies are medians of the runs, in microseconds.
	P50On  float64 `json:"p50_us_on"`
	P50Off float64 `json:"p50_us_off"`
	P99On  float64 `json:"p99_us_on"`
	P99Off float64 `json:"p99_us_off"`
	// CPUOn and CPUOff are the CPU time of the machine per operation in microseconds, including
	// softirqs.
	CPUOn  float64 `json:"cpu_us_on"`
	CPUOff float64 `json:"cpu_us_off"`
	// FastShare is the share of the work that kernel programs did, see [counts.share].
	FastShare float64 `json:"fast_share"`
	// Errors counts failed and aborted operations. StealPercent is the maximum of all runs.
	Errors       int64   `json:"errors"`
	StealPercent float64 `json:"steal_percent"`
	// Network is "loopback", "namespaces" for [Plain], or the name of another [Network].
	Network string `json:"network"`
}

// measurement is the state of a measurement.
type measurement struct {
	*Spec
	*Meter
	log io.Writer
}

// Measure alternates runs with offloads and without on one cluster. Call it in the clients'
// namespace, where [Lab.Command] runs its commands. It logs a line for each run.
func Measure(ctx context.Context, spec Spec, log io.Writer) (rows []Row, err error) {
	m := &measurement{Spec: &spec, log: log}
	if m.Meter, err = NewMeter(ctx, spec.Lab, spec.Workload, spec.Connections); err != nil {
		return nil, err
	}
	defer m.Close()
	for _, clients := range spec.Clients {
		for _, offload := range spec.Offloads {
			row, err := m.row(ctx, clients, offload)
			if err != nil {
				return nil, fmt.Errorf("%d clients, %s: %w", clients, offload, err)
			}
			rows = append(rows, *row)
		}
	}
	return rows, nil
}

func (m *measurement) row(ctx context.Context, clients int, offload string) (*Row, error) {
	var on, off []*runner.Report
	var sum counts
	for pair := range m.Pairs {
		order := []string{offload, None}
		if pair%2 == 1 {
			slices.Reverse(order) // alternate the order, because the machine may become slower over time
		}
		for _, way := range order {
			report, spent, err := m.run(ctx, clients, way)
			if err != nil {
				return nil, err
			}
			if way == None {
				off = append(off, report)
			} else {
				on, sum = append(on, report), sum.plus(spent)
			}
		}
	}
	row := m.compare(on, off)
	row.Clients, row.Offload, row.FastShare = clients, offload, sum.share(offload)
	return row, nil
}

// run measures once, with or without offloads.
func (m *measurement) run(ctx context.Context, clients int, way string) (*runner.Report, counts, error) {
	report, spent, err := m.measure(ctx, Load{Clients: clients, Offloads: way, For: m.For})
	if err == nil {
		fmt.Fprintf(m.log, "%d replicas, batch %s, %d clients, offload %s: %.0f op/s, p50 %.0f us, p99 %.0f us, cpu %.1f us/op\n",
			m.lab.Replicas(), m.Batch, clients, way, report.OpsPerSecond, report.P50Micros,
			report.P99Micros, report.CPUMicrosPerOp)
	}
	return report, spent, err
}
