package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"runtime/debug"
	"time"

	"github.com/spf13/cobra"

	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/cmd/anode/internal/dump"
	"github.com/anodekv/anode/cmd/anode/internal/overview"
	"github.com/anodekv/anode/cmd/anode/internal/spool"
	"github.com/anodekv/anode/internal/auth/perm"
	"github.com/anodekv/anode/internal/printable"
)

const dumpHelp = `Save all keys and values to a new file. Without FILE, or if it is "-", the dump
goes to standard output. 'anode restore' reads the dump.

A dump is a snapshot read at the time at which it begins. It blocks no writes.
If the clocks of the nodes differ, it can have one concurrent write and lack an
earlier write of another client. Transactions are always whole.

A dump takes as long as it needs, also over a change of leader. The shards keep
overwritten values for it while their memory allows. Up to 256 MiB wait here if
standard output is read slowly.

With --users the dump also has the users and their permissions. Protect it like
a key file then.

FILE appears when the dump is complete. A dump on standard output is complete
only if the exit code is 0. Dumps have checksums and are not encrypted. Their
file gets the mode 0600, also if standard output is redirected to it.

The dump fails if a shard has no leader. With --incomplete, it has what one
node still holds of such a shard. Recent writes can be missing, and
transactions over several shards can be torn. 'anode restore' then needs
--incomplete, too. Either way, the dump waits for nodes that load their data.

Exit codes:
  0  success
  1  failure; there is no usable dump`

func dumpCommand() *cobra.Command {
	var incomplete, users bool
	cmd := &cobra.Command{
		Use:   "dump [FILE]",
		Short: "Save all keys to a file",
		Long:  dumpHelp,
		Example: `  anode dump monday.anode
  anode dump | zstd > monday.anode.zst`,
		Args:              cobra.MaximumNArgs(1),
		ValidArgsFunction: completeFirst(cobra.ShellCompDirectiveDefault),
		RunE: func(cmd *cobra.Command, args []string) (err error) {
			if len(args) == 1 && (args[0] == "-" || args[0] == "/dev/stdout") {
				args = nil
			}
			if len(args) == 0 && isTerminal(os.Stdout) {
				return errors.New("a dump is binary and standard output is a terminal: name a file")
			}
			if len(args) == 0 {
				if err := makePrivate(os.Stdout); err != nil {
					printWarnings([]string{fmt.Sprintf("other users can read the dump: %v; run chmod 0600 on the file", err)})
				}
			}
			if len(args) == 1 {
				if args[0], err = pathArgument(args[0]); err != nil {
					return err
				}
				if _, err := os.Lstat(args[0]); err == nil {
					return fmt.Errorf("%s exists: choose another name", args[0])
				} else if !errors.Is(err, fs.ErrNotExist) {
					return fmt.Errorf("create the dump: %w", err)
				}
			}
			if os.Getenv("GOGC") == "" && len(args) == 1 { // all data passes through a heap of a few megabytes
				defer debug.SetGCPercent(debug.SetGCPercent(1600))
			}
			var table *perm.Table
			if users {
				if table, err = usersToDump(cmd, incomplete); err != nil {
					return err
				}
			}
			return withAllKeys(cmd, func(ctx context.Context, db *client.Client, timeout time.Duration) error {
				d := dump.Dump{DB: db, Timeout: timeout, Incomplete: incomplete, Users: table, Progress: longProgress(), Waiting: waitProgress()}
				if len(args) == 0 {
					d.Spool = spool.DefaultLimit
					s, err := d.To(ctx, os.Stdout)
					if err != nil {
						return err
					}
					return printSummary(os.Stderr, outputOf(cmd), "dumped", &s, backupTimes{})
				}
				s, err := d.ToFile(ctx, args[0])
				if err != nil {
					return err
				}
				return printSummary(os.Stdout, outputOf(cmd), "dumped", &s, backupTimes{})
			})
		},
	}
	clientFlags(cmd, "how long the dump may go without progress")
	cmd.Flags().BoolVar(&incomplete, "incomplete", false, "include shards without a leader, as far as a node has their data")
	cmd.Flags().BoolVar(&users, "users", false, "include the users and their permissions; needs an admin")
	return cmd
}

