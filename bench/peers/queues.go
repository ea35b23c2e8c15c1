package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"strconv"
	"strings"
	"time"

	"github.com/gomodule/redigo/redis"
	"github.com/spf13/cobra"

	"github.com/anodekv/anode/bench/launch"
	"github.com/anodekv/anode/bench/runner"
	"github.com/anodekv/anode/bench/runner/rounds"
)

// queueLoad passes jobs through one queue, and fails unless each arrives once.
type queueLoad struct {
	jobs int // of a run, by default
	pass func(context.Context, queueRun) (time.Duration, error)
}

var queueLoads = map[string]queueLoad{"bullmq": {3000, passBullMQ}, "list": {20_000, passList}}

// queueRun is one run of a queueLoad. The time of the first Warm jobs does not count.
type queueRun struct {
	Addr string `json:"addr"`
	Wait bool   `json:"wait"` // writes need WAIT to be replicated
	Name string `json:"name"` // of a new queue
	Jobs int    `json:"jobs"`
	Warm int    `json:"warm"`
}

// queueComparison compares job queues on `anode redis` and on Redis.
type queueComparison struct {
	anode       launch.Cluster
	loads       []string
	name        string
	pairs, jobs int
	runs        int // so far
}

func queuesCommand() *cobra.Command {
	var c queueComparison
	cmd := &cobra.Command{
		Use:   "queues",
		Short: "Compare job queues on anode's Redis server and on Redis: jobs a second, and CPU of the servers",
		Long: `Pass jobs through one queue, on three nodes with 'anode redis' and on a Redis primary with two
replicas, in alternating runs. Writes to Redis are followed by WAIT 1, and anode has
durability: async. Standard error shows each run.

  bullmq  one producer and 8 workers; needs Node.js and 'npm ci --prefix .ci/redis-libraries'
  list    32 connections send LPUSH and 32 send BRPOP, one command at a time`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return c.run(cmd.Context(), cmd.OutOrStdout(), cmd.ErrOrStderr())
		},
	}
	f := cmd.Flags()
	f.StringSliceVar(&c.loads, "workloads", []string{"list", "bullmq"}, "the kinds of queues")
	f.IntVar(&c.pairs, "pairs", 5, "pairs of runs for each workload")
	f.IntVar(&c.jobs, "jobs", 0, "jobs of a run; by default 3000 for bullmq and 20000 for list")
	f.StringVar(&c.name, "queue", "{jobs}", "how the names of the queues begin; a hash tag keeps the keys of a queue on one shard")
	protocolFlags(cmd, &c.anode)
	return cmd
}

func (c *queueComparison) run(ctx context.Context, w, progress io.Writer) error {
	if c.pairs < 1 || c.jobs < 0 {
		return errors.New("--pairs and --jobs must be positive")
	}
	for _, name := range c.loads {
		if _, ok := queueLoads[name]; !ok {
			return fmt.Errorf("there is no workload %q", name)
		}
	}
	servers, stop, err := startProtocolServers(ctx, c.anode)
	defer stop()
	if err != nil {
		return err
	}
	fmt.Fprint(w, "| workload | anode jobs/s | Redis jobs/s | ratio | anode µs/job | Redis µs/job | ratio |\n|---|---|---|---|---|---|---|\n")
	for _, name := range c.loads {
		runs, err := rounds.Run(rounds.Plan{Rounds: c.pairs}, func(s *protocolServer) (*runner.Report, error) {
			return c.measure(ctx, s, name, progress)
		}, servers)
		if err != nil {
			return err
		}
		a, b := runs[servers[0]], runs[servers[1]]
		fmt.Fprintf(w, "| %s | %s | %s |\n", name, pairColumns(rounds.Ops, a, b, 0), pairColumns(rounds.CPU, a, b, 0))
	}
	return nil
}

// measure makes one run. In its report a job is an operation, and the CPU time is that of the
// servers.
func (c *queueComparison) measure(ctx context.Context, s *protocolServer, name string, progress io.Writer) (*runner.Report, error) {
	c.runs++
	jobs := cmp.Or(c.jobs, queueLoads[name].jobs)
	run := queueRun{Addr: s.addr, Wait: s.wait, Name: c.name + strconv.Itoa(c.runs), Jobs: jobs, Warm: jobs/3 + 1}
	before, errBefore := workOf(ctx, s)
	took, err := queueLoads[name].pass(ctx, run)
	after, errAfter := workOf(ctx, s)
	if err := cmp.Or(err, errBefore, errAfter); err != nil {
		return nil, fmt.Errorf("%s on %s: %w", name, s.name, err)
	}
	all := float64(run.Jobs + run.Warm)
	r := &runner.Report{OpsPerSecond: float64(jobs) / took.Seconds(), CPUMicrosPerOp: float64((after.cpu - before.cpu).Microseconds()) / all}
	fmt.Fprintf(progress, "%-6s %-6s %6.0f jobs/s   for each job: cpu %5.0f us", s.name, name, r.OpsPerSecond, r.CPUMicrosPerOp)
	if after.transactions > 0 {
		fmt.Fprintf(progress, ", %.2f transactions, %.2f round trips", (after.transactions-before.transactions)/all, (after.roundTrips-before.roundTrips)/all)
	}
	_, err = fmt.Fprintln(progress)
	return r, err
}

// work is what a server has done since its start. Only anode has the counts.
type work struct {
	cpu                      time.Duration
	transactions, roundTrips float64
}

func workOf(ctx context.Context, s *protocolServer) (w work, err error) {
	conn, err := redis.DialContext(ctx, "tcp", s.addr, redis.DialReadTimeout(opTimeout))
	if err != nil {
		return w, err
	}
	defer conn.Close()
	info, err := redis.String(conn.Do("INFO", "anode"))
	if err != nil {
		return w, err
	}
	counts := map[string]*float64{"anode_transactions": &w.transactions, "anode_round_trips": &w.roundTrips}
	for line := range strings.FieldsSeq(info) {
		if name, value, _ := strings.Cut(line, ":"); counts[name] != nil {
			if *counts[name], err = strconv.ParseFloat(value, 64); err != nil {
				return w, err
			}
		}
	}
	w.cpu, err = cpuOf(s.processes)
	return w, err
}
