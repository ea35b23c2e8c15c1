package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/anodekv/anode/cmd/anode/internal/adminclient"
	"github.com/anodekv/anode/cmd/anode/internal/overview"
	"github.com/anodekv/anode/internal/printable"
	"github.com/anodekv/anode/shard/admin"
	"github.com/anodekv/anode/txn/topology"
)

const recoverHelp = `Show which shards have lost data and what is left of them. With
--accept-data-loss, let them serve again.

If more than half of the replicas of a shard have lost data, the shard stops
serving. This happens when their disks are lost. With durability: memory, it
also happens when they restart before they could copy the data from each other.
The shard can go on from the best copy that a node still holds. Later writes are
lost for good. If no node holds a copy, the shard goes on empty: restore a dump
then. After a power loss with durability: async, the shard goes on by itself as
soon as all of its nodes run, or more than half of them for 10 seconds. For
that, more than half of them need an undamaged copy on disk.

In a cluster with several shards, an accepted loss can split transactions: the
other shards keep their parts of what the lost shard no longer has. If the
number of shards has ever changed, a lost shard serves only when all other
shards answer. So accept the losses of all shards, at all nodes.

Start all nodes first, because one of them may hold a better copy. Run the
command without --accept-data-loss to see what would be lost: it changes
nothing. If a machine is gone for good, start a node with its name and an empty
data directory, at any address.

The command waits while a replica of the node loads its data. Then it has up to
--wait for each step: to hear the other nodes, to accept, and to see the shards
serve.

The command covers the shards that have a replica on the node that --admin
names.` + onItsHost + `

Exit codes:
  0  no shard has lost data, or all losses were accepted
  1  failure, a loss could not be accepted, or the node cannot tell
  2  there are losses, and nothing was changed`

func recoverCommand() *cobra.Command {
	var shardID uint32
	var accept bool
	var wait time.Duration
	cmd := &cobra.Command{
		Use:   "recover [--accept-data-loss]",
		Short: "Recover shards after data loss",
		Long:  recoverHelp,
		Example: `  anode recover
  anode recover --accept-data-loss
  anode recover --shard 3 --accept-data-loss --wait 1m`,
		DisableFlagsInUseLine: true,
		Args:                  cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if wait < 0 {
				return fmt.Errorf("--wait is %v: it must not be negative", wait)
			}
			addr, err := adminAddress(cmd)
			if err != nil {
				return err
			}
			ctx, stop := untilSignal(cmd)
			defer stop()
			node := adminclient.New(addr)
			patience := adminclient.Patience{Limit: wait, Progress: waitProgress()}
			if cmd.Flags().Changed("shard") {
				patience.Only = new(topology.ID(shardID))
			}
			found, err := node.AwaitLost(ctx, patience)
			if err != nil {
				return err
			}
			if len(found.Learned) > 0 {
				learned := fmt.Errorf("the node only copies %s, and cannot tell whether data is lost there: ask one of the members", shardList(found.Learned))
				if patience.Only != nil {
					return learned
				}
				fmt.Fprintln(os.Stderr, "Warning:", learned)
			}
			lost, unknown := found.Lost, unknownLosses(found.Unknown)
			if accept && patience.Only != nil && len(lost) == 0 && unknown == nil { // the node says at once why it refuses
				lost = []adminclient.LostShard{{Loss: admin.Loss{Shard: *patience.Only}}}
				patience.Limit = 0
			}
			warnOfSplit(lost)
			warnOfRevocations(lost)
			switch {
			case len(lost) == 0 && unknown != nil:
				return unknown
			case len(lost) == 0:
				return printNoLoss(found.Intact, patience.Only, addr, outputOf(cmd))
			case !accept:
				if unknown != nil {
					fmt.Fprintln(os.Stderr, "Warning:", unknown)
				}
				return printLosses(lost, outputOf(cmd))
			}
			refused := node.AcceptLoss(ctx, lost, patience)
			printAccepted(lost)
			if wait > 0 {
				ctx, cancel := context.WithTimeout(ctx, wait)
				defer cancel()
				node.AwaitShards(ctx, lost)
			}
			return errors.Join(printRecovered(lost, addr, outputOf(cmd)), refused, unknown)
		},
	}
	f := cmd.Flags()
	adminFlags(cmd)
	f.Uint32Var(&shardID, "shard", 0, "`number` of the only shard to recover; the default is all")
	f.BoolVar(&accept, "accept-data-loss", false, "let the shards serve again from the copies that are left")
	f.DurationVar(&wait, "wait", 10*time.Second, "how long to wait for other nodes, and until the shards serve; 0 does not wait")
	return cmd
}

// unknownLosses returns an error if there are shards that may or may not have lost data.
func unknownLosses(shards []topology.ID) error {
	if len(shards) == 0 {
		return nil
	}
	return fmt.Errorf("cannot tell whether data is lost in %s: the node knows neither of a leader that serves nor of a loss\n"+
		"Hint: start all nodes and repeat the command; if 'anode status' shows a leader, ask that node", shardList(shards))
}

