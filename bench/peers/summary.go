package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"os"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/anodekv/anode/bench/launch"
	"github.com/anodekv/anode/bench/runner"
	"github.com/anodekv/anode/bench/runner/rounds"
)

// summary measures several systems with several workloads, and prints a table in Markdown.
type summary struct {
	load
	workloads       []string
	clients, rounds int
	dir, program    string
}

// summaryRow is one system in the table.
type summaryRow struct {
	// create returns a new system, which has not been started.
	create          func() system
	title, promises string
}

// summaryCell is one figure of the table.
type summaryCell struct{ title, workload string }

// summaryRuns has the runs of each figure.
type summaryRuns = map[summaryCell][]*runner.Report

// separateClients gives each caller of the default table a client of its own.
const separateClients, separateTitle = 64, "anode, 1 shard, `async`, separate clients"

// summaryRows returns the systems of the table. They have no options, so that the promises hold.
func summaryRows(dir, anodeProgram string) []summaryRow {
	dir = cmp.Or(dir, os.TempDir())
	anode := func(shards int, durability string, connections int) func() system {
		return func() system {
			return newAnodeSystem(launch.Cluster{Shards: shards, Durability: durability, Parent: dir, Program: anodeProgram,
				Key: launch.NewKey()}, connections)
		}
	}
	raft := func() system { return newRaftSystem(raftOptions{conns: 1, maxAppendEntries: raftAppendEntries}) }
	redis := func() system { return newRedisSystem(dir, 1) }
	postgres := func() system { return &postgresSystem{parent: dir} }
	etcd := func() system { return newEtcdSystem(dir) }
	return []summaryRow{
		{anode(4, "sync", 1), "anode, 4 shards", "strictly serializable across shards; survives a power loss"},
		{anode(16, "sync", 1), "anode, 16 shards", "the same"},
		{anode(1, "sync", 1), "anode, 1 shard", "the same in one shard"},
		{postgres, "PostgreSQL", "one shard, with row locks; survives a power loss; failover needs another program"},
		{etcd, "etcd", "strictly serializable, one shard; syncs each write, so it survives a power loss"},
		{anode(4, "async", 1), "anode, 4 shards, `async`", "strictly serializable across shards; a power loss takes up to 100 ms"},
		{anode(1, "async", 1), "anode, 1 shard, `async`", "the same in one shard"},
		{anode(1, "async", separateClients), separateTitle, "the same"},
		{raft, "hashicorp/raft", "strictly serializable, one shard; nothing is on disk"},
		{redis, "Redis, `WAIT 1`", "one shard; a failover can lose acknowledged writes and show old values; syncs once a second"},
	}
}

func tableCommand() *cobra.Command {
	var s summary
	cmd := &cobra.Command{
		Use:   "table",
		Short: "Compare anode with hashicorp/raft, etcd, PostgreSQL and Redis, and print the table of the README",
		Long: "Compare anode with hashicorp/raft, etcd, PostgreSQL and Redis, and print the table of the README.\n" +
			"In each round, one system after the other starts, runs each workload, and stops, in random\n" +
			"order. The table has the medians of the rounds. Standard error shows each run. Redis and\n" +
			"PostgreSQL must be installed.",
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if s.program == "" { // built once, and not for each start
				dir, err := os.MkdirTemp("", "peers-programs-")
				if err != nil {
					return err
				}
				defer func() { _ = os.RemoveAll(dir) }()
				if s.program, err = launch.Build(cmd.Context(), "cmd/anode", dir); err != nil {
					return err
				}
			}
			return s.run(cmd.Context(), cmd.OutOrStdout(), cmd.ErrOrStderr(), summaryRows(s.dir, s.program))
		},
	}
	f := cmd.Flags()
	f.StringSliceVar(&s.workloads, "workload", []string{"put", "get", "rmw2", "hot-transfer", "hot-add", "retwis", "ycsb-e"}, "workloads, one column each")
	f.IntVar(&s.clients, "clients", 64, "clients in a closed loop")
	s.flags(cmd, 100_000)
	return cmd
}

func (s *summary) flags(cmd *cobra.Command, keys int) {
	f := cmd.Flags()
	f.IntVar(&s.rounds, "rounds", 5, "runs of each system with each workload")
	f.DurationVar(&s.length, "for", time.Second, "how long to measure")
	f.DurationVar(&s.warm, "warm", 200*time.Millisecond, "how long to run before measuring")
	f.IntVar(&s.workload.Keys, "keys", keys, "different keys, each of 16 bytes")
	f.IntVar(&s.workload.ValueBytes, "value-bytes", 100, "size of a value")
	f.StringVar(&s.dir, "dir", "", "existing directory on a disk for the files of all systems; by default the temporary directory")
	f.StringVar(&s.program, "anode-program", "", "path of the anode binary; it is built from this tree if none is given")
}

