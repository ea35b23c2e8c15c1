package main

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/anodekv/anode/bench/netns"
	"github.com/anodekv/anode/bench/runner/csvrow"
	"github.com/anodekv/anode/bench/workload"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/shard/offload"
	"github.com/anodekv/anode/shard/server"
)

const maxClients = 10_000

var measuredWorkloads = []string{"put", "rmw2", "retwis", "get", "ycsb-b", "ycsb-c"}

// prepareIsolation configures nodes whose leader gets a core of its own. The followers must not
// replace it when they wait for theirs.
func prepareIsolation(cfg *netns.Config) {
	cfg.Env, cfg.Settings = []string{"GOMAXPROCS=1"}, map[string]string{"election-timeout": "5s"}
}

// offloadRun has the flags of anode-lab offload.
type offloadRun struct {
	cfg      netns.Config
	spec     netns.Spec
	replicas []int
	batch    string
	ablate   bool
	output   string
	// durability is empty for the one that suits the measurement.
	durability string
}

func offloadCommand() *cobra.Command {
	var o offloadRun
	cmd := &cobra.Command{
		Use:   "offload",
		Short: "Measure the gain of the offloads",
		Long: `Measure the gain of the offloads. For each number of replicas the command starts a cluster of
network namespaces and alternates runs with offloads and without. Ratios are on / off, medians of
the pairs. cpu_us is the CPU time of the whole machine per operation. fast_share is the share of the
followers' commands that kernel programs acknowledged; for broadcast alone, of the entries that
were sent once for all followers; for quorum alone, of the acknowledgements that the leader's
programs counted.

--leader measures the leader's machine alone, in the fields that begin with leader_. The leader gets
core 0 with its packets, and everything else gets the other cores. The cluster then has one shard,
encryption and "durability: async". Counts are per operation, and 0 if the machine lacks them. A
single client has priority over the followers, as if it had a machine of its own.

--read measures the offload read: only that is off in the runs without offloads. The cluster then has
encryption and "durability: async", the clients log in as a user, and each run follows a warm-up of
the same length. process_us is the CPU time of the leader's process per operation, and hit_share the
share of the reads that the kernel answered.

--loopback runs all nodes and clients in one namespace, as "anode demo" does. --batch off puts one
command in each log entry. --ablate also measures each offload alone. Run it on an idle machine, and
check steal_percent. The command needs root.

` + networkHelp,
		Example: "  anode-lab offload --replicas 3,5,7 --clients 1,32,256 --batch both --pairs 5 --for 5s -o json\n" +
			"  anode-lab offload --workload retwis --shards 4 -o csv\n  anode-lab offload --ablate\n" +
			"  anode-lab offload --leader --batch on --clients 32 --connections 32\n" +
			"  anode-lab offload --read --workload get --loopback --batch on --clients 1,32 --connections 32",
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if err := o.check(cmd); err != nil {
				return err
			}
			return withProgram(cmd.Context(), &o.cfg.Program, func(ctx context.Context) error { return o.run(ctx, cmd.OutOrStdout()) })
		},
	}
	f := cmd.Flags()
	f.IntSliceVar(&o.replicas, "replicas", []int{3, 5, 7}, "numbers of replicas")
	f.IntSliceVar(&o.spec.Clients, "clients", []int{1, 32, 256}, "numbers of clients")
	f.IntVar(&o.spec.Connections, "connections", 1, "number of SDK clients that the clients share")
	f.StringVar(&o.batch, "batch", "both", "whether commands share log entries: on, off or both")
	f.IntVar(&o.spec.Pairs, "pairs", 5, "number of runs with offloads, and of runs without")
	f.DurationVar(&o.spec.For, "for", 5*time.Second, "duration of each run")
	f.StringVar(&o.spec.Workload.Name, "workload", "put", "workload: put, rmw2, retwis, get, ycsb-b or ycsb-c")
	f.IntVar(&o.spec.Workload.Keys, "keys", 10_000, "number of keys")
	f.IntVar(&o.spec.Workload.ValueBytes, "value-bytes", 0, "size of the values; 0 is 100")
	f.IntVar(&o.cfg.Shards, "shards", 1, "number of shards")
	f.StringVar(&o.cfg.Name, "name", "offload", "name of the clusters")
	f.BoolVar(&o.cfg.Loopback, "loopback", false, "run all nodes on one loopback; the default is then 3 replicas and 32 clients")
	f.Var(&o.cfg.Network, "network", "network between the hosts")
	f.StringVar(&o.durability, "durability", "", "durability of the nodes: sync, async or memory; empty is memory, or async with --leader and --read")
	f.BoolVar(&o.ablate, "ablate", false, "also measure each offload alone; the default is then 5 replicas and 32 clients")
	f.BoolVar(&o.spec.Leader, "leader", false, "give the leader a core of its own, and measure that core")
	f.BoolVar(&o.spec.Read, "read", false, "switch only the offload read on and off")
	f.StringVarP(&o.output, "output", "o", "json", "output format: json or csv")
	f.StringVar(&o.cfg.Program, "program", "", "path of the anode binary; the default is to build it from this tree")
	return cmd
}

