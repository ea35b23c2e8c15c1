package main

import (
	"cmp"
	"context"

	"github.com/spf13/cobra"

	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/client/extra"
)

func countCommand() *cobra.Command {
	var withBytes bool
	cmd := &cobra.Command{
		Use:   "count [PREFIX]",
		Short: "Count keys",
		Long: `Print how many keys begin with PREFIX, or how many keys there are.

All keys are counted at one point in time. Counting never conflicts with writes.

With --bytes, a tab and the size of these keys and their values follow. No
value is fetched for that.

With -o json, the output is {"keys": ...}, with --bytes also "bytes".

Exit codes:
  0  success, even if there are no keys
  1  failure`,
		Example: `  anode count user/
  anode count --bytes cache/
  anode count`,
		Args: cobra.MaximumNArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			prefix := cmp.Or(args...)
			return withClient(cmd, func(ctx context.Context, db *client.Client) error {
				n, bytes, err := extra.Of(db).CountBytes(ctx, prefix)
				if err != nil {
					return err
				}
				if n == 0 {
					hintAtPattern(prefix)
				}
				if !withBytes {
					return printResult(cmd, map[string]any{"keys": n}, "%d\n", n)
				}
				return printResult(cmd, map[string]any{"keys": n, "bytes": bytes}, "%d\t%d\n", n, bytes)
			})
		},
	}
	clientFlags(cmd, totalTimeout)
	cmd.Flags().BoolVar(&withBytes, "bytes", false, "also print the size of the keys and values")
	return cmd
}
