package main

import (
	"context"
	"fmt"
	"io"
	"os"
	"runtime/debug"
	"strings"

	"github.com/spf13/cobra"

	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/cmd/anode/internal/statement"
	"github.com/anodekv/anode/internal/parse"
)

// maxScript is more than the statements of the largest transaction take if every byte is escaped.
const maxScript = 64 << 20

// statementHelp describes the statements of transactions.
const statementHelp = `  get KEY                 print a key and its value
  put KEY VALUE           set a key
  put KEY VALUE ttl TIME  set a key that expires, for example after 30s or 12h
  delete KEY              delete a key
  add KEY NUMBER          add to an integer, stored as decimal text; a missing
                          key counts as 0
  append KEY VALUE        append to a value
  check KEY = VALUE       roll back unless this is true; also: KEY != VALUE,
                          KEY exists, KEY absent
  scan [PREFIX] [limit N] print the keys that begin with PREFIX, or all
`

func txnCommand() *cobra.Command {
	var attempts uint
	cmd := &cobra.Command{
		Use:   "txn [STATEMENT...]",
		Short: "Run statements as one transaction",
		Long: `Run statements as one strictly serializable transaction.

Statements are read from the arguments, or from standard input if there are
none. They may use any keys of any shards:

` + statementHelp + `
A statement sees the changes of earlier statements. It ends at a semicolon or at
the end of the line. A # at the start of a word begins a comment. Write words
with spaces in single quotes, or in double quotes, which have the escapes of Go:
'two words', "\x00\n". Keys and values that look like flags, such as --this,
need quotes, too, or a "--" before them.

Results are printed after the commit. If the transaction conflicts with another
transaction, it is retried. Additions and appends cause no conflicts if no other
statement uses their keys.` + recordHelp + fmt.Sprintf(writeExitCodes, "  2  a check failed; nothing was changed\n"),
		Example: `  anode txn 'check alice exists' 'add alice -5' 'add bob 5'
  echo 'get alice; get bob' | anode txn -o json
  anode txn < transfer.txt`,
		Args: cobra.ArbitraryArgs,
		RunE: func(cmd *cobra.Command, args []string) error {
			statements, err := readStatements(args, cmd.InOrStdin())
			if err != nil {
				return err
			}
			var opts []client.Option
			if attempts > 0 {
				opts = append(opts, client.Attempts(int(attempts)))
			}
			return withWrite(cmd, nil, func(ctx context.Context, db *client.Client) error {
				results, err := statements.Execute(ctx, db, opts...)
				if err != nil {
					return err
				}
				return printResults(results, outputOf(cmd))
			})
		},
	}
	clientFlags(cmd, totalTimeout)
	cmd.Flags().UintVar(&attempts, "attempts", 0, attemptsUsage)
	return cmd
}

// printResults prints what the statements of a transaction have read and computed.
func printResults(results []statement.Result, output string) error {
	for _, r := range results {
		line := found(r.Key, r.Value)
		line.expires = r.Expires
		if r.Stored {
			line.result = "stored"
		}
		if err := printRecords(os.Stdout, output, line); err != nil {
			return err
		}
	}
	return nil
}

const attemptsUsage = "give up a transaction after this `number` of tries; 0 is no limit"

// collectEarly keeps the garbage beside a large text small, until the result is called.
func collectEarly() (end func()) {
	before := debug.SetGCPercent(20)
	return func() { debug.SetGCPercent(before) }
}

// readStatements parses the arguments, one line each, or standard input if there are none.
func readStatements(args []string, in io.Reader) (statement.List, error) {
	text, source := strings.Join(args, "\n"), "arguments"
	if len(args) == 0 || text == "-" {
		source = "standard input"
		defer collectEarly()()
		var b strings.Builder
		b.Grow(maxScript + 1) // it takes memory only as it is filled, and is never copied
		n, err := io.Copy(&b, io.LimitReader(parse.NewTextReader(in), maxScript+1))
		switch {
		case err != nil:
			return nil, fmt.Errorf("read standard input: %w", err)
		case n > maxScript:
			return nil, fmt.Errorf("standard input is too large for one transaction: the limit is %d bytes", maxScript)
		}
		text = b.String()
	}
	statements, err := statement.Parse(text)
	switch {
	case err != nil:
		return nil, fmt.Errorf("%s, %w", source, err)
	case len(statements) == 0:
		return nil, fmt.Errorf("no statements on %s: see 'anode txn --help'", source)
	}
	return statements, nil
}
