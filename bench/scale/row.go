package scale

import (
	"fmt"
	"io"
	"math"
	"reflect"
	"slices"
	"text/tabwriter"

	"github.com/anodekv/anode/bench/electrode"
	"github.com/anodekv/anode/bench/runner/csvrow"
	"github.com/anodekv/anode/bench/runner/rounds"
)

// File is the name of the file that has a [Result] as JSON.
const File = "scale.json"

// Result has a row for each workload and cluster.
type Result struct {
	electrode.Setting
	Rows []Row `json:"rows"`
}

// Row has the figures of one run, or the medians of several. "Per operation" is per committed one.
type Row struct {
	Workload  string `json:"workload"`
	Nodes     int    `json:"nodes"`
	Shards    int    `json:"shards"`
	Processes int    `json:"processes"`
	Callers   int    `json:"callers"`
	Runs      int    `json:"runs"`
	// Share is the quota of each node in cores; 0 is none.
	Share    float64    `json:"share"`
	Ops      float64    `json:"ops_per_s"`
	OpsRange [2]float64 `json:"ops_per_s_range"`
	// Implied is the throughput at which the busiest node would use one whole core.
	Implied float64 `json:"implied_ops_per_s"`
	// RatioOps and RatioImplied compare with the first cluster of the same round.
	RatioOps     float64 `json:"ratio_ops"`
	RatioImplied float64 `json:"ratio_implied"`
	// P99 comes from the slowest client process.
	P99 float64 `json:"p99_us"`
	// CPU time per operation: of the busiest node, of all nodes, and of all clients.
	BusiestCPU float64 `json:"busiest_cpu_us"`
	NodesCPU   float64 `json:"nodes_cpu_us"`
	ClientsCPU float64 `json:"clients_cpu_us"`
	// Commands and Entries are summed over all logs, and Packets counts what nodes and clients
	// sent, per operation. BusiestPackets is the most that one node sent and received.
	Commands       float64 `json:"commands"`
	Entries        float64 `json:"entries"`
	Packets        float64 `json:"packets"`
	BusiestPackets float64 `json:"busiest_packets"`
	// Of the busiest node: its use of a core under load, and the periods in which it used up its
	// quota. IdlePercent is the most that a node used without load.
	BusiestPercent   float64 `json:"busiest_percent"`
	ThrottledPercent float64 `json:"throttled_percent"`
	IdlePercent      float64 `json:"idle_percent"`
	// MachinePercent is the use of all cores, by all programs.
	MachinePercent float64 `json:"machine_percent"`
	// StealPercent and MostLed are the maximum of all runs. MostLed is the most shards that one
	// node led. Elections and Errors are sums. Errors counts failed and aborted operations.
	StealPercent float64 `json:"steal_percent"`
	MostLed      int     `json:"most_led"`
	Elections    int64   `json:"elections"`
	Errors       int64   `json:"errors"`
}

// summarize returns the medians of some runs. base has the first cluster's runs of the same rounds.
func summarize(runs, base []Row) Row {
	runs = slices.Clone(runs)
	for i := range runs {
		runs[i].RatioOps, runs[i].RatioImplied = runs[i].Ops/base[i].Ops, runs[i].Implied/base[i].Implied
	}
	sum := runs[0]
	sum.Runs, sum.Elections, sum.Errors = len(runs), 0, 0
	for i, field := range columns(&sum) {
		if field.Kind() == reflect.Float64 {
			var values []float64
			for k := range runs {
				values = append(values, columns(&runs[k])[i].Float())
			}
			field.SetFloat(digits(rounds.SpreadOf(values).Median))
		}
	}
	sum.OpsRange = [2]float64{sum.Ops, sum.Ops}
	for _, r := range runs {
		sum.OpsRange = [2]float64{min(sum.OpsRange[0], digits(r.Ops)), max(sum.OpsRange[1], digits(r.Ops))}
		sum.StealPercent, sum.MostLed = max(sum.StealPercent, r.StealPercent), max(sum.MostLed, r.MostLed)
		sum.Elections, sum.Errors = sum.Elections+r.Elections, sum.Errors+r.Errors
	}
	return sum
}

func columns(r *Row) []reflect.Value {
	_, fields := csvrow.Columns(r)
	return fields
}

// digits rounds to three decimal places.
func digits(x float64) float64 { return math.Round(1e3*x) / 1e3 }

// Warnings says what distorts the rows.
func (r *Result) Warnings() (all []string) {
	for _, row := range r.Rows {
		warn := func(bad bool, format string, args ...any) {
			if bad {
				all = append(all, fmt.Sprintf("%s, %d nodes: ", row.Workload, row.Nodes)+fmt.Sprintf(format, args...))
			}
		}
		full, used := row.MachinePercent > 85, row.BusiestPercent/row.Share
		warn(row.Share > 0 && full, "the machine was %.0f %% busy: stop other programs, or lower --share", row.MachinePercent)
		warn(row.Share > 0 && !full && used < 80,
			"the busiest node used %.0f %% of its quota: raise --callers, or use the implied throughput", used)
		warn(row.MostLed > (row.Shards+row.Nodes-1)/row.Nodes, "one node led %d of %d shards", row.MostLed, row.Shards)
		warn(row.Elections > 0, "leaders changed %d times", row.Elections)
		warn(row.Errors > 0, "%d operations failed", row.Errors)
		warn(row.StealPercent > 5, "up to %.0f %% of the CPU time was stolen", row.StealPercent)
	}
	return all
}

// Text writes the main figures as a table.
func (r *Result) Text(w io.Writer) error {
	table := tabwriter.NewWriter(w, 0, 0, 2, ' ', tabwriter.AlignRight)
	fmt.Fprintln(table, "workload\tnodes\tshards\top/s\tratio\tbusiest us\timplied op/s\tratio\tcommands\tentries\tpackets\tthrottled\tsteal\t")
	for _, row := range r.Rows {
		fmt.Fprintf(table, "%s\t%d\t%d\t%.0f\t%.2f\t%.1f\t%.0f\t%.2f\t%.2f\t%.2f\t%.2f\t%.0f %%\t%.1f %%\t\n",
			row.Workload, row.Nodes, row.Shards, row.Ops, row.RatioOps, row.BusiestCPU, row.Implied, row.RatioImplied,
			row.Commands, row.Entries, row.Packets, row.ThrottledPercent, row.StealPercent)
	}
	return table.Flush()
}
