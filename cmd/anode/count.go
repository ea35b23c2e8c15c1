package main

import (
	"cmp"
	"context"

	"github.com/spf13/cobra"

	"github.com/anodekv/anode/client"
)

func countCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "count [PREFIX]",
		Short: "Count keys",
		Long: `Print how many keys begin with PREFIX, or how many keys there are.

The number is that of one point in time. Counting never conflicts with writes.

With -o json, the output is {"keys": ...}.

Exit codes:
  0  success, even if there are no keys
  1  failure`,
		Example: `  anode count user/
  anode count`,
		Args: cobra.MaximumNArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			prefix := cmp.Or(args...)
			return withClient(cmd, func(ctx context.Context, db *client.Client) error {
				n, err := db.Count(ctx, prefix)
				if err != nil {
					return err
				}
				if n == 0 {
					hintAtPattern(prefix)
				}
				return printResult(cmd, map[string]any{"keys": n}, "%d\n", n)
			})
		},
	}
	clientFlags(cmd, totalTimeout)
	return cmd
}
