package main

import (
	"context"
	"fmt"
	"os"
	"time"

	"github.com/spf13/cobra"

	"github.com/anodekv/anode/client"
)

func deleteCommand() *cobra.Command {
	var prefix prefixFlag
	cmd := &cobra.Command{
		Use:   "delete KEY...",
		Short: "Delete keys",
		Long: `Delete one or more keys in one transaction.

It is not an error if a key does not exist. Keys have no wildcards.

With --prefix, delete all keys that begin with the argument, and print how many.
The prefix must not be empty. This takes one transaction for each 1,000 keys or
fewer, and --timeout limits each. After a failure, some keys may be deleted:
run the command again. Keys that other clients write meanwhile can stay.` + recordHelp + fmt.Sprintf(writeExitCodes, ""),
		Example: `  anode delete greeting
  anode delete user/ann user/bob
  anode delete --prefix user/`,
		Args: func(cmd *cobra.Command, args []string) error {
			if cmd.Flags().Changed("prefix") {
				_, err := prefix.prefixes(args)
				return err
			}
			return cobra.MinimumNArgs(1)(cmd, args)
		},
		RunE: func(cmd *cobra.Command, keys []string) error {
			if cmd.Flags().Changed("prefix") {
				prefixes, _ := prefix.prefixes(keys) // Args has checked them
				return withLongClient(cmd, func(ctx context.Context, db *client.Client, timeout time.Duration) error {
					return deletePrefixes(ctx, cmd, db, timeout, prefixes)
				})
			}
			return withWrite(cmd, keys, func(ctx context.Context, db *client.Client) error {
				hint, err := hintAtPrefix(ctx, cmd, db, keys)
				if err != nil {
					return err
				}
				fmt.Fprint(os.Stderr, hint)
				if err := deleteKeys(ctx, db, keys); err != nil {
					return err
				}
				for _, key := range keys {
					if err := printRecords(os.Stdout, outputOf(cmd), record{key: key, result: "deleted"}); err != nil {
						return err
					}
				}
				return nil
			})
		},
	}
	clientFlags(cmd, totalTimeout)
	cmd.Flags().VarPF(&prefix, "prefix", "", "delete all keys that begin with the argument").NoOptDefVal = "true"
	return cmd
}

func deleteKeys(ctx context.Context, db *client.Client, keys []string) error {
	return db.Update(ctx, func(ctx context.Context, tx *client.Txn) error {
		for _, key := range keys {
			if err := tx.Delete(ctx, key); err != nil {
				return err
			}
		}
		return nil
	})
}
