package main

import (
	"context"
	"fmt"
	"os"

	"github.com/spf13/cobra"

	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/internal/parse"
	"github.com/anodekv/anode/txn"
)

func addCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "add KEY NUMBER",
		Short: "Add to a number",
		Long: `Add NUMBER to the integer that KEY holds, and print the sum.

A missing key counts as 0. Integers are stored as decimal text and must fit 64
bits. The shard adds, so other clients can add to the same key at the same time
without conflicts. Write "--" before a negative number.` + recordHelp + fmt.Sprintf(writeExitCodes, ""),
		Example: `  anode add visits 1
  anode add -- stock -5`,
		Args: cobra.ExactArgs(2),
		RunE: func(cmd *cobra.Command, args []string) error {
			delta, err := parse.Int(args[1])
			if err != nil {
				return fmt.Errorf("%q is not an integer of 64 bits: %w", args[1], err)
			}
			return withWrite(cmd, args[:1], func(ctx context.Context, db *client.Client) error {
				sum, err := db.Add(ctx, args[0], delta)
				if err != nil {
					return err
				}
				if outputOf(cmd) == "json" {
					return printRecords(os.Stdout, outputOf(cmd), record{key: args[0], result: "stored", value: txn.Number(sum)})
				}
				_, err = fmt.Println(sum)
				return err
			})
		},
	}
	clientFlags(cmd, totalTimeout)
	return cmd
}

func appendCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "append KEY VALUE",
		Short: "Append to a value",
		Long: `Append VALUE to the value of KEY. A missing key counts as empty.

If VALUE is "-", it is read from standard input. Write "--" before a value that
begins with a dash.` + recordHelp + fmt.Sprintf(writeExitCodes, ""),
		Example: `  anode append names ann,
  date | anode append log -`,
		Args: cobra.ExactArgs(2),
		RunE: func(cmd *cobra.Command, args []string) error { return storeValue(cmd, args, (*client.Client).Append) },
	}
	clientFlags(cmd, totalTimeout)
	return cmd
}