func (o *offloadRun) check(cmd *cobra.Command) error {
	o.cfg.Owned, o.cfg.Offload, o.spec.Lab = true, offload.On, o.cfg.Name
	o.spec.Offloads = []string{netns.All}
	if o.ablate {
		o.spec.Offloads = append(o.spec.Offloads, "ack", "broadcast", "quorum")
	}
	if o.ablate || o.cfg.Loopback {
		usual := 5
		if o.cfg.Loopback {
			usual = 3
		}
		if !cmd.Flags().Changed("replicas") {
			o.replicas = []int{usual}
		}
		if !cmd.Flags().Changed("clients") {
			o.spec.Clients = []int{32}
		}
	}
	if o.spec.Leader || o.spec.Read {
		o.cfg.Durability, o.cfg.Encryption = server.Async, wire.EncryptionRequired
	}
	if o.durability != "" {
		var err error
		if o.cfg.Durability, err = server.ParseDurability(o.durability); err != nil {
			return err
		}
	}
	if o.spec.Leader {
		prepareIsolation(&o.cfg)
	}
	bad := func(n int) bool { return n < 1 || n > maxClients }
	badReplicas := func(n int) bool { return n != 3 && n != 5 && n != 7 }
	switch {
	case o.output != "json" && o.output != "csv":
		return fmt.Errorf("--output is %q: must be json or csv", o.output)
	case o.batch != "on" && o.batch != "off" && o.batch != "both":
		return fmt.Errorf("--batch is %q: must be on, off or both", o.batch)
	case !slices.Contains(measuredWorkloads, o.spec.Workload.Name):
		return fmt.Errorf("--workload is %q: must be one of %v", o.spec.Workload.Name, measuredWorkloads)
	case len(o.replicas) == 0 || slices.ContainsFunc(o.replicas, badReplicas) || len(o.spec.Clients) == 0 || slices.ContainsFunc(o.spec.Clients, bad) || bad(o.spec.Connections):
		return fmt.Errorf("--replicas, --clients and --connections: give numbers of clients from 1 to %d, and of replicas 3, 5 or 7", maxClients)
	case o.spec.Leader && (o.cfg.Loopback || o.cfg.Shards != 1):
		return errors.New("--leader measures one leader on a network: leave out --loopback and --shards")
	case o.spec.Read && o.ablate:
		return errors.New("--read measures one offload, and --ablate the other three: choose one")
	case o.spec.Pairs < 1 || o.spec.For < 100*time.Millisecond:
		return errors.New("--pairs must be at least 1, and --for at least 100ms")
	}
	_, err := workload.New(o.spec.Workload)
	return err
}

func (o *offloadRun) run(ctx context.Context, out io.Writer) error {
	rows := []netns.Row{}
	for _, replicas := range o.replicas {
		for _, batch := range []string{"off", "on"} {
			if o.batch != "both" && o.batch != batch {
				continue
			}
			o.cfg.Replicas, o.cfg.BatchCommands, o.spec.Batch = replicas, 0, batch
			if batch == "off" {
				o.cfg.BatchCommands = 1
			}
			var answer bytes.Buffer
			if err := measureCluster(ctx, o.cfg, offloadClients, &o.spec, &answer); err != nil {
				return err
			}
			var more []netns.Row
			if err := json.Unmarshal(answer.Bytes(), &more); err != nil {
				return err
			}
			rows = append(rows, more...)
		}
	}
	if o.output == "csv" {
		return writeCSV(out, rows)
	}
	return json.NewEncoder(out).Encode(map[string]any{"rows": rows})
}

// measureOffloads writes the rows of one cluster as JSON.
func measureOffloads(ctx context.Context, spec netns.Spec, out, log io.Writer) error {
	rows, err := netns.Measure(ctx, spec, log)
	if err != nil {
		return err
	}
	return json.NewEncoder(out).Encode(rows)
}

// writeCSV writes a header and a line for each row.
func writeCSV[Row any](out io.Writer, rows []Row) error {
	err := csvrow.WriteHeader(out, new(Row))
	for i := range rows {
		err = cmp.Or(err, csvrow.Write(out, &rows[i]))
	}
	return err
}
