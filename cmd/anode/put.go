package main

import (
	"context"
	"fmt"
	"io"
	"os"

	"github.com/spf13/cobra"

	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/txn"
)

func putCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "put KEY VALUE",
		Short: "Set a key",
		Long: `Set a key to a value.

If VALUE is "-", the value is read from standard input. Write "--" before a
value that begins with a dash. To set several keys at once, use 'anode txn'.` + ttlHelp + recordHelp + fmt.Sprintf(writeExitCodes, ""),
		Example: `  anode put greeting hello
  anode put --ttl 30m session/ann 4711
  anode put picture - < picture.png
  anode put -- temperature -5`,
		Args: cobra.ExactArgs(2),
		RunE: func(cmd *cobra.Command, args []string) error {
			expiry, err := ttlOption(cmd)
			if err != nil {
				return err
			}
			return storeValue(cmd, args, func(db *client.Client, ctx context.Context, key string, value []byte) error {
				return db.Put(ctx, key, value, expiry)
			})
		},
	}
	clientFlags(cmd, totalTimeout)
	ttlFlag(cmd)
	return cmd
}

const ttlHelp = `

With --ttl, the key is deleted that long after the commit. Without it, the key
never expires, even if it had an expiry before. 'anode scan' shows expiries.`

func ttlFlag(cmd *cobra.Command) {
	cmd.Flags().Duration("ttl", 0, "time to live of the key, such as 30s, 12h or 7d")
}

// ttlOption returns the expiry that --ttl selects.
func ttlOption(cmd *cobra.Command) (never client.PutOption, err error) {
	ttl, err := cmd.Flags().GetDuration("ttl")
	switch {
	case err != nil || !cmd.Flags().Changed("ttl"):
		return never, err
	case ttl <= 0:
		return never, fmt.Errorf("--ttl is %v: it must be positive; leave it out for no expiry", ttl)
	}
	return client.WithTTL(ttl), nil
}

// storeValue stores the second argument of a command under its first one.
func storeValue(cmd *cobra.Command, args []string, store func(*client.Client, context.Context, string, []byte) error) error {
	value, err := readValue(cmd, args[1])
	if err != nil {
		return err
	}
	return withWrite(cmd, args[:1], func(ctx context.Context, db *client.Client) error {
		if err := store(db, ctx, args[0], value); err != nil {
			return err
		}
		return printRecords(os.Stdout, outputOf(cmd), record{key: args[0], result: "stored"})
	})
}

// readValue returns the argument, or standard input for "-". After "--" a dash is a value.
func readValue(cmd *cobra.Command, arg string) ([]byte, error) {
	if arg != "-" || cmd.ArgsLenAtDash() >= 0 {
		return []byte(arg), nil
	}
	value, err := io.ReadAll(io.LimitReader(cmd.InOrStdin(), txn.MaxValueBytes+1))
	switch {
	case err != nil:
		return nil, fmt.Errorf("read the value from standard input: %w", err)
	case len(value) > txn.MaxValueBytes:
		return nil, fmt.Errorf("the value on standard input is too large: the limit is %d bytes", txn.MaxValueBytes)
	}
	return value, nil
}
