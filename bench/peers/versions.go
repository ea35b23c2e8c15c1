package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/spf13/cobra"

	"github.com/anodekv/anode/bench/launch"
	"github.com/anodekv/anode/bench/runner"
	"github.com/anodekv/anode/bench/runner/rounds"
)

const (
	// versionLoad is how long a new cluster takes puts before the first measurement.
	versionLoad = 500 * time.Millisecond
	// versionTries is how often a round starts a cluster before the comparison fails.
	versionTries = 2
)

// Roles of the binaries in a comparison of versions.
const (
	roleBase    = "base"
	roleProgram = "program"
	roleControl = "control" // the base binary again: its ratios to the base are noise
)

// versions compares two anode binaries. Each measurement has a fresh cluster that runs alone on the
// machine, and the load is the binary's own "anode bench", so that both halves of a version are
// measured.
type versions struct {
	base, program string
	control       bool
	workloads     []string
	clients       []int
	rounds        int
	length, warm  time.Duration
	keys          int
	distribution  string
	// baseDurability replaces the durability of the base binary.
	baseDurability string
	output         string
	cluster        launch.Cluster

	// measure starts a cluster of the binary and measures all cells. Tests replace it.
	measure func(ctx context.Context, program, durability string) ([]runner.Report, error)
}

func versionsCommand() *cobra.Command {
	v := versions{}
	v.measure = v.measureCluster
	cmd := &cobra.Command{
		Use:   "versions",
		Short: "Compare two versions of the anode binary",
		Long: "Compare two versions of the anode binary. In each round, and in random order, a fresh cluster of each binary\n" +
			"runs alone on the machine, and the binary's own \"anode bench\" loads it. The table has the medians and quartiles of\n" +
			"the ratios program / base of all rounds. With --control the base binary runs a second time in each round: the\n" +
			"ratios control / base show the noise.",
		Example: "  go run . versions --base /tmp/anode-1.2 --program /tmp/anode-1.3 --workload put,get --clients 1,64 --rounds 20 --control",
		Args:    cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return v.run(cmd.Context(), cmd.OutOrStdout(), cmd.ErrOrStderr())
		},
	}
	f := cmd.Flags()
	f.StringVar(&v.base, "base", "", "path of the anode binary that ratios are relative to")
	f.StringVar(&v.program, "program", "", "path of the anode binary that is compared with it")
	f.BoolVar(&v.control, "control", false, "also compare the base binary with itself")
	f.StringSliceVar(&v.workloads, "workload", []string{"put", "get", "rmw2", "retwis"}, "workloads of anode bench")
	f.IntSliceVar(&v.clients, "clients", []int{1, 64}, "numbers of clients, each in a closed loop")
	f.IntVar(&v.rounds, "rounds", 20, "number of fresh clusters of each binary")
	f.DurationVar(&v.length, "for", time.Second, "duration of each measurement")
	f.DurationVar(&v.warm, "warmup", 300*time.Millisecond, "duration of the load before each measurement")
	f.IntVar(&v.keys, "keys", 10_000, "number of keys")
	f.StringVar(&v.distribution, "distribution", "uniform", "distribution of the keys: uniform or zipfian")
	f.StringVar(&v.cluster.Parent, "dir", "", "existing directory for the data of the nodes; by default the temporary directory")
	f.StringVar(&v.baseDurability, "base-durability", "", "durability of the base binary, if it is not to be the default")
	f.StringVarP(&v.output, "output", "o", "text", "output format: text or json (one line per workload and number of clients)")
	f.IntVar(&v.cluster.Shards, "shards", 1, "number of shards")
	f.StringArrayVar(&v.cluster.Extra, "config", nil, "additional line of the nodes' configuration files; may be repeated")
	_ = cmd.MarkFlagRequired("base")    // the flag exists
	_ = cmd.MarkFlagRequired("program") // the flag exists
	return cmd
}

// run plays the rounds and prints the rows. After an error it prints the rows of the complete
// rounds.
func (v *versions) run(ctx context.Context, out, progress io.Writer) error {
	if v.rounds < 1 || v.length <= 0 || v.output != "text" && v.output != "json" {
		return errors.New("--rounds and --for must be positive, and --output must be text or json")
	}
	programs := map[string]string{roleBase: v.base, roleProgram: v.program}
	if v.control {
		programs[roleControl] = v.base
	}
	runs, err := rounds.Run(rounds.Plan{Rounds: v.rounds, Shuffle: true, Progress: progress}, func(role string) ([]runner.Report, error) {
		return v.try(ctx, role, programs[role], progress)
	}, slices.Collect(maps.Keys(programs)))
	if len(runs) == 0 {
		return err
	}
	return errors.Join(err, v.print(out, versionRows(runs)))
}

// try measures with a second cluster if the first fails, so that one failure does not waste the
// rounds before.
func (v *versions) try(ctx context.Context, role, program string, progress io.Writer) (all []runner.Report, err error) {
	durability := v.baseDurability
	if role == roleProgram {
		durability = ""
	}
	for range versionTries {
		if all, err = v.measure(ctx, program, durability); err == nil || ctx.Err() != nil {
			return all, err
		}
		fmt.Fprintf(progress, "a cluster of %s failed: %v\n", program, err)
	}
	return nil, fmt.Errorf("%s: %w", role, err)
}

