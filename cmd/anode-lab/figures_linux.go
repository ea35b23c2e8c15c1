package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/anodekv/anode/bench/netns"
	"github.com/anodekv/anode/bench/torture"
)

func figuresCommand() *cobra.Command {
	cfg := torture.FiguresConfig{}
	var report, tortured string
	cmd := &cobra.Command{
		Use:   "figures",
		Short: "Measure the cost of failures",
		Long: `Measure the cost of failures in a cluster of three nodes with two shards, default settings and
offloads: write unavailability after a leader crash, false elections under load, the recovery time
of a node, the locks of crashed clients, and the throughput under packet loss and during rolling
restarts. The part "addresses" restarts all nodes at new addresses, and "drains" moves all replicas
of a node under load. "moves" goes from two shards to three and back under load, which moves a third
of the keys. "tag" does that with one replica, and with all keys and writes in one hash tag. These
four parts alternate with runs without the change.

The last line of the output is JSON. --report writes a page with the version, the machine and the
seed. Run it on an idle machine. It needs root, ip and nft.`,
		Example: "  anode-lab figures --report figures.md\n  anode-lab figures --parts restarts --keys 100000 --restarts 1\n" +
			"  anode-lab figures --parts addresses,drains\n  anode-lab figures --parts moves,tag --pairs 1\n" +
			"  anode-lab torture --for 1h --seeds 25 -o json > torture.json; anode-lab figures --torture torture.json --report figures.md",
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if cfg.Losses < 1 || cfg.Orphans < 1 || cfg.Restarts < 1 || cfg.Keys < 1 || cfg.Pairs < 1 || cfg.Load < time.Second {
				return errors.New("--losses, --orphans, --restarts, --pairs and --keys must be at least 1, and --load at least 1s")
			}
			var survived *torture.Sums
			if tortured != "" {
				runs, err := torture.ReadReports(tortured)
				if err != nil {
					return err
				}
				survived = new(torture.SumUp(runs))
			}
			inside, code, err := netns.Isolate()
			if err != nil {
				return err
			}
			if !inside {
				os.Exit(code)
			}
			cfg.Log = cmd.ErrOrStderr()
			return withProgram(cmd.Context(), &cfg.Program, func(ctx context.Context) error {
				out, err := torture.Measure(ctx, cfg)
				if err != nil {
					return err
				}
				out.Survived = survived
				return printFigures(out, report, cmd)
			})
		},
	}
	f := cmd.Flags()
	f.StringSliceVar(&cfg.Parts, "parts", torture.FigureParts(), "parts to measure")
	f.IntVar(&cfg.Losses, "losses", 30, "number of leader crashes")
	f.IntVar(&cfg.Orphans, "orphans", 10, "number of client crashes")
	f.IntVar(&cfg.Keys, "keys", 1_000_000, "number of keys in a restarted or drained node, and of keys of 1 kB for moves")
	f.IntVar(&cfg.Pairs, "pairs", 5, "number of drains, of moves, and of restarts at new addresses")
	f.IntVar(&cfg.Restarts, "restarts", 3, "number of node restarts")
	f.DurationVar(&cfg.Load, "load", 10*time.Second, "duration of each throughput measurement")
	f.Uint64Var(&cfg.Seed, "seed", 1, "random seed")
	f.StringVar(&cfg.Name, "name", "figures", "name of the clusters")
	f.StringVar(&cfg.Program, "program", "", "path of the anode binary; the default is to build it from this tree")
	f.StringVar(&report, "report", "", "write a Markdown page to this file")
	f.StringVar(&tortured, "torture", "", "output of anode-lab torture -o json, to be summed up in the page")
	return cmd
}

func printFigures(out *torture.Figures, report string, cmd *cobra.Command) error {
	if report != "" {
		var given strings.Builder
		cmd.Flags().Visit(func(f *pflag.Flag) {
			if !slices.Contains([]string{"report", "program", "name", "torture"}, f.Name) {
				fmt.Fprintf(&given, " --%s %s", f.Name, strings.Trim(f.Value.String(), "[]"))
			}
		})
		if err := out.Write(report, "go run ./cmd/anode-lab figures"+given.String()); err != nil {
			return errors.Join(err, json.NewEncoder(cmd.OutOrStdout()).Encode(out)) // the figures have taken long
		}
	}
	return json.NewEncoder(cmd.OutOrStdout()).Encode(out)
}
