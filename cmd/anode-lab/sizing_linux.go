package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os/exec"
	"slices"

	"github.com/spf13/cobra"

	"github.com/anodekv/anode/bench/sizing"
	"github.com/anodekv/anode/bench/workload"
)

func sizingCommand() *cobra.Command {
	var p sizing.Plan
	var output string
	cmd := &cobra.Command{
		Use:   "sizing",
		Short: "Measure loads, restarts and copies of much data, beside Redis",
		Long: `Measure three nodes with one shard and encryption, without offloads, and Redis with two replicas and
an append-only file. They run in turns on loopback, with random values and with files in $TMPDIR.

  load_s               bulk load in batches of 256 kB, until all three servers have it
  memory_mb, disk_mb   resident memory and files of a server after the load, on average
  start_s              start of a follower until it has loaded its data, beside a steady writer
  start_checkpoint_s   start of a follower from a checkpoint, until it is ready
  missed_mb            keys and values that were written from its stop until then
  received_per_missed  bytes that it gets until it is in step, less later writes, per missed byte
  copy_s               start of an emptied follower until it is ready and in step, without load
  peak_puts_per_s      throughput of 64 callers
  p99_ms, p99_copy_ms  p99 of puts at a third of that rate, without a copy and during one
  p99_copy_ratio       the second divided by the first
  reshard_s            "anode rebalance --shards 2", until the slots have moved
  steal_percent        processor time that the hypervisor gave to other guests

Each result goes to standard error at once. Ratios compare results of the same round. After an
interrupt the command reports the complete rounds. It needs redis-server 7 or later, and by default
24 GiB of memory and 30 GB of disk. It needs no root.`,
		Example: "  anode-lab sizing\n  anode-lab sizing --keys 10000000 --value-bytes 16 --rounds 1 -o json",
		Args:    cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) (err error) {
			p.Keys = slices.Compact(slices.Sorted(slices.Values(p.Keys)))
			switch {
			case output != "text" && output != "json":
				return fmt.Errorf("--output is %q: must be text or json", output)
			case len(p.Keys) == 0 || p.Keys[0] < 10 || slices.Max(p.Keys) > 1e9:
				return fmt.Errorf("--keys is %v: must be numbers from 10 to 1000000000", p.Keys)
			case p.ValueBytes < 1 || p.ValueBytes > workload.MaxValueBytes:
				return fmt.Errorf("--value-bytes is %d: must be from 1 to %d", p.ValueBytes, workload.MaxValueBytes)
			case p.Rounds < 1:
				return fmt.Errorf("--rounds is %d: must be at least 1", p.Rounds)
			}
			if p.Redis, err = exec.LookPath("redis-server"); err != nil {
				return fmt.Errorf("install Redis 7 or later for the comparison: %w", err)
			}
			return withProgram(cmd.Context(), &p.Anode, func(ctx context.Context) error {
				result, err := sizing.Measure(ctx, p, cmd.ErrOrStderr())
				if err != nil && ctx.Err() != nil {
					err = errors.New("interrupted, so only complete rounds are reported")
				}
				switch {
				case result.Rounds == 0:
					return err
				case output == "json":
					return errors.Join(err, json.NewEncoder(cmd.OutOrStdout()).Encode(result))
				}
				return errors.Join(err, result.Text(cmd.OutOrStdout()))
			})
		},
	}
	f := cmd.Flags()
	f.IntSliceVar(&p.Keys, "keys", []int{200_000, 2_000_000}, "numbers of keys")
	f.IntVar(&p.ValueBytes, "value-bytes", 1000, "size of each value")
	f.IntVar(&p.Rounds, "rounds", 5, "number of runs of each system and size")
	f.StringVar(&p.Anode, "program", "", "path of the anode binary; the default is to build it from this tree")
	f.StringVarP(&output, "output", "o", "text", "output format: text or json")
	return cmd
}