// measureCluster starts a cluster, measures every workload with every number of clients, and stops
// the cluster.
func (v *versions) measureCluster(ctx context.Context, program, durability string) (all []runner.Report, err error) {
	c := v.cluster
	c.Program, c.Durability = program, durability
	defer c.Remove()
	if err := c.Start(ctx); err != nil {
		return nil, err
	}
	if _, err := v.bench(ctx, &c, "put", loaders, versionLoad, false); err != nil {
		return nil, err
	}
	for _, workload := range v.workloads {
		for _, clients := range v.clients {
			r, err := v.bench(ctx, &c, workload, clients, v.length, true)
			if err != nil {
				return nil, err
			}
			all = append(all, r)
		}
	}
	return all, nil
}

// bench runs "anode bench" of the cluster's binary.
func (v *versions) bench(ctx context.Context, c *launch.Cluster, workload string, clients int, length time.Duration, loaded bool) (r runner.Report, err error) {
	cmd := exec.CommandContext(ctx, c.Program, "bench", "--servers", strings.Join(c.Servers(), ","), "--timeout", opTimeout.String(),
		"--workload", workload, "--clients", strconv.Itoa(clients), "--keys", strconv.Itoa(v.keys), "--distribution", v.distribution,
		"--for", length.String(), "--warmup", v.warm.String(), "--no-load="+strconv.FormatBool(loaded), "-o", "json")
	if r, err = rounds.Bench(cmd); err != nil {
		return r, err
	}
	if r.Errors+r.Aborted > 0 {
		return r, fmt.Errorf("%s with %d clients: %d operations failed", workload, clients, r.Errors+r.Aborted)
	}
	return r, nil
}

// spread is the distribution of a ratio over the rounds.
type spread struct {
	Median float64 `json:"median"`
	Q1     float64 `json:"q1"`
	Q3     float64 `json:"q3"`
}

func (s *spread) String() string {
	if s == nil {
		return "-"
	}
	return fmt.Sprintf("%.3f (%.3f to %.3f)", s.Median, s.Q1, s.Q3)
}

// versionRow is the result for one workload and number of clients.
type versionRow struct {
	Workload string `json:"workload"`
	Clients  int    `json:"clients"`
	Rounds   int    `json:"rounds"`
	// Ops and CPU are the ratios program / base of throughput and of CPU time per operation.
	Ops *spread `json:"ops_ratio"`
	CPU *spread `json:"cpu_ratio"`
	// ControlOps and ControlCPU are the same of control / base; nil without a control.
	ControlOps *spread `json:"control_ops_ratio,omitempty"`
	ControlCPU *spread `json:"control_cpu_ratio,omitempty"`
	// P50 and ControlP50 are the ratios of the median latency.
	P50        *spread `json:"p50_ratio"`
	ControlP50 *spread `json:"control_p50_ratio,omitempty"`
	// BaseOps and BaseCPU are medians of the base.
	BaseOps float64 `json:"base_ops_per_s"`
	BaseCPU float64 `json:"base_cpu_us_per_op"`
	// Steal is the highest of all runs.
	Steal float64 `json:"steal_percent"`
}

// versionRows returns a row for each cell. runs has the reports by role, round and cell.
func versionRows(runs map[string][][]runner.Report) (rows []versionRow) {
	p50 := func(r *runner.Report) float64 { return max(r.P50Micros, 1) }
	for cell, first := range runs[roleBase][0] {
		of := func(role string) (all []*runner.Report) {
			for _, round := range runs[role] {
				all = append(all, &round[cell])
			}
			return all
		}
		base, program, control := of(roleBase), of(roleProgram), of(roleControl)
		ratio := func(f rounds.Figure, other []*runner.Report) *spread {
			if other == nil {
				return nil
			}
			s := f.Ratios(other, base)
			return &spread{s.Median, s.Q1, s.Q3}
		}
		rows = append(rows, versionRow{Workload: first.Workload, Clients: first.Clients, Rounds: len(base),
			Ops: ratio(rounds.Ops, program), CPU: ratio(rounds.CPU, program), P50: ratio(p50, program),
			ControlOps: ratio(rounds.Ops, control), ControlCPU: ratio(rounds.CPU, control), ControlP50: ratio(p50, control),
			BaseOps: rounds.Ops.Of(base).Median, BaseCPU: rounds.CPU.Of(base).Median,
			Steal: rounds.Steal.Of(base, program, control).Max})
	}
	return rows
}

func (v *versions) print(w io.Writer, rows []versionRow) error {
	if v.output == "json" {
		for _, r := range rows {
			if err := json.NewEncoder(w).Encode(r); err != nil {
				return err
			}
		}
		return nil
	}
	t := tabwriter.NewWriter(w, 0, 0, 2, ' ', 0)
	fmt.Fprintln(t, "WORKLOAD\tCLIENTS\tOPS RATIO\tCPU RATIO\tCONTROL OPS\tCONTROL CPU\tBASE OPS/S\tBASE CPU/OP\tSTEAL\tROUNDS")
	for _, r := range rows {
		fmt.Fprintf(t, "%s\t%d\t%v\t%v\t%v\t%v\t%.0f\t%.1f us\t%.1f %%\t%d\n",
			r.Workload, r.Clients, r.Ops, r.CPU, r.ControlOps, r.ControlCPU, r.BaseOps, r.BaseCPU, r.Steal, r.Rounds)
	}
	return t.Flush()
}
