package netns

import (
	"context"
	"fmt"
	"io"
	"time"

	"github.com/anodekv/anode/bench/runner"
	"github.com/anodekv/anode/bench/runner/rounds"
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
	// Leader gives the leader a core of its own, and measures that.
	Leader bool
	// Read switches only the offload read off in the runs without offloads. The clients then log in
	// as a user, so the cluster needs encryption.
	Read bool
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
	LeaderRow
	ReadRow
}

// LeaderRow has the medians of [CoreUse]. It is zero without Spec.Leader.
type LeaderRow struct {
	// Relief is the ratio off / on of the core's time, and ReliefRange its minimum and maximum.
	Relief          float64    `json:"leader_relief"`
	ReliefRange     [2]float64 `json:"leader_relief_range"`
	MicrosOn        float64    `json:"leader_us_on"`
	MicrosOff       float64    `json:"leader_us_off"`
	InstructionsOn  float64    `json:"leader_instructions_on"`
	InstructionsOff float64    `json:"leader_instructions_off"`
	SystemCallsOn   float64    `json:"leader_system_calls_on"`
	SystemCallsOff  float64    `json:"leader_system_calls_off"`
	WakeUpsOn       float64    `json:"leader_wake_ups_on"`
	WakeUpsOff      float64    `json:"leader_wake_ups_off"`
	PacketsOn       float64    `json:"leader_packets_on"`
	PacketsOff      float64    `json:"leader_packets_off"`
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
	if m.Meter, err = newMeter(ctx, spec.Lab, spec.Workload, spec.Connections, spec.Read); err != nil {
		return nil, err
	}
	defer m.Close()
	if spec.Leader {
		if err := m.IsolateLeader(ctx); err != nil {
			return nil, err
		}
	}
	for _, clients := range spec.Clients {
		for _, offload := range spec.Offloads {
			row, err := m.row(ctx, clients, offload)
			if err != nil {
				return nil, fmt.Errorf("%d clients, %s: %w", clients, offload, err)
			}
			rows = append(rows, row)
		}
	}
	return rows, nil
}

func (m *measurement) row(ctx context.Context, clients int, offload string) (Row, error) {
	if m.Leader {
		// A single caller must not wait while followers apply what their kernels have acknowledged.
		// Many callers would leave them no time at all.
		if err := setRealTime(clients == 1); err != nil {
			fmt.Fprintf(m.log, "the p99 includes waits for the followers' processes: no real-time priority: %v\n", err)
		}
	}
	without := None
	if m.Read {
		without = withoutRead
	}
	var sum counts // of the runs with offloads
	runs, err := rounds.Run(rounds.Plan{Rounds: m.Pairs}, func(way string) (*runner.Report, error) {
		report, spent, err := m.measure(ctx, Load{Clients: clients, Offloads: way, For: m.For})
		if err != nil {
			return nil, err
		}
		if way != without {
			sum = sum.plus(spent)
		}
		fmt.Fprintf(m.log, "%d replicas, batch %s, offloads %s: ", m.lab.Replicas(), m.Batch, way)
		return report, report.Text(m.log)
	}, []string{offload, without})
	if err != nil {
		return Row{}, err
	}
	row := m.compare(runs[offload], runs[without])
	row.Clients, row.Offload, row.FastShare = clients, offload, sum.share(offload)
	if m.Leader {
		row.LeaderRow = m.compareCore(runs[offload], runs[without])
	}
	if m.Read {
		row.ReadRow = m.compareReads(runs[offload], runs[without])
	}
	return row, nil
}
