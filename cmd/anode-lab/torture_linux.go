package main

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/anodekv/anode/bench/netns"
	"github.com/anodekv/anode/bench/torture"
	"github.com/anodekv/anode/shard/admin"
	"github.com/anodekv/anode/shard/server"
)

// tortureFlags are those of anode-lab torture.
type tortureFlags struct {
	cfg              torture.Config
	seed             uint64
	seeds            int
	replicas, shards int
	nodes, ballast   int
	power, changes   bool
	access, moves    bool
	lasting          bool
	offload, commit  string
	durability       string
	network          netns.Network
	kinds            []string
	output           string
	report           string
	flags            string // that repeat it, but for the seed
}

func tortureCommand() *cobra.Command {
	t := &tortureFlags{}
	cmd := &cobra.Command{
		Use:   "torture",
		Short: "Inject faults into a cluster under load, and check what the clients have seen",
		Long: `Inject faults into a cluster of network namespaces under load, and check what the clients have seen.
The seed determines the number of replicas and shards, the network, the offloads, how transactions
commit, and for each round the workloads and the faults. After each round all faults are repaired,
the cluster must converge, all keys are read, and the history is checked.

With --power, five nodes hold five shards, with default settings. In each round any of the nodes
lose power, at once or seconds apart, often after their disks have stalled. Nothing may be lost. In
every second round a node also loses its disk, and most transactions are fit for the fast path.
With --durability async, each transaction must be there as a whole or not at all, no shard may lose
more than the loss window, and each loss must be logged.

With --changes, the cluster changes during the faults: nodes join, move to other addresses, and are
drained, removed and replaced; shards go from three replicas to five and back; plans are cancelled.
A watch, a Redis server and backups run throughout, and must miss nothing. After each round the plan
must be carried out, and the offloads in use.

With --moves, the number of shards goes up and down during the faults, and such plans are cancelled.
The watch, the Redis server and the backups run as with --changes. A run of more than four minutes
also waits until empty shards are removed. --moves combines with --changes, --power and --access.

With --lasting, the node of a leader keeps one fault for a whole round. It must lose its shards, or
the cluster must serve 0.8 of what it serves when that node leads nothing. The faults are:
` + kindNames(torture.LastingKinds()) + `.

With --access, encryption is required, and the load has limited permissions. Users are added, changed and
revoked during the faults. Each change must hold as soon as its command has returned.

With --ballast, rounds and time limits grow with the data, and its load does not count for --for.
Each node may take 1 GiB of memory plus three times the ballast, and 4 GiB in /var/tmp plus six
times the ballast. --env ANODE_MEMORY_LIMIT=400MiB sets another limit, with a cgroup.

The exit code is 0 only if all checks passed. Of a failed run, a folder with the histories, the
nodes' logs, the plan and the shortest anomaly is kept. With --report, a page about all seeds is
written after each seed. It says what was tested and what was not covered.

The command needs root, ip, tc, nft and mkfs.ext4.

` + networkHelp,
		Example: "  anode-lab torture --for 10m --seed 1 -o json\n  anode-lab torture --for 3m --seeds 6 --offload on\n  anode-lab torture --for 1h --seeds 25 --report torture.md",
		Args:    cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if err := t.check(); err != nil {
				return err
			}
			t.flags = given(cmd)
			return withProgram(cmd.Context(), &t.cfg.Program, func(ctx context.Context) error {
				return t.run(ctx, cmd.OutOrStdout(), cmd.ErrOrStderr())
			}, "torture")
		},
	}
	f := cmd.Flags()
	f.DurationVar(&t.cfg.For, "for", time.Minute, "total duration; each seed plays at least one round")
	f.Uint64Var(&t.seed, "seed", 1, "first seed")
	f.IntVar(&t.seeds, "seeds", 1, "number of seeds, each with a new cluster")
	f.IntVar(&t.replicas, "replicas", 0, "number of replicas per shard: 3, 5 or 7; 0 lets the seed choose")
	f.IntVar(&t.nodes, "nodes", 0, "number of nodes; 0 is one for each replica, or five with --power or some seeds")
	f.BoolVar(&t.power, "power", false, "cut the power of any nodes")
	f.BoolVar(&t.lasting, "lasting", false, "give a leader one lasting fault in each round, and judge the service meanwhile")
	f.BoolVar(&t.changes, "changes", false, "change the nodes and the members of shards during the faults")
	f.BoolVar(&t.moves, "moves", false, "change the number of shards during the faults")
	f.BoolVar(&t.access, "access", false, "require encryption, and grant and revoke permissions during the faults")
	f.IntVar(&t.ballast, "ballast", 0, "MB of data that are loaded before the faults, and verified at the end of each seed")
	f.IntVar(&t.shards, "shards", 0, "number of shards; 0 lets the seed choose")
	f.StringVar(&t.commit, "commit", "", "how transactions commit: tapir or log; empty lets the seed choose")
	f.StringVar(&t.durability, "durability", "", "durability of the nodes: sync, async or memory; empty is sync with --power, or lets the seed choose")
	f.StringVar(&t.offload, "offload", "", "offloads: on, off or toggling; empty lets the seed choose")
	f.Var(&t.network, "network", "network between the hosts; by default the seed chooses")
	f.DurationVar(&t.cfg.Delay, "delay", 0, "time that is added to each packet, with leases off; with 3ms most reads take the fast path")
	f.StringSliceVar(&t.cfg.Near, "near", nil, "hosts in one site, between which --delay does not apply, such as clients,n0")
	f.StringSliceVar(&t.kinds, "only", nil, "inject only these faults: "+kindNames(torture.Kinds()))
	f.StringVar(&t.cfg.Name, "name", "torture", "name of the lab")
	f.StringVar(&t.cfg.Folder, "folder", "torture-failed", "directory for the folders of failed runs")
	f.StringVar(&t.cfg.Program, "program", "", "path of an anode binary built with the tag torture; the default is to build it from this tree")
	f.StringSliceVar(&t.cfg.Env, "env", nil, "additional environment variables of the nodes, NAME=VALUE")
	f.StringVar(&t.report, "report", "", "write a Markdown page about all seeds to this file")
	f.StringVarP(&t.output, "output", "o", "text", "output format: text or json")
	excludeEachOther(cmd)
	return cmd
}

