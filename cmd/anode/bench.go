package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"math/rand/v2"
	"os"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/anodekv/anode/bench/runner"
	"github.com/anodekv/anode/bench/workload"
	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/cmd/anode/internal/config"
)

const (
	maxBenchTime    = 24 * time.Hour
	logInterval     = 30 * time.Second
	maxBenchClients = 10_000
	// loaders is how many goroutines insert the keys before the measurement.
	loaders = 64
)

// bench holds the flags of `anode bench`.
type bench struct {
	workload     workload.Config
	distribution string
	order        string
	clients      int
	connections  int
	rate         float64
	warmup, time time.Duration
	attempts     uint
	noLoad       bool
	noHeader     bool
	output       string
	warehouses   int64
	stockReader  bool
}

const benchHelp = `Insert keys, run a workload for a while, and print throughput and latencies on
one line, and for each kind of operation if there are several. All keys begin
with "anode-bench/". They stay until 'anode delete --prefix anode-bench/'.
Standard error shows the progress: each second on a terminal, and otherwise
every 30 s.

Workloads:

  put, get            one key
  rmw2                read two keys and write both, in one transaction
  hot-transfer        pipelined rmw2, with one hot account in each transaction
  hot-add             read and write one key, and add to one popular number
  add2                add to two numbers in one transaction, without reading
  put32               write 32 new keys in one transaction
  ycsb-a ... ycsb-f   the core workloads of YCSB, with records of 1,000 bytes
  ycsb-a-blind        ycsb-a, but an update writes a whole record unread
  retwis              transactions of 1 to 10 keys: 5 % add user, 15 % follow,
                      30 % post, 50 % timeline
  tpcc                the five transactions of TPC-C, without think times and
                      with a hash tag for each warehouse; no audited result
  tpcc-untagged       the same, with each warehouse spread over all shards

TPC-C replaces all keys that begin with "anode-bench/tpcc/". It also prints
attempts and latencies for each kind of transaction, and checks its books.

By default each client sends its next request when the last one is answered
(closed loop). With --rate, requests are due at a fixed rate, and latency
counts from that time (open loop): the figures then include the time that
requests wait while the cluster is slow.

Fields of -o json and -o csv:

  ops_per_s, p50_us, p99_us, p999_us
                      throughput and latency of committed operations
  retries_per_commit  how often transactions were retried after conflicts
  aborted             transactions that were given up after conflicts
  errors              operations that failed or have an unknown outcome
  cpu_us_per_op       processor time of this machine per operation, which
                      includes nodes that run here
  steal_percent       processor time that the hypervisor gave to other guests
  early_percent       commits that took one round trip, among those that were
                      sent to all replicas at once; 0 without commit: tapir
  short_percent       reads that followers confirmed straight to the client
  missing             keys that should exist and do not
  max_us              the longest latency, which shows a stall
  seed                replays the operations of this run, with --seed
  kinds               only in JSON: share, counts and latencies of each kind

Exit codes:
  0  the cluster was measured, even if some operations have failed
  1  failure, all operations of one kind failed, or the books of TPC-C are wrong`

func benchCommand() *cobra.Command {
	var b bench
	cmd := &cobra.Command{
		Use:   "bench",
		Short: "Measure a cluster under load",
		Long:  benchHelp,
		Example: `  anode bench --workload ycsb-a --clients 64 --for 30s
  anode bench --workload rmw2 --distribution zipfian --keys 1000 -o json
  anode bench --workload get --rate 5000 --clients 128 -o csv
  anode bench --workload tpcc --warehouses 4 --clients 40`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) (err error) {
			if err := cmp.Or(b.check(cmd), b.checkTPCC(cmd)); err != nil {
				return err
			}
			var w *workload.Workload
			if !b.isTPCC() {
				if w, err = workload.New(b.workload); err != nil {
					return err
				}
			}
			c, err := loadClient(cmd)
			if err != nil {
				return err
			}
			ctx, stop := untilSignal(cmd)
			defer stop()
			err = b.run(ctx, w, &c)
			if errors.Is(err, client.ErrDenied) {
				return explainDenial(err, "a benchmark has keys of its own, so it needs a user with --write "+runner.Prefix)
			}
			return explain(err, c.Timeout)
		},
	}
	b.flags(cmd)
	return cmd
}

