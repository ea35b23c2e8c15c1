package main

import (
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/anodekv/anode/cmd/anode/internal/membership"
	"github.com/anodekv/anode/cmd/anode/internal/overview"
	"github.com/anodekv/anode/internal/parse"
)

func nodeCommand() *cobra.Command {
	cmd := parentCommand("node", "List, drain and remove nodes", `List, drain and remove the nodes of a cluster.

To add one, start it with 'anode serve --join', and run 'anode rebalance'.`)
	cmd.AddCommand(nodeListCommand(),
		nodeChangeCommand(membership.Drain, "Move all replicas of nodes to other nodes", `Move all replicas of some nodes to other nodes, while the cluster serves. The
nodes may be down. They stay in the cluster, and get no replicas until
'anode node undrain'. Other replicas move only out of a zone that has a majority
of their shard.`),
		nodeChangeCommand(membership.Undrain, "Let drained nodes have replicas again", `Let drained nodes have replicas again. This moves nothing: run 'anode rebalance'
afterwards. To stop a drain that is under way, use 'anode rebalance --cancel'.`),
		nodeChangeCommand(membership.Remove, "Drain nodes, and take them out of the cluster", `Drain some nodes, and then take them out of the cluster. The nodes may be down.
A removed node that runs stops by itself. Its name can be used again, with an
empty data directory.

The nodes are removed only if the command is still running when they are
drained. If it was interrupted, run it again.`))
	return cmd
}

func nodeListCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "list",
		Short: "List the nodes of the cluster",
		Long: `List the nodes of the cluster. Any credential will do.

  REPLICAS  shards of which the node is a member
  LEADS     shards that it leads
  DATA      memory that its data takes
  ROOM      memory that is left for more data
  STATE     ready, not ready or silent; and whether it is copying a shard,
            draining, or drained and without replicas

With -o json, print one line for each node.

Exit codes:
  0  success, also if nodes do not answer
  1  failure`,
		Example: `  anode node list
  anode node list -o json | jq -r 'select(.replicas == 0).node'`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			ctx, stop := untilSignal(cmd)
			defer stop()
			return inspectCluster(ctx, cmd, func(c *overview.Cluster) error {
				if outputOf(cmd) == "text" {
					_, err := fmt.Println(strings.Join(c.NodeTable(), "\n"))
					return err
				}
				for i := range c.Nodes {
					if err := printJSON(&c.Nodes[i]); err != nil {
						return err
					}
				}
				return nil
			})
		},
	}
	searchFlags(cmd)
	return cmd
}

func nodeChangeCommand(action membership.Action, short, long string) *cobra.Command {
	cmd := &cobra.Command{
		Use:     string(action) + " NAME...",
		Short:   short,
		Long:    long + changeHelp,
		Example: fmt.Sprintf("  anode node %s n4\n  anode node %[1]s n1 n2 --yes", action),
		Args:    cobra.MinimumNArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			for _, arg := range args {
				if len(parse.List(arg)) == 0 {
					return fmt.Errorf("%q is not the name of a node: 'anode node list' shows them", arg)
				}
			}
			return changeMembers(cmd, membership.Request{Action: action, Nodes: args})
		},
	}
	if changeFlags(cmd); action != membership.Undrain {
		replicasFlag(cmd)
	}
	return cmd
}