func (s *summary) run(ctx context.Context, out, progress io.Writer, rows []summaryRow) error {
	runs, err := s.measure(ctx, progress, rows)
	if err == nil {
		_, err = io.WriteString(out, s.markdown(rows, runs))
	}
	return err
}

func (s *summary) measure(ctx context.Context, progress io.Writer, rows []summaryRow) (summaryRuns, error) {
	if s.rounds < 1 || len(s.workloads) == 0 {
		return nil, errors.New("there is nothing to compare: ask for at least one round and one workload")
	}
	for _, s.workload.Name = range s.workloads {
		if _, err := s.make(); err != nil {
			return nil, err
		}
	}
	var cases []*summaryRow
	for i := range rows {
		cases = append(cases, &rows[i])
	}
	results, err := rounds.Run(rounds.Plan{Rounds: s.rounds, Shuffle: true}, func(row *summaryRow) (workloadRuns, error) {
		return s.measureAlone(ctx, progress, row)
	}, cases)
	runs := summaryRuns{}
	for row, byRound := range results {
		for _, round := range byRound {
			for name, reports := range round {
				cell := summaryCell{row.title, name}
				runs[cell] = append(runs[cell], reports...)
			}
		}
	}
	return runs, err
}

// workloadRuns has the runs of one system, by workload.
type workloadRuns = map[string][]*runner.Report

// measureAlone starts a system, runs each workload once, and stops the system. So no idle system
// takes CPU time or writes to the disk while another system is measured.
func (s *summary) measureAlone(ctx context.Context, progress io.Writer, row *summaryRow) (runs workloadRuns, err error) {
	alone := row.create()
	err = s.on(ctx, []system{alone}, func() error {
		runs, err = rounds.Run(rounds.Plan{Rounds: 1, Shuffle: true}, func(name string) (*runner.Report, error) {
			s.workload.Name = name
			r, err := s.load.run(ctx, alone, s.clients)
			if errors.Is(err, runner.ErrStalled) { // a result, too
				least := float64(s.length.Microseconds())
				r = &runner.Report{Workload: name, Clients: s.clients, P50Micros: least, P99Micros: least, MaxMicros: least}
			} else if err != nil {
				return nil, err
			}
			return r, printRun(progress, row.title, r)
		}, s.workloads)
		return err
	})
	if err != nil {
		return nil, fmt.Errorf("%s: %w", row.title, err)
	}
	return runs, nil
}

func (s *summary) markdown(rows []summaryRow, runs summaryRuns) string {
	var b strings.Builder
	fmt.Fprintf(&b, "| per second, %d clients | %s | promises |\n", s.clients, strings.Join(s.workloads, " | "))
	fmt.Fprintf(&b, "|---|%s---|\n", strings.Repeat("--:|", len(s.workloads)))
	steal := 0.0
	for _, row := range rows {
		fmt.Fprintf(&b, "| %s |", row.title)
		for _, name := range s.workloads {
			cell := runs[summaryCell{row.title, name}]
			steal = max(steal, rounds.Steal.Of(cell).Max)
			fmt.Fprintf(&b, " %s |", withDeviation(rounds.Ops.Of(cell)))
		}
		fmt.Fprintf(&b, " %s |\n", row.promises)
	}
	fmt.Fprintf(&b, "\nMedians of %d rounds, with the largest deviation of a run if it exceeds %d %%; steal time at most %.1f %%.\n",
		s.rounds, steadyPercent, steal)
	return b.String()
}

// steadyPercent is the deviation from the median up to which the table shows none.
const steadyPercent = 10

// withDeviation formats the median of some rates, and their largest deviation from it.
func withDeviation(rates rounds.Spread) string {
	text := rounded(rates.Median)
	if rates.Median == 0 {
		return text
	}
	percent := math.Round(100 * max(rates.Max-rates.Median, rates.Median-rates.Min) / rates.Median)
	if percent <= steadyPercent {
		return text
	}
	return fmt.Sprintf("%s ±%.0f%%", text, percent)
}

// rounded formats a rate with three significant digits, and commas between the thousands.
func rounded(rate float64) string {
	unit := 1
	for rate >= 1000 {
		rate, unit = rate/10, unit*10
	}
	text := strconv.Itoa(int(rate+0.5) * unit)
	for i := len(text) - 3; i > 0; i -= 3 {
		text = text[:i] + "," + text[i:]
	}
	return text
}
