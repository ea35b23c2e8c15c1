package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/internal/printable"
)

const staleUsage = "read the state of this long ago, up to about 30s; never conflicts with writes"

func getCommand() *cobra.Command {
	var stale time.Duration
	var raw bool
	cmd := &cobra.Command{
		Use:   "get KEY...",
		Short: "Read keys",
		Long: `Read one or more keys.

The value of a single key is printed as it is, followed by a newline. But a
terminal gets a value with unprintable characters in double quotes, unless you
pass --raw. With several keys, each line has a key, a tab and its value, and
words with spaces or unprintable characters are in double quotes. All keys are
read at one point in time.` + recordHelp + ` A key that exists also has its "version", and "expires" if it
expires.

Exit codes:
  0  success
  1  failure
  2  a key does not exist`,
		Example: `  anode get greeting
  anode get user/ann user/bob -o json
  anode get --raw picture > picture.png
  anode get --stale 5s greeting`,
		Args: cobra.MinimumNArgs(1),
		RunE: func(cmd *cobra.Command, keys []string) error {
			if raw && (len(keys) > 1 || outputOf(cmd) == "json") {
				return errors.New("--raw prints the value of one key: give one key, and no -o json")
			}
			return withClient(cmd, func(ctx context.Context, db *client.Client) error {
				if outputOf(cmd) == "json" {
					return getRecords(ctx, db, stale, keys)
				}
				values, err := getKeys(ctx, db, stale, keys)
				if err != nil {
					return err
				}
				return printGet(keys, values, "text", raw)
			})
		},
	}
	clientFlags(cmd, totalTimeout)
	cmd.Flags().DurationVar(&stale, "stale", 0, staleUsage)
	cmd.Flags().BoolVar(&raw, "raw", false, "print only the value, without a newline")
	return cmd
}

// getKeys reads keys at one point in time.
func getKeys(ctx context.Context, db *client.Client, stale time.Duration, keys []string) ([][]byte, error) {
	if stale == 0 {
		return db.GetMulti(ctx, keys...)
	}
	return client.ViewValue(ctx, db, func(ctx context.Context, tx *client.Txn) ([][]byte, error) {
		return tx.GetAll(ctx, keys...)
	}, client.Staleness(stale))
}

// getRecords prints keys as JSON, as they were at one point in time.
func getRecords(ctx context.Context, db *client.Client, stale time.Duration, keys []string) error {
	records, err := client.ViewValue(ctx, db, func(ctx context.Context, tx *client.Txn) ([]record, error) {
		return lookUpRecords(ctx, tx, keys)
	}, client.Staleness(stale))
	if err == nil {
		err = printRecords(os.Stdout, "json", records...)
	}
	if err != nil {
		return err
	}
	var missing []string
	for _, r := range records {
		if r.value == nil {
			missing = append(missing, r.key)
		}
	}
	return notFound(missing)
}

// lookUpRecords reads keys with their versions, if the nodes can tell them.
func lookUpRecords(ctx context.Context, tx *client.Txn, keys []string) ([]record, error) {
	_, _ = tx.Lookup(ctx, keys[0]) // so that GetAll fetches versions; an error comes again below
	values, err := tx.GetAll(ctx, keys...)
	if err != nil {
		return nil, err
	}
	records := make([]record, len(keys))
	for i, key := range keys {
		pair, err := tx.Lookup(ctx, key)
		if err != nil && !errors.Is(err, client.ErrNotFound) {
			return nil, err
		}
		records[i] = found(key, values[i])
		records[i].expires, records[i].version = pair.Expires, pair.Version
	}
	return records, nil
}

func printGet(keys []string, values [][]byte, output string, raw bool) error {
	var missing []string
	for i, key := range keys {
		var err error
		switch {
		case output == "json" || len(keys) > 1 && values[i] != nil:
			err = printRecords(os.Stdout, output, found(key, values[i]))
		case values[i] == nil: // reported below
		case raw:
			_, err = os.Stdout.Write(values[i])
		case isTerminal(os.Stdout) && printable.Lines(string(values[i])) != string(values[i]):
			_, err = fmt.Printf("%q\n", values[i])
		default:
			_, err = fmt.Printf("%s\n", values[i])
		}
		if err != nil {
			return err
		}
		if values[i] == nil {
			missing = append(missing, key)
		}
	}
	return notFound(missing)
}

// notFound returns the error for keys that do not exist, or nil if there are none.
func notFound(keys []string) error {
	if len(keys) == 0 {
		return nil
	}
	quoted := make([]string, len(keys))
	hint := ""
	for i, key := range keys {
		quoted[i], hint = fmt.Sprintf("%.64q", key), cmp.Or(hint, spellingHint(key))
	}
	return errNo{errors.New(strings.TrimSpace("not found: " + strings.Join(quoted, ", ") + "\n" + hint))}
}
