package main

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"os"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/anodekv/anode/cmd/anode/internal/config"
	"github.com/anodekv/anode/cmd/anode/internal/demo"
	"github.com/anodekv/anode/internal/parse"
	"github.com/anodekv/anode/internal/printable"
	"github.com/anodekv/anode/shard/admin"
	"github.com/anodekv/anode/shard/local"
	"github.com/anodekv/anode/shard/offload"
)

const (
	minDemoTime   = 3 * time.Second
	maxDemoTime   = time.Hour
	maxDemoNodes  = 9
	maxDemoShards = 64
	// installedDemoAdmin replaces the default admin address on a host that is set up as a node.
	// Commands for that node must not reach a demo while the node is down.
	installedDemoAdmin = "127.0.0.1:7170"
)

func demoCommand() *cobra.Command {
	var cfg demo.Config
	var l demo.Listener
	var mode string
	cmd := &cobra.Command{
		Use:   "demo",
		Short: "Run a cluster in one process, to test it or to try it",
		Long: `Run a cluster in this process, on loopback. It needs no root.

Without --listen, the cluster is tested: clients move money between accounts
and read and write single keys. Meanwhile one node is killed and restarted, a
node and a shard are added, and all nodes at once are killed and restarted. At
the end the command checks that the new shard has its slots, that no
acknowledged write and no money is missing, and that the history is linearizable
and strictly serializable. The nodes keep their data in a temporary directory,
and all traffic is encrypted.

With --listen, the cluster serves other programs until SIGINT or SIGTERM. When
it is ready, its addresses are printed on one line, in the form that --servers
and ANODE_SERVERS take. It also serves the Redis protocol, at 127.0.0.1:6379 if
that port is free. Without --key-file it listens on loopback only, and programs
need no key, so nothing is encrypted. With --key-file it requires encryption,
Redis clients must log in, and 'anode user' works. It creates a key file that
does not exist.

On a host with /etc/anode/anode.yaml, commands reach the demo only with
--servers or ANODE_SERVERS, and its admin address is ` + installedDemoAdmin + `.

Exit codes:
  0  all checks passed, or the cluster of --listen was stopped
  1  failure, or a check failed`,
		Example: `  anode demo
  anode demo --for 20s --nodes 5 --shards 6 -o json
  anode demo --listen 127.0.0.1:7000
  anode demo --listen 127.0.0.1:7000 --key-file demo.keys`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if err := checkDemo(cmd, &cfg); err != nil {
				return err
			}
			offloads, err := offload.ParseMode(mode)
			if err != nil {
				return err
			}
			ctx, stop := untilSignal(cmd)
			defer stop()
			// The command reports by itself what nodes log as warnings: that there are no keys or
			// offloads.
			log := slog.New(slog.NewTextHandler(os.Stderr, &slog.HandlerOptions{Level: slog.LevelError}))
			if l.Listen != "" {
				if l.KeyFile, err = parse.Path(l.KeyFile); err != nil {
					return fmt.Errorf("--key-file: %w", err)
				}
				if isInstalled() && !cmd.Flags().Changed("admin") {
					l.Admin = installedDemoAdmin
				}
				l.Nodes, l.Shards, l.Offload, l.Log, l.Events = cfg.Nodes, cfg.Shards, offloads, log, os.Stderr
				return explainStart(l.Run(ctx, func(at demo.Endpoints, c *local.Cluster) error {
					return serveDemo(ctx, cmd, &l, at, c)
				}))
			}
			cfg.Offload, cfg.Log, cfg.Events, cfg.Progress = offloads, log, os.Stderr, progressWriter()
			report, err := demo.Run(ctx, cfg)
			if err != nil {
				return err
			}
			return printDemo(report, outputOf(cmd))
		},
	}
	f := cmd.Flags()
	f.IntVar(&cfg.Nodes, "nodes", 3, "number of nodes; each shard has replicas on three of them")
	f.IntVar(&cfg.Shards, "shards", 4, "number of shards")
	f.DurationVar(&cfg.For, "for", 10*time.Second, "duration of the test")
	f.Uint64Var(&cfg.Seed, "seed", 1, "random seed of the test")
	f.StringVar(&l.Listen, "listen", "", "serve at this `address` and the ports above it, instead of a test")
	f.StringVar(&l.Admin, "admin", admin.DefaultAddr, "with --listen: admin `address` of the first node, or off; the others use the ports above it")
	f.StringVar(&l.KeyFile, "key-file", "", "with --listen: `file` with the cluster's keys")
	f.String("redis", config.DefaultRedis, "with --listen: `address` for Redis clients, or off")
	complete(cmd, "key-file", cobra.ShellCompDirectiveDefault)
	cmd.MarkFlagsMutuallyExclusive("listen", "for")
	cmd.MarkFlagsMutuallyExclusive("listen", "seed")
	offloadFlag(cmd, &mode, offload.Auto.String(), "")
	return cmd
}