// explainWorkloadFile names the program for the flags of YCSB, and for a workload that may be a
// file.
func explainWorkloadFile(_ *cobra.Command, err error) error {
	unknown, _ := errors.AsType[*pflag.NotExistError](err)
	invalid, _ := errors.AsType[*pflag.InvalidValueError](err)
	if unknown != nil && strings.EqualFold(unknown.GetSpecifiedName(), "p") || invalid != nil && invalid.GetFlag().Name == "workload" {
		return fmt.Errorf("%w\nHint: for YCSB's workload files and properties, run `go run ./ycsb -P FILE` in bench/peers of anode's source", err)
	}
	return err
}

func (b *bench) flags(cmd *cobra.Command) {
	var distributions []string
	for _, d := range workload.Distributions {
		distributions = append(distributions, string(d))
	}
	cmd.SetFlagErrorFunc(explainWorkloadFile)
	clientFlags(cmd, "time limit of each operation")
	choiceFlag(cmd, &b.workload.Name, "workload", "w", "ycsb-a", "`name` of the workload, see above", append(workload.Names(), tpccWorkloads...)...)
	choiceFlag(cmd, &b.distribution, "distribution", "", "", "`name` of the distribution of the keys: "+strings.Join(distributions, ", ")+"; the default depends on the workload", distributions...)
	choiceFlag(cmd, &b.order, "insert-order", "", "hashed", "`order` of keys that are inserted one after the other: hashed or ordered", "hashed", "ordered")
	choiceFlag(cmd, &b.output, "output", "o", "text", "output format", "text", "json", "csv")
	f := cmd.Flags()
	f.IntVar(&b.workload.Keys, "keys", 100_000, "number of keys at the start; for TPC-C, of items")
	f.Int64Var(&b.warehouses, "warehouses", 1, "for TPC-C: number of warehouses")
	f.BoolVar(&b.stockReader, "stock-reader", false, "for TPC-C: also read the whole stock in one transaction, again and again")
	f.IntVar(&b.workload.ValueBytes, "value-bytes", 0, "size of the values; 0 is 1000 for YCSB and 100 for others")
	f.IntVar(&b.clients, "clients", 64, "number of concurrent operations")
	f.IntVar(&b.connections, "connections", 1, "number of client connections that they share")
	f.Float64Var(&b.rate, "rate", 0, "operations per second; 0 is as many as possible")
	f.DurationVar(&b.warmup, "warmup", 2*time.Second, "load before the measurement")
	f.DurationVar(&b.time, "for", 10*time.Second, "duration of the measurement")
	f.UintVar(&b.attempts, "attempts", 0, attemptsUsage)
	f.Uint64Var(&b.workload.Seed, "seed", 0, "seed of the operations; by default each run draws one")
	f.BoolVar(&b.noLoad, "no-load", false, "do not insert the keys, because an earlier run has done it")
	f.BoolVar(&b.noHeader, "no-header", false, "with -o csv: omit the line with the names of the fields")
}

// check checks the flags that workload.New does not check, and completes the workload.
func (b *bench) check(cmd *cobra.Command) error {
	if !cmd.Flags().Changed("seed") {
		b.workload.Seed = uint64(rand.Uint32())
	}
	b.workload.Distribution, b.workload.Ordered = workload.Distribution(b.distribution), b.order == "ordered"
	switch {
	case b.clients < 1 || b.clients > maxBenchClients:
		return fmt.Errorf("--clients is %d: must be between 1 and %d", b.clients, maxBenchClients)
	case b.connections < 1 || b.connections > b.clients:
		return fmt.Errorf("--connections is %d: must be between 1 and --clients, which is %d", b.connections, b.clients)
	case math.IsNaN(b.rate) || b.rate < 0 || b.rate > runner.MaxRate:
		return fmt.Errorf("--rate is %g: must be between 0 and %d", b.rate, runner.MaxRate)
	case b.time <= 0 || b.time > maxBenchTime:
		return fmt.Errorf("--for is %v: must be more than 0 and up to %v", b.time, maxBenchTime)
	case b.warmup < 0 || b.warmup > maxBenchTime:
		return fmt.Errorf("--warmup is %v: must be between 0 and %v", b.warmup, maxBenchTime)
	}
	return nil
}

