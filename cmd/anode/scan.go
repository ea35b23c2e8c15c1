package main

import (
	"bufio"
	"cmp"
	"context"
	"fmt"
	"os"
	"time"

	"github.com/spf13/cobra"

	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/cmd/anode/internal/spool"
	"github.com/anodekv/anode/cmd/anode/internal/statement"
)

// scan holds the flags of `anode scan`.
type scan struct {
	opts    client.ScanOptions
	stale   time.Duration
	output  string
	printed bool
}

func scanCommand() *cobra.Command {
	var s scan
	cmd := &cobra.Command{
		Use:   "scan [PREFIX]",
		Short: "List keys in order",
		Long: `List the keys that begin with PREFIX, or all keys, with their values.

Keys are in the order of their bytes. Each line has a key, a tab and its value.
Words with spaces or unprintable characters, and words that look like flags, are
in double quotes, as 'anode shell' and 'anode txn' read them. The list shows one
point in time. If a key expires, a third column says when; in JSON, the field
"expires".

A scan is a transaction: it reads everything before it prints the first line,
and is retried when other transactions change what it reads. For long lists
use --stale, which prints while it reads and never conflicts.` + recordHelp + `

Exit codes:
  0  success, even if there are no keys
  1  failure`,
		Example: `  anode scan user/
  anode scan --start a --end n --limit 10
  anode scan --stale 2s --keys-only | wc -l`,
		Args: cobra.MaximumNArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			s.opts.Prefix = cmp.Or(args...)
			switch {
			case s.opts.Limit < 0:
				return fmt.Errorf("--limit is %d: it must not be negative", s.opts.Limit)
			case s.stale < 0:
				return fmt.Errorf("--stale is %v: it must not be negative", s.stale)
			}
			fmt.Fprint(os.Stderr, cmp.Or(spellingHint(s.opts.Start), spellingHint(s.opts.End)))
			s.output = outputOf(cmd)
			began := time.Now()
			return withLongClient(cmd, func(ctx context.Context, db *client.Client, timeout time.Duration) error {
				return s.spooled(ctx, db, began.Add(timeout))
			})
		},
	}
	clientFlags(cmd, totalTimeout)
	f := cmd.Flags()
	f.StringVar(&s.opts.Start, "start", "", "first `key` to list")
	f.StringVar(&s.opts.End, "end", "", "stop before this `key`")
	f.IntVar(&s.opts.Limit, "limit", 0, "list at most this many keys; 0 is no limit")
	f.BoolVar(&s.opts.Reverse, "reverse", false, "list keys in descending order")
	f.BoolVar(&s.opts.KeysOnly, "keys-only", false, "do not print values")
	f.DurationVar(&s.stale, "stale", 0, staleUsage)
	return cmd
}

// spooled runs the scan. Only the reads from the cluster must end by the deadline.
func (s *scan) spooled(ctx context.Context, db *client.Client, deadline time.Time) error {
	ahead := spool.New(ctx, os.Stdout, spool.DefaultLimit)
	out := bufio.NewWriterSize(ahead, 64<<10)
	reading, cancel := context.WithDeadline(ctx, deadline)
	defer cancel()
	err := s.run(reading, db, out)
	if err != nil && ahead.Waited() > time.Second {
		err = fmt.Errorf("the output is too slow: the scan has waited %v for it; write it to a file: %w", ahead.Waited().Round(time.Second), err)
	}
	if err == nil && !s.printed {
		hintAtPattern(s.opts.Prefix)
	}
	flushed := out.Flush()
	return cmp.Or(err, flushed, ahead.Close())
}

func (s *scan) run(ctx context.Context, db *client.Client, out *bufio.Writer) error {
	if s.stale == 0 {
		pairs, err := db.Scan(ctx, s.opts)
		for i := range pairs {
			if err := s.print(out, &pairs[i]); err != nil {
				return err
			}
		}
		return err
	}
	now, err := db.Now(ctx)
	if err != nil {
		return err
	}
	for pair, err := range db.SnapshotAt(now.Add(-s.stale)).Scan(ctx, s.opts) {
		if err != nil {
			return err
		}
		if err := s.print(out, &pair); err != nil {
			return err
		}
	}
	return nil
}

func (s *scan) print(out *bufio.Writer, p *client.Pair) error {
	s.printed = true
	switch {
	case s.opts.KeysOnly && s.output == "json":
		return printRecords(out, s.output, record{key: p.Key, result: "found", expires: p.Expires})
	case s.opts.KeysOnly:
		_, err := fmt.Fprintln(out, statement.Quote(p.Key))
		return err
	case p.Value == nil:
		p.Value = []byte{} // the key exists, and its value is empty
	}
	return printRecords(out, s.output, record{key: p.Key, result: "found", value: p.Value, expires: p.Expires})
}
