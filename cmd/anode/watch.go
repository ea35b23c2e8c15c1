package main

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/cmd/anode/internal/spool"
	"github.com/anodekv/anode/cmd/anode/internal/statement"
	"github.com/anodekv/anode/internal/parse"
	"github.com/anodekv/anode/internal/printable"
)

// watchFlags are the flags of `anode watch`.
type watchFlags struct {
	opts   client.WatchOptions
	after  string
	exact  bool
	follow bool
	limit  int
	output string
}

func watchCommand() *cobra.Command {
	var w watchFlags
	cmd := &cobra.Command{
		Use:   "watch [PREFIX]",
		Short: "Print changes as they commit",
		Long: `Print the changes of the keys that begin with PREFIX, or of all keys, until
Ctrl-C. With --exact, PREFIX is one key, and only its shard is asked.

Each commit comes once, whole and in order. It has a line for each key, with
stored, deleted or expired, the key and its value. A line with commit and its
stamp follows. Pass a stamp to --after to go on from there.

Shards keep only their latest changes. If they have forgotten some, the command
fails. With --follow it prints a line reset and all keys instead, as it does at
the start.

With -o json, each commit is one line: {"stamp": ..., "changes": [...]}. The
changes look like the lines of 'anode scan -o json'.

Exit codes:
  0  interrupted, or --limit is reached
  1  failure`,
		Example: `  anode watch order/
  anode watch config/ --follow -o json
  anode watch job/done --exact --limit 1`,
		Args: cobra.MaximumNArgs(1),
		RunE: func(cmd *cobra.Command, args []string) (err error) {
			w.opts.Prefix = cmp.Or(args...)
			if w.limit < 0 {
				return fmt.Errorf("--limit is %d: it must not be negative", w.limit)
			}
			if w.opts.After, err = client.ParseStamp(parse.Word(w.after)); err != nil {
				return fmt.Errorf("--after is %q: it must be a stamp that 'anode watch' has printed", w.after)
			}
			if cmd.Flags().Changed("after") && w.opts.After.IsZero() {
				printWarnings([]string{"--after is empty, so the watch begins now"})
			}
			if strings.HasSuffix(w.opts.Prefix, "*") || spellingHint(w.opts.Prefix) != "" {
				hintAtPattern(w.opts.Prefix)
			}
			if w.exact && w.opts.Prefix == "" {
				return errors.New("--exact needs a key")
			}
			if w.exact {
				w.opts.Key, w.opts.Prefix = w.opts.Prefix, ""
			}
			w.output = outputOf(cmd)
			return withLongClient(cmd, w.run)
		},
	}
	clientFlags(cmd, "time limit for finding the cluster")
	f := cmd.Flags()
	f.StringVar(&w.after, "after", "", "begin after this `stamp` instead of now")
	f.BoolVar(&w.exact, "exact", false, "watch only the key PREFIX")
	f.BoolVar(&w.follow, "follow", false, "print all keys first, and again if changes are missing")
	f.BoolVar(&w.opts.KeysOnly, "keys-only", false, "do not print values")
	f.IntVar(&w.limit, "limit", 0, "stop after this many commits; 0 is no limit")
	return cmd
}

func (w *watchFlags) run(ctx context.Context, db *client.Client, timeout time.Duration) error {
	// After a signal, the reader of the output has --timeout for the commits that wait.
	writing, cancel := context.WithCancel(context.WithoutCancel(ctx))
	defer cancel()
	defer context.AfterFunc(ctx, func() { time.AfterFunc(timeout, cancel) })()
	ahead := spool.New(writing, os.Stdout, spool.DefaultLimit)
	err := w.watch(ctx, db, bufio.NewWriter(ahead))
	if errors.Is(err, client.ErrTooOld) && ahead.Waited() > time.Second {
		err = fmt.Errorf("the output is too slow: the watch has waited %v for it: %w", ahead.Waited().Round(time.Second), err)
	}
	return cmp.Or(err, ahead.Close())
}

func (w *watchFlags) watch(ctx context.Context, db *client.Client, out *bufio.Writer) error {
	commits, printed := db.Watch, 0
	if w.follow {
		commits = db.Follow
	}
	for commit, err := range commits(ctx, w.opts) {
		switch {
		case errors.Is(err, context.Canceled):
			return nil
		case errors.Is(err, client.ErrTooOld) && !w.follow:
			return fmt.Errorf("%w\nHint: changes are missing; --follow reads all keys again", err)
		case err != nil:
			return err
		}
		w.print(out, &commit)
		if err := out.Flush(); err != nil {
			return fmt.Errorf("print a commit: %w", err)
		}
		if printed++; printed == w.limit {
			break
		}
	}
	return nil
}

// print prints a commit. The writer keeps the error.
func (w *watchFlags) print(out *bufio.Writer, commit *client.Commit) {
	records := make([]record, len(commit.Changes))
	for i := range records {
		records[i] = w.record(&commit.Changes[i])
	}
	if w.output == "json" {
		_ = printable.JSON(out, struct {
			Stamp   client.Stamp `json:"stamp"`
			Reset   bool         `json:"reset,omitempty"`
			Changes []record     `json:"changes"`
		}{commit.Stamp, commit.Reset, records})
		return
	}
	if commit.Reset {
		fmt.Fprintln(out, "reset")
	}
	for _, r := range records {
		fmt.Fprintf(out, "%s\t%s", r.result, statement.Quote(r.key))
		if r.value != nil {
			fmt.Fprintf(out, "\t%s", statement.Quote(string(r.value)))
		}
		fmt.Fprintln(out)
	}
	fmt.Fprintf(out, "commit\t%v\n", commit.Stamp)
}

func (w *watchFlags) record(c *client.Change) record {
	r := record{key: c.Key, result: "stored", expires: c.Expires}
	switch {
	case c.Expired:
		r.result = "expired"
	case c.Deleted:
		r.result = "deleted"
	case !w.opts.KeysOnly:
		r.value = append([]byte{}, c.Value...) // an empty value is printed, too
	}
	return r
}
