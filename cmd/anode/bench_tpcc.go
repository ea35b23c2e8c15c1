package main

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"slices"

	"github.com/spf13/cobra"

	"github.com/anodekv/anode/bench/runner"
	"github.com/anodekv/anode/bench/tpcc"
	"github.com/anodekv/anode/client"
)

const (
	maxWarehouses      = 10_000
	minItems, maxItems = 100, 10_000_000
)

var tpccWorkloads = []string{"tpcc", "tpcc-untagged"}

func (b *bench) isTPCC() bool { return slices.Contains(tpccWorkloads, b.workload.Name) }

// checkTPCC checks the flags that mean something else, or nothing, with TPC-C or without it.
func (b *bench) checkTPCC(cmd *cobra.Command) error {
	foreign := []string{"warehouses", "stock-reader"}
	if b.isTPCC() {
		foreign = []string{"distribution", "insert-order", "value-bytes"}
	}
	switch i := slices.IndexFunc(foreign, cmd.Flags().Changed); {
	case i >= 0:
		return fmt.Errorf("--%s does not apply to --workload %s", foreign[i], b.workload.Name)
	case b.warehouses < 1 || b.warehouses > maxWarehouses:
		return fmt.Errorf("--warehouses is %d: must be between 1 and %d", b.warehouses, maxWarehouses)
	case b.isTPCC() && (b.workload.Keys < minItems || b.workload.Keys > maxItems):
		return fmt.Errorf("--keys is %d: the number of items must be between %d and %d", b.workload.Keys, minItems, maxItems)
	}
	return nil
}

// runTPCC loads, measures and checks. It prints the figures even if the books are wrong.
func (b *bench) runTPCC(ctx context.Context, dbs []*client.Client, times runner.Config) error {
	cfg := tpcc.Config{Config: times, Terminals: b.clients, DBs: dbs, Seed: b.workload.Seed, StockReader: b.stockReader,
		Company: tpcc.Company{Warehouses: b.warehouses, Items: int64(b.workload.Keys), Tagged: b.workload.Name == "tpcc"}}
	if b.attempts > 0 {
		cfg.Options = []client.Option{client.Attempts(int(b.attempts))}
	}
	if !b.noLoad {
		fmt.Fprintln(cfg.Progress, "loading the warehouses")
		if err := cfg.Load(ctx, dbs[0], cfg.Seed, cfg.Timeout); err != nil {
			return err
		}
	}
	fastCommits, fastReads := percent(dbs, (*client.Client).EarlyCommits), percent(dbs, countFastReads)
	report, err := tpcc.Run(ctx, cfg)
	if err != nil {
		return err
	}
	report.FastCommitPercent, report.FastReadPercent = fastCommits(), fastReads()
	fmt.Fprintln(cfg.Progress, "checking the books")
	err = report.Check(ctx, dbs[0], cfg.Timeout)
	if report.Missing > 0 {
		fmt.Fprintf(os.Stderr, "warning: %d acknowledged transactions are missing, which only a power cut or a loss of data explains\n", report.Missing)
	}
	return cmp.Or(err, b.print(report.Report, report), report.Err())
}