func usersToDump(cmd *cobra.Command, incomplete bool) (table *perm.Table, err error) {
	err = withUsers(cmd, func(l *userLink) error {
		table = &l.table
		if incomplete {
			return nil
		}
		return l.unread
	})
	return table, err
}

// longProgress returns where the progress of long work goes. A log gets a line now and then, and
// none if the work is short.
func longProgress() io.Writer {
	if isTerminal(os.Stderr) {
		return &sparseWriter{time.Now(), time.Second}
	}
	return &sparseWriter{time.Now(), 10 * time.Second}
}

// waitProgress returns where a command says what it waits for. The first line appears at once.
func waitProgress() io.Writer { return &sparseWriter{every: 3 * time.Second} }

// sparseWriter passes a line on to standard error if the last one is long enough ago.
type sparseWriter struct {
	last  time.Time
	every time.Duration
}

func (w *sparseWriter) Write(line []byte) (int, error) {
	if time.Since(w.last) < w.every {
		return len(line), nil
	}
	w.last = time.Now()
	return os.Stderr.Write(line)
}

// dumpSummary describes a dump in JSON.
type dumpSummary struct {
	Result  string    `json:"result"`
	Cluster uint64    `json:"cluster"`
	Shards  uint32    `json:"shards"`
	Time    time.Time `json:"time"`
	dump.Count
	SHA256 string `json:"sha256"`
	// Incomplete are the shards that had no leader.
	Incomplete []incompleteShard `json:"incomplete,omitempty"`
	// Credentials counts those of users, with the revoked ones.
	Credentials int `json:"credentials,omitempty"`
	backupTimes
}

// incompleteShard is a shard of which the dump has what one node held. Node is empty if no node
// held anything.
type incompleteShard struct {
	Shard uint32     `json:"shard"`
	Node  string     `json:"node,omitempty"`
	Until *time.Time `json:"until,omitempty"`
	// Slots is that of [dump.Incomplete].
	Slots string `json:"slots,omitempty"`
}

func (i *incompleteShard) String() string {
	if i.Node == "" {
		return fmt.Sprintf("warning: shard %d is missing: it had no leader, and no node had its data", i.Shard)
	}
	if i.Slots != "" {
		return printable.Sprintf("warning: shard %d is incomplete: it had no leader, and the copy of node %s is from before slots moved there; "+
			"the dump can lack all keys of the slots %s, however old they are", i.Shard, i.Node, i.Slots)
	}
	return printable.Sprintf("warning: shard %d is incomplete: it had no leader, and the dump has the copy of node %s; writes after %s are missing",
		i.Shard, i.Node, i.Until.Format(time.RFC3339Nano))
}

func incompleteShards(h *dump.Head) (all []incompleteShard) {
	for _, i := range h.Incomplete {
		s := incompleteShard{Shard: i.Shard, Node: i.Node, Slots: i.Slots}
		if i.Node != "" {
			s.Until = new(time.Unix(0, i.Until).UTC())
		}
		all = append(all, s)
	}
	return all
}

// printSummary prints what a dump contains.
func printSummary(w io.Writer, output, result string, s *dump.Summary, has backupTimes) error {
	d := dumpSummary{result, s.Cluster, s.Shards, time.Unix(0, s.Time).UTC(), s.Count, fmt.Sprintf("%x", s.Sum),
		incompleteShards(&s.Head), len(s.Users), has}
	if output == "json" {
		return printable.JSON(w, &d)
	}
	_, err := fmt.Fprintf(w, "%s: %d keys (%s) of cluster %d with %d shards, at %s\n", result,
		d.Pairs, overview.Bytes(int64(d.KeyBytes+d.ValueBytes)), d.Cluster, d.Shards, d.Time.Format(time.RFC3339Nano))
	if has.Times != nil {
		fmt.Fprintln(w, "the backup has", has.Times)
	}
	for i := range d.Incomplete {
		fmt.Fprintln(w, &d.Incomplete[i])
	}
	return err
}
