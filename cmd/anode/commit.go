package main

import (
	"github.com/spf13/cobra"

	"github.com/anodekv/anode/cmd/anode/internal/adminclient"
	"github.com/anodekv/anode/shard/admin"
)

func commitCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "commit tapir|log",
		Short: "Choose how running nodes commit transactions",
		Long: `Choose how running nodes commit transactions. Clients do not notice.

  tapir  a transaction is committed when all replicas have received it, which
         takes one round trip
  log    the leader replicates it first, which takes another round trip

Only the choice of the node that leads a shard matters. A node that restarts
does what its configuration file says.` + onItsHost + severalNodes + `

Exit codes:
  0  success
  1  failure at one node or more`,
		Example: `  anode commit tapir
  anode commit log --admin 127.0.0.1:7070,127.0.0.1:7071`,
		ValidArgs: []string{admin.CommitTapir, admin.CommitLog},
		Args:      choiceArgument,
		RunE: func(cmd *cobra.Command, args []string) error {
			addrs, err := adminAddresses(cmd)
			if err != nil {
				return err
			}
			return askNodes(addrs, func(node *adminclient.Client) error {
				if err := node.SetCommit(cmd.Context(), args[0]); err != nil {
					return err
				}
				return printResult(cmd, map[string]string{"admin": node.Addr, "commit": args[0]}, "node at %s: commit: %s\n", node.Addr, args[0])
			})
		},
	}
	adminFlags(cmd)
	return cmd
}
