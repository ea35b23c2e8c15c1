package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/anodekv/anode/bench/internal/rounds"
	"github.com/anodekv/anode/bench/runner"
	"github.com/anodekv/anode/internal/test/launch"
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
	system
	title, promises string
}

func (r summaryRow) Name() string { return r.title }

// summaryCell is one figure of the table.
type summaryCell struct {
	row      summaryRow
	workload string
}

// summaryRuns has the runs of each figure.
type summaryRuns = map[summaryCell][]*runner.Report

// separateClients gives each caller of the default table a client of its own.
const separateClients, separateTitle = 64, "anode, 1 shard, separate clients"

// summaryRows returns the systems of the table. They have no options, so that the promises hold.
func summaryRows(dir, anodeProgram string) []summaryRow {
	dir, port := cmp.Or(dir, os.TempDir()), launch.DefaultPort-100
	anode := func(shards int, durability string, connections int) system {
		port += 100
		return newAnodeSystem(launch.Cluster{Shards: shards, Port: port, Durability: durability, Parent: dir, Program: anodeProgram,
			Key: launch.NewKey()}, connections)
	}
	return []summaryRow{
		{anode(4, "async", 1), "anode, 4 shards", "strictly serializable across shards; a power loss takes up to 100 ms"},
		{anode(1, "async", 1), "anode, 1 shard", "the same in one shard"},
		{anode(1, "async", separateClients), separateTitle, "the same"},
		{newRaftSystem(raftOptions{conns: 1, maxAppendEntries: raftAppendEntries}), "hashicorp/raft", "strictly serializable, one shard; nothing is on disk"},
		{newRedisSystem(dir, 1), "Redis, `WAIT 1`", "one shard; a failover can lose acknowledged writes and show old values; syncs once a second"},
		{anode(4, "sync", 1), "anode, 4 shards, `sync`", "strictly serializable across shards; survives a power loss"},
		{anode(1, "sync", 1), "anode, 1 shard, `sync`", "the same in one shard"},
		{&postgresSystem{parent: dir}, "PostgreSQL", "one shard, with row locks; survives a power loss; failover needs another program"},
		{newEtcdSystem(dir), "etcd", "strictly serializable, one shard; syncs each write, so it survives a power loss"},
	}
}

func tableCommand() *cobra.Command {
	var s summary
	cmd := &cobra.Command{
		Use:   "table",
		Short: "Compare anode with hashicorp/raft, etcd, PostgreSQL and Redis, and print the table of the README",
		Long: "Compare anode with hashicorp/raft, etcd, PostgreSQL and Redis, and print the table of the README.\n" +
			"In each round, all systems run each workload, in random order. The table has the medians\n" +
			"of the rounds. Standard error shows each run. Redis and PostgreSQL must be installed.",
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return s.run(cmd.Context(), cmd.OutOrStdout(), cmd.ErrOrStderr(), summaryRows(s.dir, s.program))
		},
	}
	f := cmd.Flags()
	f.StringSliceVar(&s.workloads, "workload", []string{"put", "get", "rmw2", "hot-transfer", "hot-add", "retwis"}, "workloads, one column each")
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

func (s *summary) measure(ctx context.Context, progress io.Writer, rows []summaryRow) (runs summaryRuns, err error) {
	if s.rounds < 1 || len(s.workloads) == 0 {
		return nil, errors.New("there is nothing to compare: ask for at least one round and one workload")
	}
	var groups [][]summaryCell
	for _, s.workload.Name = range s.workloads {
		if _, err := s.make(); err != nil {
			return nil, err
		}
		var column []summaryCell
		for _, row := range rows {
			column = append(column, summaryCell{row, s.workload.Name})
		}
		groups = append(groups, column)
	}
	var systems []system
	for _, row := range rows {
		systems = append(systems, row)
	}
	err = s.on(ctx, systems, func() error {
		runs, err = rounds.Run(rounds.Plan{Rounds: s.rounds, Shuffle: true}, func(c summaryCell) (*runner.Report, error) {
			s.workload.Name = c.workload
			r, err := s.load.run(ctx, c.row, s.clients)
			if errors.Is(err, runner.ErrStalled) { // a result, too
				least := float64(s.length.Microseconds())
				r = &runner.Report{Workload: c.workload, Clients: s.clients, P50Micros: least, P99Micros: least, MaxMicros: least}
			} else if err != nil {
				return nil, err
			}
			return r, printRun(progress, c.row.title, r)
		}, groups...)
		return err
	})
	return runs, err
}

func (s *summary) markdown(rows []summaryRow, runs summaryRuns) string {
	var b strings.Builder
	fmt.Fprintf(&b, "| per second, %d clients | %s | promises |\n", s.clients, strings.Join(s.workloads, " | "))
	fmt.Fprintf(&b, "|---|%s---|\n", strings.Repeat("--:|", len(s.workloads)))
	steal := 0.0
	for _, row := range rows {
		fmt.Fprintf(&b, "| %s |", row.title)
		for _, name := range s.workloads {
			cell := runs[summaryCell{row, name}]
			steal = max(steal, rounds.Steal.Of(cell).Max)
			fmt.Fprintf(&b, " %s |", rounded(rounds.Ops.Of(cell).Median))
		}
		fmt.Fprintf(&b, " %s |\n", row.promises)
	}
	fmt.Fprintf(&b, "\nMedians of %d rounds; steal time at most %.1f %%.\n", s.rounds, steal)
	return b.String()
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
