package main

import (
	"context"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/anodekv/anode/cmd/anode/internal/adminclient"
)

func healthCommand() *cobra.Command {
	var live bool
	cmd := &cobra.Command{
		Use:   "health",
		Short: "Check whether a node is ready",
		Long: `Check whether a node is ready, and print its problems.

A node is ready when all of its replicas take part in their shards and these
shards have a leader. Warnings do not change that: somebody should act before
the node is no longer ready. Nor does a change of members, which is printed. A
node without replicas is ready.

With --live, check only whether the node runs. A node that is not ready
recovers, or waits for other nodes. Do not restart it for that: the recovery
would begin again. The answers are those of /readyz and /livez at the admin
endpoint.

Exit codes:
  0  the node is ready, with or without warnings
  1  the node is not ready, or does not answer`,
		Example: `  anode health
  anode health --live --admin 127.0.0.1:7071`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			addr, err := adminAddress(cmd)
			if err != nil {
				return err
			}
			ask := adminclient.New(addr).Ready
			if live {
				ask = adminclient.New(addr).Live
			}
			h, err := ask(cmd.Context())
			if err != nil {
				return err
			}
			if outputOf(cmd) == "json" {
				if err := printJSON(h); err != nil {
					return err
				}
			}
			if !h.OK {
				return fmt.Errorf("the node at %s is not ready: %s", addr, strings.Join(unreadyLines(h.Problems), "; "))
			}
			if outputOf(cmd) == "text" {
				fmt.Println("ok")
				for _, line := range problemLines(h.Problems) {
					fmt.Println("warning:", line)
				}
				if !live {
					printChangesOf(cmd.Context(), addr)
				}
			}
			return nil
		},
	}
	adminFlags(cmd)
	cmd.Flags().BoolVar(&live, "live", false, "check only whether the node runs")
	return cmd
}

// printChangesOf prints the changes of members in which a node takes part. The node is ready, so it
// is no failure if it does not answer this second question.
func printChangesOf(ctx context.Context, addr string) {
	s, err := adminclient.New(addr).Status(ctx)
	if err != nil {
		return
	}
	for _, line := range changeLines(&s) {
		fmt.Println("change:", line)
	}
}