func (b *bench) run(ctx context.Context, w *workload.Workload, c *config.Client) error {
	var progress io.Writer = os.Stderr
	if !isTerminal(os.Stderr) {
		progress = &progressLog{os.Stderr, time.Now()}
	}
	dbs := make([]*client.Client, b.connections)
	for i := range dbs {
		db, err := openClient(ctx, c)
		if err != nil {
			return err
		}
		defer db.Close()
		dbs[i] = db
	}
	cfg := runner.Config{Rate: b.rate, Warmup: b.warmup, For: b.time, Timeout: c.Timeout, Progress: progress}
	if b.isTPCC() {
		return b.runTPCC(ctx, dbs, cfg)
	}
	if !b.noLoad {
		if err := runner.Load(ctx, w, b.stores(dbs, max(loaders, b.connections)), c.Timeout, progress); err != nil {
			return err
		}
	}
	fastCommits, fastReads := percent(dbs, (*client.Client).EarlyCommits), percent(dbs, countFastReads)
	cfg.Workload, cfg.Stores = w, b.stores(dbs, b.clients)
	report, err := runner.Run(ctx, cfg)
	if err != nil {
		return err
	}
	report.FastCommitPercent, report.FastReadPercent = fastCommits(), fastReads()
	if report.Missing > 0 {
		fmt.Fprintf(os.Stderr, "warning: %d reads found no key; --no-load needs an earlier run with the same --keys and --insert-order\n", report.Missing)
	}
	return cmp.Or(b.print(report, report), report.Err())
}

// progressLog turns the progress for a terminal into a line for a log, every logInterval.
type progressLog struct {
	to   io.Writer
	last time.Time
}

func (p *progressLog) Write(b []byte) (int, error) {
	if line := strings.TrimSpace(strings.TrimPrefix(string(b), "\r\x1b[K")); line != "" && time.Since(p.last) >= logInterval {
		p.last = time.Now()
		fmt.Fprintln(p.to, line)
	}
	return len(b), nil
}

// percent returns a function that returns a share among what clients have counted since this call.
func percent(dbs []*client.Client, count func(*client.Client) (some, all uint64)) func() float64 {
	sum := func() (some, all uint64) {
		for _, db := range dbs {
			s, a := count(db)
			some, all = some+s, all+a
		}
		return some, all
	}
	some, all := sum()
	return func() float64 {
		s, a := sum()
		return math.Round(1000*float64(s-some)/float64(max(1, a-all))) / 10
	}
}

func countFastReads(db *client.Client) (fastReads, all uint64) {
	s := db.Stats()
	return s.ShortReads, s.ShortReads + s.LongReads
}

// stores returns n stores that share the clients.
func (b *bench) stores(dbs []*client.Client, n int) []runner.Store {
	stores := make([]runner.Store, n)
	for i := range stores {
		stores[i] = &runner.Anode{DB: dbs[i%len(dbs)], Attempts: int(b.attempts), Prefix: runner.Prefix}
	}
	return stores
}

// benchFormats are the output formats of a report.
type benchFormats interface {
	Text(io.Writer) error
	JSON(io.Writer) error
	CSV(w io.Writer, header bool) error
}

func (b *bench) print(r *runner.Report, as benchFormats) error {
	if r.FirstError != nil {
		fmt.Fprintf(os.Stderr, "warning: %d transactions aborted and %d errors; the first one: %v\n", r.Aborted, r.Errors, r.FirstError)
	}
	switch b.output {
	case "json":
		return as.JSON(os.Stdout)
	case "csv":
		return as.CSV(os.Stdout, !b.noHeader)
	}
	return as.Text(os.Stdout)
}
