package main

import (
	"context"
	"errors"
	"fmt"
	"os"

	"github.com/spf13/cobra"

	"github.com/anodekv/anode/client"
)

func casCommand() *cobra.Command {
	var absent, remove bool
	cmd := &cobra.Command{
		Use: `cas KEY OLD NEW
  anode cas --absent KEY NEW
  anode cas --delete KEY OLD`,
		Short: "Set a key if it has an expected value",
		Long: `Compare and swap: set KEY to NEW if its value is OLD.

With --absent, set KEY to NEW if it does not exist. With --delete, delete KEY
if its value is OLD.` + ttlHelp + recordHelp + fmt.Sprintf(writeExitCodes, "  2  the value is not the expected one; nothing was changed\n"),
		Example: `  anode cas --absent --ttl 30s lock me
  anode cas lock me you
  anode cas --delete lock you`,
		DisableFlagsInUseLine: true,
		Args: func(cmd *cobra.Command, args []string) error {
			if absent || remove {
				return cobra.ExactArgs(2)(cmd, args)
			}
			return cobra.ExactArgs(3)(cmd, args)
		},
		RunE: func(cmd *cobra.Command, args []string) error {
			var before, after []byte // nil if the key does not exist
			if !absent {
				before = []byte(args[1])
			}
			if !remove {
				after = []byte(args[len(args)-1])
			}
			expiry, err := ttlOption(cmd)
			if err != nil {
				return err
			}
			return withWrite(cmd, args[:1], func(ctx context.Context, db *client.Client) error {
				err := db.Update(ctx, func(ctx context.Context, tx *client.Txn) error {
					return tx.CompareAndSwap(ctx, args[0], before, after, expiry)
				})
				switch {
				case err == nil:
					return printRecords(os.Stdout, outputOf(cmd), record{key: args[0], result: "swapped"})
				case !errors.Is(err, client.ErrConditionFailed):
					return err
				}
				return errors.Join(printRecords(os.Stdout, outputOf(cmd), record{key: args[0], result: "differs"}), unexpected(args[0], absent))
			})
		},
	}
	clientFlags(cmd, totalTimeout)
	cmd.Flags().BoolVar(&absent, "absent", false, "expect that the key does not exist")
	cmd.Flags().BoolVar(&remove, "delete", false, "delete the key")
	cmd.MarkFlagsMutuallyExclusive("absent", "delete")
	ttlFlag(cmd)
	cmd.MarkFlagsMutuallyExclusive("ttl", "delete")
	return cmd
}

func unexpected(key string, absent bool) error {
	if absent {
		return errNo{fmt.Errorf("%.64q exists; nothing was changed", key)}
	}
	return errNo{fmt.Errorf("%.64q has another value; nothing was changed", key)}
}
