package main

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/anodekv/anode/cmd/anode/internal/adminclient"
	"github.com/anodekv/anode/internal/printable"
	"github.com/anodekv/anode/shard/admin"
)

func healthCommand() *cobra.Command {
	var live bool
	cmd := &cobra.Command{
		Use:   "health",
		Short: "Check whether a node is ready",
		Long: `Check whether a node is ready, and print its problems.

A node is ready when its shards have a leader, and all of its replicas have
caught up and acknowledge writes. With three or more replicas, any one node may
stop when all nodes are ready. A node with a warning is still ready, but
somebody should act. It also stays ready during a change of members, which is
printed. A node without replicas is ready.

With --live, check only whether the node runs. A node that is not ready
recovers, or waits for other nodes. Do not restart it for that: the recovery
would begin again. The command asks /readyz or /livez at the admin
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
				if outputOf(cmd) == "text" { // one may name the cause, such as a slow disk
					printHealthWarnings(h.Problems)
				}
				return fmt.Errorf("the node at %s is not ready: %s", addr, strings.Join(unreadyLines(h.Problems), "; "))
			}
			if outputOf(cmd) == "text" {
				fmt.Println("ok")
				printHealthWarnings(h.Problems)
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

func printHealthWarnings(all []admin.Problem) {
	for _, line := range problemLines(slices.DeleteFunc(slices.Clone(all), func(p admin.Problem) bool { return p.Severity != admin.Warning })) {
		fmt.Println("warning:", line)
	}
}

// printChangesOf prints the changes of members in which a node takes part. The node is ready, so it
// is no failure if it does not answer this second question.
func printChangesOf(ctx context.Context, addr string) {
	s, err := adminclient.New(addr).Status(ctx)
	if err != nil {
		return
	}
	for _, line := range changeLines(&s) {
		fmt.Println("change:", printable.Line(line))
	}
}