func checkDemo(cmd *cobra.Command, cfg *demo.Config) error {
	f := cmd.Flags()
	switch {
	case !f.Changed("listen") && (f.Changed("admin") || f.Changed("key-file")):
		return errors.New("--admin and --key-file need --listen")
	case !f.Changed("listen") && f.Changed("redis"):
		return errors.New("--redis needs --listen")
	case cfg.For < minDemoTime || cfg.For > maxDemoTime:
		return fmt.Errorf("--for is %v: must be between %v and %v", cfg.For, minDemoTime, maxDemoTime)
	case cfg.Nodes != 1 && cfg.Nodes < 3 || cfg.Nodes > maxDemoNodes:
		return fmt.Errorf("--nodes is %d: must be 1, or between 3 and %d", cfg.Nodes, maxDemoNodes)
	case cfg.Shards < 1 || cfg.Shards > maxDemoShards:
		return fmt.Errorf("--shards is %d: must be between 1 and %d", cfg.Shards, maxDemoShards)
	}
	return nil
}

// serveDemo prints the addresses of a cluster that is ready, and serves the Redis protocol for it.
func serveDemo(ctx context.Context, cmd *cobra.Command, l *demo.Listener, at demo.Endpoints, cluster *local.Cluster) (err error) {
	c := config.Client{Servers: at.Servers, Timeout: config.DefaultTimeout}
	if l.KeyFile != "" {
		if err := c.ReadKeys(l.KeyFile); err != nil {
			return err
		}
	}
	var redis net.Listener
	var r config.Redis
	if flag := cmd.Flag("redis"); !parse.Off(flag.Value.String()) {
		switch redis, r, err = openRedis(ctx, "--redis", flag.Value.String(), c); {
		case err == nil:
			defer redis.Close()
			at.Redis = redis.Addr().String()
		case flag.Changed:
			return err
		default:
			fmt.Fprintf(progressWriter(), "The Redis protocol is off: %v\n", err)
		}
	}
	if err := printEndpoints(cmd, l, at, &r); err != nil {
		return err
	}
	fmt.Fprintf(progressWriter(), "offloads: %s\n", cluster.Offload(ctx))
	if redis == nil {
		return nil
	}
	return serveRedis(ctx, redis, &r, l.Log)
}

// printEndpoints prints where the cluster serves and, on a terminal, how to use it.
func printEndpoints(cmd *cobra.Command, l *demo.Listener, at demo.Endpoints, redis *config.Redis) error {
	servers := strings.Join(at.Servers, ",")
	if isInstalled() {
		fmt.Fprintf(os.Stderr, "This host has %s, which commands use. To reach the demo they need --servers %s, or ANODE_SERVERS.\n",
			installedFile, printable.Shell(servers))
	}
	if err := printResult(cmd, at, "%s\n", servers); err != nil {
		return err
	}
	lines := []string{"export ANODE_SERVERS=" + printable.Shell(servers)}
	if len(at.Admin) > 0 && (isInstalled() || at.Admin[0] != admin.DefaultAddr) {
		lines = append(lines, "export ANODE_ADMIN="+printable.Shell(at.Admin[0]))
	}
	if l.KeyFile != "" {
		lines = append(lines, "export ANODE_KEY_FILE="+printable.Shell(l.KeyFile))
	}
	lines = append(lines, "anode put greeting hello", "anode get greeting")
	if at.Redis != "" && redis.Password != "" {
		line := "client"
		if redis.RedisPassword != "" {
			line = "redis-password"
		}
		lines = append(lines, `export REDISCLI_AUTH="$(sed -n 's/^`+line+`: *//p' "$ANODE_KEY_FILE")"`)
	}
	if at.Redis != "" {
		lines = append(lines, printable.Shell("redis-cli", "-u", "redis://"+at.Redis, "get", "greeting"))
	}
	fmt.Fprintf(progressWriter(), "%d nodes with %d shards are ready. Press Ctrl-C to stop them. In another terminal:\n  %s\n",
		l.Nodes, l.Shards, strings.Join(lines, "\n  "))
	return nil
}

func printDemo(r *demo.Report, output string) error {
	if output == "json" {
		if err := printJSON(r); err != nil {
			return err
		}
	} else {
		fmt.Printf("committed %d, aborted %d, unknown %d, leader changes %d, %d operations checked\n",
			r.Committed, r.Aborted, r.Unknown, r.LeaderChanges, r.OperationsChecked)
		fmt.Printf("money ok: %v\nlinearizable: %v\nstrictly serializable: %v\n", r.MoneyOK, r.Linearizable, r.StrictSerializable)
		fmt.Printf("grown by a node and a shard: %v\n", r.Grown)
		if r.OK() {
			fmt.Printf("no acknowledged write was lost when all nodes were killed at once; the cluster served again after %d ms\n", r.RestartMS)
		}
	}
	if !r.OK() {
		return errors.New("a check failed, see above")
	}
	return nil
}
