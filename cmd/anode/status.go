package main

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"slices"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/spf13/cobra"

	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/cmd/anode/internal/adminclient"
	"github.com/anodekv/anode/cmd/anode/internal/config"
	"github.com/anodekv/anode/cmd/anode/internal/overview"
	"github.com/anodekv/anode/internal/printable"
	"github.com/anodekv/anode/internal/wait"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/shard/admin"
	"github.com/anodekv/anode/shard/offload"
	"github.com/anodekv/anode/shard/server"
	"github.com/anodekv/anode/shard/status"
	"github.com/anodekv/anode/txn/leader"
)

func statusCommand() *cobra.Command {
	var nodes []string
	cmd := &cobra.Command{
		Use:   "status",
		Short: "Show the state of the cluster, or of single nodes",
		Long: `Show which shards serve, what is wrong, and what one more failure would stop.

The command works wherever programs can use the cluster. It asks all nodes, and
shows a node as silent if it does not answer in half a second. A replica that
does not take part has its state in parentheses. 'anode top' shows the same
live. While members change or slots move, it shows what they wait for. If nodes
name zones, it shows what the loss of one would stop. If nodes encrypt, it shows
their modes, clients that send plaintext, failed logins and denials.

With --admin, ask single nodes at their admin endpoints, and show their
replicas, disks and offloads in detail:

  STATUS      normal: the replica takes part in its shard
              forming, changing, recovering: this passes
              no_quorum, no_leader, rolling_back, reclaiming: the shard does
              not serve
              lost: the shard has lost data, see 'anode recover'
              differs: the replica has other data than most members
  LEVEL       feature level of the shard, see docs/upgrading.md
  APPLIED     log entries that the replica has executed
  BEHIND      log entries that it has not executed yet
  UNRESOLVED  transactions of silent clients that have no outcome yet

With -o json, print one line for the cluster, or with --admin what /status at
the admin endpoint returns, one line for each node.

Exit codes:
  0  all nodes are ready, as 'anode health' says, and all shards serve; with
     --admin: the nodes that were asked are ready
  1  a node is not ready or does not answer, or a shard is down, full or
     closed by a restore`,
		Example: `  anode status
  anode status -o json | jq '.shards[] | select(.state != "ok")'
  anode status --admin 127.0.0.1:7070,127.0.0.1:7071`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if cmd.Flags().Changed("admin") {
				addrs, err := config.AdminAddresses(nodes)
				if err != nil {
					return err
				}
				return nodeStatus(cmd.Context(), addrs, outputOf(cmd))
			}
			ctx, stop := untilSignal(cmd)
			defer stop()
			return inspectCluster(ctx, cmd, func(c *overview.Cluster) error {
				return printCluster(cmd, c)
			})
		},
	}
	searchFlags(cmd)
	cmd.Flags().StringSliceVar(&nodes, "admin", nil,
		"show single nodes in detail: their admin `addresses`, as host:port,host:port")
	return cmd
}

// searchTime is how long a search for the cluster takes at most. An operator should not wait long
// for the status of a dead cluster.
const searchTime = 3 * time.Second

// searchFlags adds the flags of commands that search the cluster for [searchTime] at most.
func searchFlags(cmd *cobra.Command) {
	clientFlags(cmd, "time limit of the search for the cluster; longer ones count as 3s")
	cmd.Flags().Lookup("timeout").DefValue = searchTime.String() // for the help
}

// withMonitor calls fn with a monitor of the cluster.
func withMonitor(ctx context.Context, cmd *cobra.Command, fn func(*client.Monitor) error) error {
	c, err := loadClient(cmd)
	if err != nil {
		return err
	}
	m, err := openMonitor(ctx, &c)
	if err != nil {
		return err
	}
	defer m.Close()
	return fn(m)
}

// inspectCluster calls fn with the present state of the cluster.
func inspectCluster(ctx context.Context, cmd *cobra.Command, fn func(*overview.Cluster) error) error {
	return withMonitor(ctx, cmd, func(m *client.Monitor) error {
		s, err := settledReports(ctx, m)
		if err != nil {
			return err
		}
		return fn(overview.New(&s))
	})
}

// openMonitor searches the cluster, for [searchTime] at most.
func openMonitor(ctx context.Context, settings *config.Client) (*client.Monitor, error) {
	c := *settings
	c.Timeout = min(c.Timeout, searchTime)
	search, cancel := context.WithTimeout(ctx, c.Timeout)
	defer cancel()
	m, err := client.OpenMonitor(search, clientConfig(&c))
	if err != nil {
		return nil, notConnected(&c, err)
	}
	return m, nil
}