func shardList(shards []topology.ID) string {
	numbers := make([]uint32, len(shards))
	for i, id := range shards {
		numbers[i] = uint32(id)
	}
	return overview.ShardList(numbers)
}

// warnOfSplit says what an accepted loss does to transactions, before it is accepted.
func warnOfSplit(lost []adminclient.LostShard) {
	if slices.ContainsFunc(lost, func(l adminclient.LostShard) bool { return l.MaySplit }) {
		fmt.Fprintln(os.Stderr, "Warning: accepting a loss can split transactions: the other shards keep their parts of what is lost here. "+
			"Check your data afterwards, or restore a backup into an empty cluster")
	}
}

// warnOfRevocations says what an accepted loss does to users, before it is accepted.
func warnOfRevocations(lost []adminclient.LostShard) {
	if slices.ContainsFunc(lost, func(l adminclient.LostShard) bool { return l.MayUndoRevocations }) {
		fmt.Fprintln(os.Stderr, "Warning: accepting a loss can undo recent revocations and changes of rights, unless another shard still has them. "+
			"Check `anode user list` afterwards")
	}
}

// printNoLoss says that nothing is lost. only is the shard that the command is about, or nil.
func printNoLoss(intact []topology.ID, only *topology.ID, addr, output string) error {
	switch {
	case only != nil && !slices.Contains(intact, *only):
		return fmt.Errorf("the node at %s has no replica of shard %d\nHint: 'anode status' shows the shards and their nodes", addr, uint32(*only))
	case output != "text":
	case only != nil:
		fmt.Printf("shard %d has not lost data; if it does not serve, 'anode health' says why\n", uint32(*only))
	default:
		fmt.Printf("no shard of the node at %s has lost data; if a shard does not serve, 'anode health' says why\n", addr)
	}
	return nil
}

// printLosses prints what would be lost.
func printLosses(lost []adminclient.LostShard, output string) error {
	for i := range lost {
		if output == "json" {
			if err := printJSON(&lost[i]); err != nil {
				return err
			}
			continue
		}
		fmt.Println(lossLine(&lost[i]))
	}
	return errNo{errors.New("nothing was changed\nHint: start all nodes, because one of them may hold a better copy; then add --accept-data-loss")}
}

// printAccepted prints the accepted losses while the command waits for the shards.
func printAccepted(lost []adminclient.LostShard) {
	for i := range lost {
		if lost[i].Accepted {
			fmt.Fprintln(os.Stderr, lossLine(&lost[i]))
		}
	}
}

func lossLine(l *adminclient.LostShard) string {
	switch {
	case l.Unentered != "" && l.Accepted:
		return printable.Sprintf("shard %d no longer waits for the disks of %s; if it then reports a loss of data, run this command again", uint32(l.Shard), l.Unentered)
	case l.Unentered != "":
		return printable.Sprintf("shard %d has begun to change its members, and waits for %s; if their disks are lost, it can do without them", uint32(l.Shard), l.Unentered)
	case l.Starting != "":
		return printable.Sprintf("shard %d has lost data and cannot be recovered yet: %s; the replica of %s may still load its data: see 'anode status', and raise --wait",
			uint32(l.Shard), l.Blocked, l.Starting)
	case l.Blocked != "":
		return printable.Sprintf("shard %d has lost data and cannot be recovered yet: %s", uint32(l.Shard), l.Blocked)
	case l.From == "":
		return printable.Sprintf("shard %d has lost all data: no node holds a copy; it goes on empty", uint32(l.Shard))
	}
	return printable.Sprintf("shard %d has lost data: it goes on from the copy of node %s, with %d keys (%s); writes after %s are lost",
		uint32(l.Shard), l.From, l.Keys, overview.Bytes(l.Bytes), l.Until.Format(time.RFC3339Nano))
}

// printRecovered prints what became of the accepted losses.
func printRecovered(lost []adminclient.LostShard, addr, output string) error {
	for i := range lost {
		l := &lost[i]
		switch {
		case !l.Accepted:
		case output == "json":
			if err := printJSON(l); err != nil {
				return err
			}
		case l.Unentered != "": // its line was printed
		case l.Reclaiming:
			fmt.Printf("shard %d: the loss is accepted; the shard serves when all other shards answer, so accept their losses, too; see 'anode status'\n", uint32(l.Shard))
		case l.Serves && l.From == "":
			fmt.Printf("shard %d serves again, empty; if you have a dump, restore it now with --shard %[1]d\n", uint32(l.Shard))
		case l.Serves:
			printable.Fprintf(os.Stdout, "shard %d serves again, with %d keys from node %s\n", uint32(l.Shard), l.Keys, l.From)
		default:
			fmt.Printf("shard %d: the loss is accepted; the shard serves when all of its nodes run and have copied the data; see `anode status --admin %s`\n", uint32(l.Shard), printable.Shell(addr))
		}
	}
	return nil
}
