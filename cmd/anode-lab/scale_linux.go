package main

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/anodekv/anode/bench/netns"
	"github.com/anodekv/anode/bench/scale"
)

// The limits of a lab.
const maxScaleNodes, maxScaleShards = 64, 64

var scaleWorkloads = []string{"put", "get", "rmw2", "retwis"}

// scaleRun has the flags of anode-lab scale.
type scaleRun struct {
	plan        scale.Plan
	dir, output string
	draw        bool
	plot        string // the program that draws
}

func scaleCommand() *cobra.Command {
	var s scaleRun
	cmd := &cobra.Command{
		Use:   "scale [DIR]",
		Short: "Measure and draw how throughput grows with the number of nodes",
		Long: `Measure scale-out on one machine. A cgroup limits each node to the same small share of a
core, so that it stands for a slow machine of its own. Each shard has three replicas, with offloads
and "durability: sync". The data is in memory, because all nodes would share one disk. Callers and
keys grow with the nodes. Each load runs until the leaders have stayed for four seconds, or
without quotas for one run, and is then measured.

Figures are medians of the rounds, and ratios compare with the first cluster. "busiest us" is the
CPU time per operation of the busiest node, and "implied op/s" the throughput at which it would use
a whole core. Log commands, log entries and packets are per operation, in the whole cluster.
"throttled" is the share of the periods of 20 ms in which the busiest node used up its quota. JSON
and CSV have more figures. Warnings say what has distorted a result.

The command creates DIR (the default is "scale") with scale.json, and an SVG and a PNG of each
figure. If it is interrupted, it reports the complete rounds.

By default it takes about twenty minutes. Run it on an idle machine. The command needs root, ip, the
cpu controller of cgroups, Go and the source tree.`,
		Example: "  anode-lab scale\n" +
			"  anode-lab scale --nodes 3 --shards 4 --share 0 --processes 1 --callers 64 --draw=false -o csv",
		Args: cobra.MaximumNArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			s.dir = append(args, "scale")[0]
			if err := s.check(); err != nil {
				return err
			}
			run := func(ctx context.Context) error {
				return withProgram(ctx, &s.plan.Program, func(ctx context.Context) error { return s.run(ctx, cmd.OutOrStdout(), cmd.ErrOrStderr()) })
			}
			if !s.draw {
				return run(cmd.Context())
			}
			return withBuild(cmd.Context(), "bench/peers/plot", &s.plot, run)
		},
	}
	f, p := cmd.Flags(), &s.plan
	f.IntSliceVar(&p.Nodes, "nodes", []int{3, 6, 12}, "numbers of nodes")
	f.IntVar(&p.Shards, "shards", 0, "number of shards; 0 is one for each node")
	f.Float64Var(&p.Share, "share", 0.06, "share of a core for each node; 0 is no quota")
	f.StringSliceVar(&p.Workloads, "workload", slices.Clone(scaleWorkloads), "workloads")
	f.IntVar(&p.Callers, "callers", 96, "number of concurrent operations for every three nodes")
	f.IntVar(&p.Keys, "keys", 100_000, "number of keys for every three nodes")
	f.IntVar(&p.Processes, "processes", 3, "number of client processes, which divide the callers")
	f.IntVar(&p.Rounds, "rounds", 5, "number of runs of each cluster and workload")
	f.DurationVar(&p.For, "for", 5*time.Second, "duration of each run")
	f.BoolVar(&s.draw, "draw", true, "create DIR and draw the figures")
	f.StringVarP(&s.output, "output", "o", "text", "output format: text, json or csv")
	f.StringVar(&p.Lab, "name", "scale", "name of the clusters")
	f.StringVar(&p.Program, "program", "", "path of the anode binary for nodes and clients; the default is to build it from this tree")
	return cmd
}

// check finds what would fail after minutes.
func (s *scaleRun) check() error {
	p := &s.plan
	sizes := slices.Compact(slices.Sorted(slices.Values(p.Nodes)))
	switch {
	case !slices.Contains([]string{"text", "json", "csv"}, s.output):
		return fmt.Errorf("--output is %q: must be text, json or csv", s.output)
	case len(sizes) == 0 || len(sizes) < len(p.Nodes) || sizes[0] < 3 || slices.Max(sizes) > maxScaleNodes:
		return fmt.Errorf("--nodes is %v: must be different numbers from 3 to %d", p.Nodes, maxScaleNodes)
	case p.Shards < 0 || p.Shards > maxScaleShards:
		return fmt.Errorf("--shards is %d: must be from 1 to %d, or 0 for one for each node", p.Shards, maxScaleShards)
	case p.Share != 0 && !(p.Share >= netns.LeastShare && p.Share <= 1):
		return fmt.Errorf("--share is %v: must be from %v to 1, or 0 for no quota", p.Share, netns.LeastShare)
	case len(p.Workloads) == 0 || slices.ContainsFunc(p.Workloads, func(w string) bool { return !slices.Contains(scaleWorkloads, w) }):
		return fmt.Errorf("--workload is %q: must be some of %v", p.Workloads, scaleWorkloads)
	case p.Processes < 1 || p.Callers < 1 || p.Callers > maxClients || p.Callers*sizes[0]/3 < p.Processes ||
		p.Callers*slices.Max(sizes)/3 > p.Processes*maxClients:
		return fmt.Errorf("--callers is %d and --processes is %d: each process must get from 1 to %d callers, and three nodes at most as many",
			p.Callers, p.Processes, maxClients)
	case p.Keys < 10 || p.Keys > 10_000_000:
		return fmt.Errorf("--keys is %d: must be from 10 to 10000000", p.Keys)
	case p.Rounds < 1 || p.For < 100*time.Millisecond:
		return errors.New("--rounds must be at least 1, and --for at least 100ms")
	}
	if _, err := os.Stat(filepath.Join(s.dir, scale.File)); err == nil && s.draw {
		return fmt.Errorf("%s has an earlier measurement: remove it, or choose another directory", s.dir)
	}
	return canOffload()
}

func (s *scaleRun) run(ctx context.Context, out, log io.Writer) (err error) {
	var result scale.Result
	if result.Setting, err = setting(ctx, s.plan.Program); err != nil {
		return err
	}
	if s.draw {
		if err := os.MkdirAll(s.dir, 0o755); err != nil {
			return err
		}
	}
	result.Rows, err = scale.Measure(ctx, s.plan, log)
	if ctx.Err() != nil && err != nil {
		err = fmt.Errorf("interrupted, so only complete rounds are reported: %w", err)
	}
	if len(result.Rows) == 0 {
		return err
	}
	text, failed := json.Marshal(result)
	switch text = append(text, '\n'); s.output {
	case "text":
		err = errors.Join(err, result.Text(out))
	case "csv":
		err = errors.Join(err, writeCSV(out, result.Rows))
	default:
		_, written := out.Write(text)
		err = errors.Join(err, written)
	}
	for _, warning := range result.Warnings() {
		fmt.Fprintln(log, "warning:", warning)
	}
	if s.draw && failed == nil {
		draw := exec.CommandContext(context.WithoutCancel(ctx), s.plot, filepath.Join(s.dir, scale.File))
		draw.Stdout, draw.Stderr = log, log
		failed = cmp.Or(os.WriteFile(filepath.Join(s.dir, scale.File), text, 0o644), draw.Run())
	}
	return errors.Join(err, failed)
}