// excludeEachOther marks the flags of the torture that cannot be combined.
func excludeEachOther(cmd *cobra.Command) {
	cmd.MarkFlagsMutuallyExclusive("power", "only")
	for _, name := range []string{"power", "changes", "moves", "access"} {
		cmd.MarkFlagsMutuallyExclusive("lasting", name)
	}
}

func kindNames(kinds []torture.Kind) string {
	var names []string
	for _, k := range kinds {
		names = append(names, string(k))
	}
	return strings.Join(names, ", ")
}

// given are the flags that were, but for those that [tortureFlags.repeat] sets.
func given(cmd *cobra.Command) string {
	var b strings.Builder
	for _, name := range []string{"replicas", "nodes", "shards", "ballast", "offload", "commit", "durability", "network", "delay", "near", "only", "env"} {
		if f := cmd.Flags().Lookup(name); f.Changed {
			fmt.Fprintf(&b, " --%s '%s'", name, strings.Trim(f.Value.String(), "[]"))
		}
	}
	for _, name := range []string{"power", "changes", "moves", "access", "lasting"} {
		if set, _ := cmd.Flags().GetBool(name); set {
			b.WriteString(" --" + name)
		}
	}
	return b.String()
}

func (t *tortureFlags) check() error {
	switch {
	case t.output != "text" && t.output != "json":
		return fmt.Errorf("--output is %q: must be text or json", t.output)
	case t.power && t.durability == server.Memory.String():
		return errors.New("--power needs --durability async or sync")
	case t.cfg.Delay < 0:
		return errors.New("--delay must not be negative")
	case len(t.cfg.Near) == 1 || len(t.cfg.Near) > 0 && t.cfg.Delay == 0:
		return errors.New("--near needs at least two hosts, and --delay")
	case t.seeds < 1 || t.cfg.For < time.Second:
		return errors.New("--seeds must be at least 1, and --for at least 1s")
	case !slices.Contains([]string{"", string(torture.KernelOn), string(torture.KernelOff), string(torture.KernelToggled)}, t.offload):
		return fmt.Errorf("--offload is %q: must be on, off or toggling", t.offload)
	case !slices.Contains([]string{"", admin.CommitTapir, admin.CommitLog}, t.commit):
		return fmt.Errorf("--commit is %q: must be tapir or log", t.commit)
	case !slices.Contains([]string{"", "async", "sync", "memory"}, t.durability):
		return fmt.Errorf("--durability is %q: must be async, sync or memory", t.durability)
	case slices.Contains(t.kinds, string(torture.PowerCut)) && t.durability != "" && t.durability != "sync":
		return fmt.Errorf("--only %q needs --durability sync; --power cuts the power of nodes with async, too", torture.PowerCut)
	case slices.Contains(t.kinds, string(torture.KillAll)) && t.durability == "memory":
		return fmt.Errorf("--only %q would lose all data with --durability memory", torture.KillAll)
	case t.replicas < 0 || t.shards < 0 || t.nodes < 0:
		return errors.New("--replicas, --nodes and --shards must not be negative")
	case t.ballast < 0 || t.ballast > 100_000:
		return fmt.Errorf("--ballast is %d: must be from 0 to 100000 MB", t.ballast)
	case t.nodes > 0 && t.nodes < max(t.replicas, 3):
		return fmt.Errorf("--nodes is %d: must be at least the number of replicas, %d", t.nodes, max(t.replicas, 3))
	}
	known := torture.Kinds()
	if t.lasting {
		known = torture.LastingKinds()
	}
	for _, k := range t.kinds {
		if !slices.Contains(known, torture.Kind(k)) {
			return fmt.Errorf("--only: unknown fault %q; must be one of: %s", k, kindNames(known))
		}
	}
	return nil
}

