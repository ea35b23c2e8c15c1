package main

import (
	"fmt"

	"github.com/spf13/cobra"

	"github.com/anodekv/anode/cmd/anode/internal/config"
	"github.com/anodekv/anode/cmd/anode/internal/membership"
)

func rebalanceCommand() *cobra.Command {
	var cancel bool
	var shards int
	cmd := &cobra.Command{
		Use:        "rebalance",
		SuggestFor: []string{"reshard", "scale", "split"},
		Short:      "Spread replicas over the nodes, or change the number of shards",
		Long: `Spread the replicas over all nodes that are not drained, while the cluster
serves. Run it after nodes have joined with 'anode serve --join'. Shards with
the same members get the same leader, as far as that node has room for them.

No zone gets a majority of a shard where that is possible, the nodes get equal
numbers of replicas, and as few replicas as possible move.

With --replicas, each shard also gets that many members. A shard with one
replica can grow, but it cannot move, and no shard goes back to one.

With --shards, the keys are also spread over that many shards, more or fewer.
Each gets an equal share of the 16,384 hash slots, and as few slots as possible
move. Programs notice a short delay, unless they were built with a version of
anode that cannot follow; the command warns of such clients if it sees them.
Without --shards, it suggests a number if some nodes would have no replica.

With --cancel, end the change that is under way. Shards keep the members and
slots that they have by then, and nodes that still have replicas are no longer
drained.` + changeHelp,
		Example: `  anode rebalance --dry-run
  anode rebalance --replicas 5 --yes
  anode rebalance --shards 8
  anode rebalance --cancel`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if cancel {
				return changeMembers(cmd, membership.Request{Action: membership.Cancel})
			}
			if cmd.Flags().Changed("shards") && (shards < 1 || shards > config.MaxShards) {
				return fmt.Errorf("--shards is %d: must be between 1 and %d", shards, config.MaxShards)
			}
			return changeMembers(cmd, membership.Request{Action: membership.Rebalance, Shards: shards})
		},
	}
	changeFlags(cmd)
	replicasFlag(cmd)
	cmd.Flags().BoolVar(&cancel, "cancel", false, "end the change that is under way")
	cmd.Flags().IntVar(&shards, "shards", 0, "`number` of shards; the default is to keep it")
	cmd.MarkFlagsMutuallyExclusive("shards", "cancel")
	cmd.MarkFlagsMutuallyExclusive("replicas", "cancel")
	return cmd
}
