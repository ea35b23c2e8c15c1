package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"time"

	"github.com/spf13/cobra"

	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/cmd/anode/internal/dump"
	"github.com/anodekv/anode/cmd/anode/internal/spool"
)

func dumpCommand() *cobra.Command {
	var incomplete bool
	cmd := &cobra.Command{
		Use:   "dump [FILE]",
		Short: "Save all keys to a file",
		Long: `Save all keys and values to a new file. Without FILE, or if it is "-", the dump
goes to standard output. 'anode restore' reads the dump.

A dump shows the point in time at which it begins, and does not block writes.
It reads old versions, which the shards keep for 30 s, or for less if there are
many writes. A dump that takes longer fails: repeat it when there are fewer
writes. Up to 256 MiB wait in memory if standard output is read slowly.

FILE appears when the dump is complete. A dump on standard output is complete
only if the exit code is 0. Dumps have checksums and are not encrypted.

The dump fails if a shard has no leader. With --incomplete, it has what one
node still holds of such a shard. Recent writes can be missing, and
transactions over several shards can be torn.

Exit codes:
  0  success
  1  failure; there is no usable dump`,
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
			if len(args) == 1 {
				if args[0], err = pathArgument(args[0]); err != nil {
					return err
				}
				if _, err := os.Lstat(args[0]); !errors.Is(err, fs.ErrNotExist) {
					return fmt.Errorf("%s exists: choose another name", args[0])
				}
			}
			return withAllKeys(cmd, func(ctx context.Context, db *client.Client, timeout time.Duration) error {
				d := dump.Dump{DB: db, Timeout: timeout, Incomplete: incomplete, Progress: progressWriter()}
				if len(args) == 0 {
					d.Spool = spool.DefaultLimit
					s, err := d.To(ctx, os.Stdout)
					if err != nil {
						return err
					}
					return printSummary(os.Stderr, outputOf(cmd), "dumped", &s)
				}
				s, err := d.ToFile(ctx, args[0])
				if err != nil {
					return err
				}
				return printSummary(os.Stdout, outputOf(cmd), "dumped", &s)
			})
		},
	}
	clientFlags(cmd, "how long the dump may go without progress")
	cmd.Flags().BoolVar(&incomplete, "incomplete", false, "include shards without a leader, as far as a node has their data")
	return cmd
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
}

// incompleteShard is a shard of which the dump has what one node held. Node is empty if no node
// held anything.
type incompleteShard struct {
	Shard uint32     `json:"shard"`
	Node  string     `json:"node,omitempty"`
	Until *time.Time `json:"until,omitempty"`
}

func (i *incompleteShard) String() string {
	if i.Node == "" {
		return fmt.Sprintf("warning: shard %d is missing: it had no leader, and no node had its data", i.Shard)
	}
	return fmt.Sprintf("warning: shard %d is incomplete: it had no leader, and the dump has the copy of node %s; writes after %s are missing",
		i.Shard, i.Node, i.Until.Format(time.RFC3339Nano))
}

func incompleteShards(h *dump.Head) (all []incompleteShard) {
	for _, i := range h.Incomplete {
		s := incompleteShard{Shard: i.Shard, Node: i.Node}
		if i.Node != "" {
			until := time.Unix(0, i.Until).UTC()
			s.Until = &until
		}
		all = append(all, s)
	}
	return all
}

// printSummary prints what a dump contains.
func printSummary(w io.Writer, output, result string, s *dump.Summary) error {
	d := dumpSummary{result, s.Cluster, s.Shards, time.Unix(0, s.Time).UTC(), s.Count, fmt.Sprintf("%x", s.Sum), incompleteShards(&s.Head)}
	if output == "json" {
		return json.NewEncoder(w).Encode(&d)
	}
	_, err := fmt.Fprintf(w, "%s: %d keys (%s) of cluster %d with %d shards, at %s\n", result,
		d.Pairs, formatBytes(int64(d.KeyBytes+d.ValueBytes)), d.Cluster, d.Shards, d.Time.Format(time.RFC3339Nano))
	for i := range d.Incomplete {
		fmt.Fprintln(w, &d.Incomplete[i])
	}
	return err
}