// run plays one seed after the other, and fails if one did.
func (t *tortureFlags) run(ctx context.Context, out, log io.Writer) (err error) {
	if t.cfg.Self, err = os.Executable(); err != nil {
		return err
	}
	summary, err := t.summary(ctx)
	if err != nil {
		return err
	}
	t.cfg.Log = log
	each := t.cfg.For / time.Duration(t.seeds)
	failed := 0
	for seed := t.seed; seed < t.seed+uint64(t.seeds); seed++ {
		cfg := t.cfg
		cfg.For, cfg.Plan = each, t.plan(seed)
		report, err := torture.Run(ctx, cfg)
		if err != nil {
			return fmt.Errorf("seed %d: %w", seed, err)
		}
		if !report.OK {
			failed++
			report.Repeat = t.repeat(&cfg)
		}
		summary.Runs = append(summary.Runs, report)
		if err := errors.Join(t.tell(out, report), t.write(summary)); err != nil {
			return err
		}
	}
	if never := summary.Never(); t.report != "" && len(never) > 0 {
		fmt.Fprintf(log, "not covered by this run: %s\n", strings.Join(never, "; "))
	}
	if failed > 0 {
		return fmt.Errorf("%d of %d seeds failed", failed, t.seeds)
	}
	return nil
}

// repeat returns the command that repeats a run. It names the network, even if the seed drew it.
func (t *tortureFlags) repeat(cfg *torture.Config) string {
	command := fmt.Sprintf("go run ./cmd/anode-lab torture --for %v --seed %d%s", cfg.For, cfg.Plan.Seed, t.flags)
	if t.network == "" {
		command += " --network " + cfg.Plan.Network.String()
	}
	return command
}

// summary begins the report.
func (t *tortureFlags) summary(ctx context.Context) (a *torture.Summary, err error) {
	a = &torture.Summary{Seeds: t.seeds, Began: time.Now(),
		Command: fmt.Sprintf("go run ./cmd/anode-lab torture --for %v --seed %d --seeds %d%s", t.cfg.For, t.seed, t.seeds, t.flags)}
	if t.report == "" {
		return a, nil
	}
	if a.Machine, err = torture.Machine(); err != nil {
		return nil, err
	}
	if a.Version, err = torture.Version(ctx, t.cfg.Program); err != nil {
		return nil, err
	}
	return a, t.write(a) // whether it can be written is known before an hour has passed
}

func (t *tortureFlags) write(a *torture.Summary) error {
	if t.report == "" {
		return nil
	}
	return a.Write(t.report)
}

// plan is what the seed draws, but for what the flags say.
func (t *tortureFlags) plan(seed uint64) torture.Plan {
	p := torture.Draw(seed)
	if t.power {
		p = torture.DrawPower(seed)
	}
	p.Changes, p.Moves, p.Access, p.Ballast = t.changes, t.moves, t.access, t.ballast
	p.Lasting = t.lasting
	if t.cfg.Delay > 0 {
		p.Lease = 0
	}
	p.Replicas = cmp.Or(t.replicas, p.Replicas)
	if !t.power && t.replicas+t.shards > 0 {
		p.Nodes = 0 // the seed has drawn them for another cluster
	}
	if t.nodes > 0 {
		if p.Nodes = t.nodes; p.Replicas > t.nodes {
			p.Replicas = 3
		}
	}
	p.Shards = cmp.Or(t.shards, p.Shards)
	p.Way = cmp.Or(torture.Way(t.offload), p.Way)
	if t.durability != "" {
		p.Durability, _ = server.ParseDurability(t.durability) // it was checked
	}
	p.Commit = cmp.Or(t.commit, p.Commit)
	p.Network = cmp.Or(t.network, p.Network)
	for _, k := range t.kinds {
		p.Only = append(p.Only, torture.Kind(k))
	}
	switch { // some faults need journals
	case slices.Contains(p.Only, torture.PowerCut):
		p.Durability = server.Sync
	case slices.Contains(p.Only, torture.KillAll) && p.Durability == server.Memory:
		p.Durability = server.Sync
	}
	return p
}

func (t *tortureFlags) tell(out io.Writer, r *torture.Report) error {
	if t.output == "json" {
		return json.NewEncoder(out).Encode(r)
	}
	fmt.Fprintln(out, r)
	return nil
}

// tortureClientsCommand is a process among the clients.
func tortureClientsCommand() *cobra.Command {
	return &cobra.Command{
		Use:    torture.ClientsCommand,
		Hidden: true,
		Args:   cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return torture.ServeClients(cmd.Context(), cmd.InOrStdin(), cmd.OutOrStdout())
		},
	}
}
