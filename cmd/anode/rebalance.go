package main

import (
	"fmt"

	"github.com/spf13/cobra"

	"github.com/anodekv/anode/cmd/anode/internal/membership"
	"github.com/anodekv/anode/shard"
)

func rebalanceCommand() *cobra.Command {
	var replicas int
	var cancel bool
	cmd := &cobra.Command{
		Use:   "rebalance",
		Short: "Spread replicas and leaders over the nodes",
		Long: `Spread the replicas and leaders over all nodes that are not drained, while the
cluster serves. Run it after nodes have joined with 'anode serve --join'.

No zone gets a majority of a shard where that is possible, the nodes get equal
numbers of replicas, and as few replicas as possible move.

With --replicas, each shard also gets that many members. A shard with one
replica can grow, but it cannot move, and no shard goes back to one.

With --cancel, end the change that is under way. Shards keep the members that
they have by then, and nodes that still have replicas are no longer drained.` + changeHelp,
		Example: `  anode rebalance --dry-run
  anode rebalance --replicas 5 --yes
  anode rebalance --cancel`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if cancel {
				return changeMembers(cmd, membership.Request{Action: membership.Cancel})
			}
			if cmd.Flags().Changed("replicas") && (replicas < 1 || replicas > shard.MaxReplicas || replicas%2 == 0) {
				return fmt.Errorf("--replicas is %d: must be 1, 3, 5, 7 or 9; an even number survives no more failures than the one below", replicas)
			}
			return changeMembers(cmd, membership.Request{Action: membership.Rebalance, Replicas: replicas})
		},
	}
	changeFlags(cmd)
	cmd.Flags().IntVar(&replicas, "replicas", 0, "`number` of members of each shard; the default is to keep it")
	cmd.Flags().BoolVar(&cancel, "cancel", false, "end the change that is under way")
	cmd.MarkFlagsMutuallyExclusive("replicas", "cancel")
	return cmd
}
