package main

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/anodekv/anode/bench/launch"
	"github.com/anodekv/anode/bench/netns"
	"github.com/anodekv/anode/bench/peers/internal/latency"
	"github.com/anodekv/anode/bench/runner/rounds"
)

// builtPrograms names the directory with anode and plot, for the process that has no network.
const builtPrograms = "PEERS_PROGRAMS"

func init() { linuxCommands = append(linuxCommands, latencyCommand) }

func latencyCommand() *cobra.Command {
	s, delay := summary{workloads: []string{"get", "put", "rmw2"}, clients: 1}, time.Millisecond
	cmd := &cobra.Command{
		Use:   "latency DIR",
		Short: "Draw the latencies of all systems on a network with delay, for the README",
		Long: "Measure a read, a write and a transaction of one caller, for the systems of \"peers table\".\n" +
			"They run in a network namespace that delays each packet, which needs root.\n" +
			"DIR gets latency.png, latency.svg, and the figures in latency.json.",
		Args: cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			if os.Geteuid() != 0 {
				return errors.New("a network with delay needs root")
			}
			if err := os.MkdirAll(args[0], 0o755); err != nil {
				return err
			}
			programs := os.Getenv(builtPrograms)
			if programs == "" {
				return s.isolate(cmd.Context())
			}
			network, err := netns.DelayLoopback(cmd.Context(), delay)
			if err != nil {
				return err
			}
			defer network.Close()
			rows := summaryRows(s.dir, cmp.Or(s.program, filepath.Join(programs, "anode")))
			rows = slices.DeleteFunc(rows, func(r summaryRow) bool { return r.title == separateTitle }) // there is one caller
			runs, err := s.measure(cmd.Context(), cmd.ErrOrStderr(), rows)
			if err != nil {
				return err
			}
			file := filepath.Join(args[0], latency.File)
			text, _ := json.MarshalIndent(s.latencies(delay, rows, runs), "", "  ") // it has only finite numbers
			if err := os.WriteFile(file, text, 0o644); err != nil {
				return err
			}
			plot := exec.CommandContext(cmd.Context(), filepath.Join(programs, "plot"), file)
			plot.Stdout, plot.Stderr = cmd.OutOrStdout(), cmd.ErrOrStderr()
			return plot.Run()
		},
	}
	s.flags(cmd, 2000)
	cmd.Flags().DurationVar(&delay, "delay", delay, "delay of each packet; a round trip takes twice as long")
	return cmd
}

// isolate builds the programs while modules can be downloaded. Then it runs this command again, in
// a network namespace.
func (s *summary) isolate(ctx context.Context) error {
	dir, err := os.MkdirTemp("", "peers-programs-")
	if err != nil {
		return err
	}
	defer func() { _ = os.RemoveAll(dir) }()
	if _, err = launch.Build(ctx, "bench/peers/plot", dir); err == nil && s.program == "" {
		_, err = launch.Build(ctx, "cmd/anode", dir)
	}
	if err := cmp.Or(err, os.Setenv(builtPrograms, dir)); err != nil {
		return err
	}
	if _, code, err := netns.Isolate(); err != nil || code != 0 {
		return cmp.Or(err, errors.New("the measurement has failed"))
	}
	return nil
}

func (s *summary) latencies(delay time.Duration, rows []summaryRow, runs summaryRuns) latency.Result {
	r := latency.Result{RoundTripMicros: float64(2 * delay.Microseconds())}
	for _, row := range rows {
		system := latency.System{Title: row.title, Micros: map[string]rounds.Spread{}}
		for _, name := range s.workloads {
			cell := runs[summaryCell{row.title, name}]
			system.Micros[name], r.StealPercent = rounds.P50.Of(cell), max(r.StealPercent, rounds.Steal.Of(cell).Max)
		}
		r.Systems = append(r.Systems, system)
	}
	return r
}
