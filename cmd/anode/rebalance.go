package main

import (
	"github.com/spf13/cobra"

	"github.com/anodekv/anode/cmd/anode/internal/membership"
)

func rebalanceCommand() *cobra.Command {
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
			return changeMembers(cmd, membership.Request{Action: membership.Rebalance})
		},
	}
	changeFlags(cmd)
	replicasFlag(cmd)
	cmd.Flags().BoolVar(&cancel, "cancel", false, "end the change that is under way")
	cmd.MarkFlagsMutuallyExclusive("replicas", "cancel")
	return cmd
}
