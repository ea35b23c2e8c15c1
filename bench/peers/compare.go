package main

import (
	"context"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/anodekv/anode/bench/launch"
	"github.com/anodekv/anode/bench/runner"
	"github.com/anodekv/anode/bench/runner/rounds"
)

// comparison alternates short runs of two systems.
type comparison struct {
	load
	clients []int
	pairs   int
}

func compareCommand() *cobra.Command {
	c, opts := comparison{}, options{}
	base, other := "", ""
	cmd := &cobra.Command{
		Use:   "compare",
		Short: "Alternate runs of two systems and print the medians of the ratios of their pairs",
		Long: "Alternate runs of two systems and print the medians of the ratios of their pairs.\n" +
			"A system compared with itself shows how much of a difference is noise.",
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			a, b, err := pickTwo(opts, base, other)
			if err != nil {
				return err
			}
			return c.run(cmd.Context(), cmd.OutOrStdout(), a, b)
		},
	}
	cmd.Flags().StringVar(&base, "base", "raft", "the system that ratios are relative to")
	cmd.Flags().StringVar(&other, "system", "raft", "the system that is compared with it")
	cmd.Flags().IntSliceVar(&c.clients, "clients", []int{1, 64}, "clients in a closed loop, one comparison each")
	cmd.Flags().IntVar(&c.pairs, "pairs", 5, "runs of each system")
	c.load.flags(cmd, 3*time.Second)
	opts.flags(cmd)
	return cmd
}

// pickTwo returns two systems that can run side by side, even if both are anode.
func pickTwo(opts options, base, other string) (a, b system, err error) {
	a, err = pick(systems(opts, base, other), base)
	if err != nil {
		return nil, nil, err
	}
	opts.anode.Port = launch.DefaultPort + 1000
	b, err = pick(systems(opts, base, other), other)
	return a, b, err
}

func pick(all []system, name string) (system, error) {
	var names []string
	for _, s := range all {
		if s.Name() == name {
			return s, nil
		}
		names = append(names, s.Name())
	}
	return nil, fmt.Errorf("no system is called %q: choose one of %s", name, strings.Join(names, ", "))
}

func (c *comparison) run(ctx context.Context, w io.Writer, base, other system) error {
	if c.pairs < 1 {
		return fmt.Errorf("%d pairs leave nothing to compare: ask for one or more", c.pairs)
	}
	both := []system{base, other}
	return c.on(ctx, both, func() error {
		for _, clients := range c.clients {
			runs, err := rounds.Run(rounds.Plan{Rounds: c.pairs}, func(s system) (*runner.Report, error) {
				r, err := c.load.run(ctx, s, clients)
				if err != nil {
					return nil, err
				}
				return r, printRun(w, s.Name(), r)
			}, both)
			if err != nil {
				return err
			}
			ratio := func(f rounds.Figure) float64 { return f.Ratios(runs[other], runs[base]).Median }
			if _, err := fmt.Fprintf(w, "%s over %s, %d clients, medians of %d pairs: op/s x%.2f, p50 x%.2f, p99 x%.2f, cpu per op x%.2f; steal at most %.1f %%\n",
				other.Name(), base.Name(), clients, c.pairs, ratio(rounds.Ops), ratio(rounds.P50), ratio(rounds.P99), ratio(rounds.CPU),
				rounds.Steal.Of(runs[base], runs[other]).Max); err != nil {
				return err
			}
		}
		return nil
	})
}