// settledReports returns the reports of the nodes. If one is from the moment of an election, as
// when leaders are spread, or [predates] the call, it waits for the next ones.
func settledReports(ctx context.Context, m *client.Monitor) (client.ClusterStatus, error) {
	began := time.Now()
	for again := 2; ; again-- {
		s, err := m.Status(ctx)
		if err != nil || again == 0 {
			return s, err
		}
		settled := !overview.New(&s).Elects() && !predates(&s, time.Since(began))
		if settled || !wait.Sleep(ctx, minInterval) {
			return s, nil
		}
	}
}

// predates reports whether a node tells of its start, or of another passing problem, in a report
// that has more than some age. A write may have succeeded since, and the status must not deny that.
func predates(s *client.ClusterStatus, age time.Duration) bool {
	passes := func(p status.Problem) bool {
		return p.Severity == string(admin.Passing) || p.Cause == string(admin.CauseRestoring)
	}
	return slices.ContainsFunc(s.Nodes, func(n client.NodeStatus) bool {
		return n.Node != nil && time.Duration(n.Age) > age && (n.Starting || slices.ContainsFunc(n.Problems, passes))
	})
}

// printCluster prints the state of a cluster. It returns what is wrong, if the cluster is not OK.
func printCluster(cmd *cobra.Command, c *overview.Cluster) error {
	lines := slices.Concat(c.Table(colour()), []string{""}, c.Lines(colour(), terminalWidth(os.Stdout)))
	if c.OK {
		lines = append(lines, c.Verdict())
	}
	if err := printResult(cmd, c, "%s\n", strings.Join(lines, "\n")); err != nil {
		return err
	}
	if !c.OK {
		return errors.New(c.Verdict())
	}
	return nil
}

// nodeStatus shows the replicas of nodes, which it asks at their admin endpoints. It returns an
// error if a node does not answer or is not ready.
func nodeStatus(ctx context.Context, addrs []string, output string) error {
	var nodes []admin.NodeStatus
	failed := askNodes(addrs, func(node *adminclient.Client) error {
		s, err := node.Status(ctx)
		if err != nil {
			return err
		}
		if nodes = append(nodes, s); !s.Normal {
			return printable.Errorf("node %s is not ready", s.Node)
		}
		return nil
	})
	return errors.Join(printStatus(os.Stdout, nodes, output), failed)
}

func printStatus(w io.Writer, nodes []admin.NodeStatus, output string) error {
	out := bufio.NewWriter(w)
	if output == "json" {
		for i := range nodes {
			if err := printable.JSON(out, &nodes[i]); err != nil {
				return err
			}
		}
	} else if len(nodes) > 0 {
		printTable(out, nodes)
		printEach(out, nodes, printProblems)
		printEach(out, nodes, printChanges)
		printLost(out, nodes)
		printDisagreements(out, nodes)
		printEach(out, nodes, printDurability)
		printEach(out, nodes, printAccess)
		printEach(out, nodes, printOffloadUse)
		printEach(out, nodes, printEarly)
	}
	return out.Flush()
}

// printEach prints one part of the status for all nodes.
func printEach(out io.Writer, nodes []admin.NodeStatus, part func(io.Writer, *admin.NodeStatus)) {
	for i := range nodes {
		part(out, &nodes[i])
	}
}

// row is a replica and the name of its node.
type row struct {
	node string
	admin.ReplicaStatus
}

func printTable(out io.Writer, nodes []admin.NodeStatus) {
	var rows []row
	for _, n := range nodes {
		for _, r := range n.Replicas {
			rows = append(rows, row{n.Node, r})
		}
	}
	slices.SortStableFunc(rows, func(a, b row) int { return cmp.Or(cmp.Compare(a.Shard, b.Shard), cmp.Compare(a.Replica, b.Replica)) })
	table := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	fmt.Fprintln(table, "SHARD\tNODE\tSTATUS\tROLE\tGENERATION\tLEVEL\tVIEW\tAPPLIED\tBEHIND\tLOG\tKEYS\tDATA\tSESSIONS\tUNRESOLVED")
	for _, r := range rows {
		if r.Error != "" {
			printable.Fprintf(table, "%d\t%s\tno answer: %s\n", uint32(r.Shard), r.node, r.Error)
			continue
		}
		printable.Fprintf(table, "%d\t%s\t%s\t%s\t%d\t%d\t%d\t%d\t%d\t%s\t%d\t%s\t%d\t%d\n", uint32(r.Shard), r.node, r.state(), r.role(), r.Generation, r.FeatureLevel, r.View,
			r.Log.Applied, r.Log.Last-r.Log.Applied, overview.Bytes(int64(r.Log.Bytes)), r.Store.Keys, overview.Bytes(r.Store.Live),
			r.Transactions.Sessions, r.Transactions.Recovering)
	}
	_ = table.Flush() // out is a buffer
}

func (r *row) state() string {
	if r.Lost {
		return "lost"
	}
	return r.Status
}

func (r *row) role() string {
	switch {
	case r.Status != "normal":
		return "-"
	case r.Serving:
		return "leader"
	case r.Leads:
		return "elected"
	}
	return "follower"
}

// printDurability prints for a node what its disk has. The age is that of the oldest write which
// is not on disk.
func printDurability(out io.Writer, n *admin.NodeStatus) {
	printable.Fprintf(out, "\nnode %s: durability %s", n.Node, n.Durability)
	if n.Durability == server.Memory.String() {
		fmt.Fprintln(out, "; no data is on disk")
		return
	}
	var age wire.Duration
	var checkpoint time.Time // the oldest of the last ones
	var incomplete []string
	for i, r := range n.Replicas {
		age = max(age, r.Journal.Unsynced)
		if i == 0 || r.Journal.Checkpoint.Before(checkpoint) {
			checkpoint = r.Journal.Checkpoint
		}
		if !r.Journal.Complete {
			incomplete = append(incomplete, fmt.Sprint(uint32(r.Shard)))
		}
	}
	if age > 0 {
		printable.Fprintf(out, "; the newest %v are not on disk yet", time.Duration(age).Round(time.Millisecond))
	}
	if !checkpoint.IsZero() {
		printable.Fprintf(out, "; each shard has a checkpoint since %s", checkpoint.Format(time.RFC3339))
	}
	if len(incomplete) > 0 {
		printable.Fprintf(out, "; no complete copy yet of shard %s", strings.Join(incomplete, ","))
	}
	fmt.Fprintln(out)
}

// printOffloadUse prints for a node whether it has offloads and how much they do.
func printOffloadUse(out io.Writer, n *admin.NodeStatus) {
	o := &n.Offload
	if o.Mode == offload.Off {
		return
	}
	printable.Fprintf(out, "\nnode %s: %s\n", n.Node, offloadLine(o))
	var offloaded, all uint64
	for _, r := range n.Replicas {
		offloaded += r.Offload.KernelCommands
		all += r.Offload.KernelCommands + r.Offload.ProcessCommands
	}
	if o.AttachMode != "" && n.Durability != server.Sync.String() && o.NoAck == "" {
		printable.Fprintf(out, "  acknowledged %d of %d commands in the kernel\n", offloaded, all)
	}
	printKernelReads(out, n)
}

// printKernelReads prints how many reads the kernel of a node has answered, and why it has passed
// the remaining reads to the process.
func printKernelReads(out io.Writer, n *admin.NodeStatus) {
	reasons := map[string]uint64{}
	var all uint64
	for _, r := range n.Replicas {
		for name, count := range r.Offload.Reasons {
			if reason, ok := strings.CutPrefix(name, "read_"); ok && reason != "index" {
				reasons[reason] += count
				all += count
			}
		}
	}
	if all == 0 {
		return
	}
	printable.Fprintf(out, "  answered %d of %d reads in the kernel", reasons["hit"], all)
	delete(reasons, "hit")
	separator := "; misses: "
	for _, reason := range slices.Sorted(maps.Keys(reasons)) {
		printable.Fprintf(out, "%s%d %s", separator, reasons[reason], reason)
		separator = ", "
	}
	fmt.Fprintln(out)
}

// printEarly prints for a node with commit: tapir to how many commits it replied early, and why
// not to the others.
func printEarly(out io.Writer, n *admin.NodeStatus) {
	if n.Commit != admin.CommitTapir {
		return
	}
	var t leader.Traffic // the sums of all replicas
	for _, r := range n.Replicas {
		t.Early += r.Requests.Early
		t.EarlyConflicts += r.Requests.EarlyConflicts
		t.EarlyBusy += r.Requests.EarlyBusy
		t.EarlyOff += r.Requests.EarlyOff
		t.Recorded += r.Requests.Recorded
		t.NotRecorded += r.Requests.NotRecorded
	}
	printable.Fprintf(out, "\nnode %s: commit: tapir\n", n.Node)
	if asked := t.Early + t.EarlyConflicts + t.EarlyBusy + t.EarlyOff; asked > 0 {
		printable.Fprintf(out, "  as leader, replied early to %d of %d commits; conflict %d, busy %d, off %d\n",
			t.Early, asked, t.EarlyConflicts, t.EarlyBusy, t.EarlyOff)
	}
	if asked := t.Recorded + t.NotRecorded; asked > 0 {
		printable.Fprintf(out, "  as follower, recorded %d of %d commits\n", t.Recorded, asked)
	}
}

// printProblems prints the problems of a node, except for those that printLost and
// printDisagreements print.
func printProblems(out io.Writer, n *admin.NodeStatus) {
	for _, severity := range []admin.Severity{admin.Failure, admin.Passing, admin.Warning} {
		problems := slices.DeleteFunc(slices.Clone(n.Problems), func(p admin.Problem) bool {
			return p.Severity != severity || p.Cause == admin.CauseDataLoss || p.Cause == admin.CauseOtherLayout
		})
		for _, line := range problemLines(problems) {
			printable.Fprintf(out, "\nnode %s: %s: %s\n", n.Node, severity, line)
		}
	}
}

// printLost prints once what to do about the lost shards.
func printLost(out io.Writer, nodes []admin.NodeStatus) {
	var shards []string
	next := ""
	for _, n := range nodes {
		for _, r := range n.Replicas {
			if id := fmt.Sprint(uint32(r.Shard)); r.Lost && !slices.Contains(shards, id) {
				shards = append(shards, id)
				next = cmp.Or(next, r.Decide)
			}
		}
	}
	if len(shards) > 0 {
		printable.Fprintf(out, "\nshard %s: data loss: more than half of the replicas have lost data, and the shard does not serve.\n"+
			"Start all nodes, because one of them may hold a better copy. Then see what is left:\n  %s\n", strings.Join(shards, ","), next)
	}
}

// printDisagreements prints which nodes have configuration files that do not fit together.
func printDisagreements(out io.Writer, nodes []admin.NodeStatus) {
	printed := map[string]bool{}
	for _, n := range nodes {
		for _, r := range n.Replicas {
			for _, other := range r.OtherLayout {
				a, b := min(n.Node, other), max(n.Node, other) // both nodes report it
				line := printable.Sprintf("\nthe configuration files of nodes %s and %s disagree about the shards or their members. The nodes\n"+
					"do not work together until shards, replicas, nodes and placement are the same in both files.\n", a, b)
				if !printed[line] {
					printed[line] = true
					fmt.Fprint(out, line)
				}
			}
		}
	}
}

// printChanges prints the changes of members and moves of slots in which a node takes part.
func printChanges(out io.Writer, n *admin.NodeStatus) {
	for _, line := range changeLines(n) {
		printable.Fprintf(out, "\nnode %s: change: %s\n", n.Node, line)
	}
}

// changeLines says which shards a node copies, and what the changes of its own shards wait for, as
// far as it knows.
func changeLines(n *admin.NodeStatus) []string {
	var c overview.Cluster
	for i := range n.Replicas {
		if r := &n.Replicas[i]; len(r.Change.Wanted) > 0 {
			c.Shards = append(c.Shards, overview.Shard{Shard: uint32(r.Shard), Change: &overview.Change{Waits: status.Wait(r.Change.Waits), Nodes: r.Change.Nodes}})
		}
	}
	lines := c.Changes()
	for i := range n.Replicas {
		if s := &n.Replicas[i].Slots; s.Target != nil {
			m := overview.Move{Step: s.Step, Target: *s.Target, Slots: s.Moving, Waits: s.Waits}
			lines = append(lines, fmt.Sprintf("%v: %s", n.Replicas[i].Shard, m.Words()))
		}
	}
	for _, l := range n.Learners {
		what := "this node has copied it"
		if !l.Ready {
			what = "this node copies it, and has " + overview.Bytes(l.Copied)
		}
		lines = append(lines, fmt.Sprintf("shard %d: %s", uint32(l.Shard), what))
	}
	return lines
}
