package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"os/signal"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"github.com/anodekv/anode/cmd/anode/internal/child"
	"github.com/anodekv/anode/cmd/anode/internal/config"
	"github.com/anodekv/anode/cmd/anode/internal/privileges"
	"github.com/anodekv/anode/cmd/anode/internal/systemd"
	"github.com/anodekv/anode/shard/server"
)

const serveHelp = `Run a node of a cluster until SIGINT or SIGTERM.

Without a file, the node is a cluster of its own: n1 at 127.0.0.1:7000, with
its data in ./anode-data. For other machines to reach it, give it an --address
in the network, and a --key-file. Without keys it serves only on loopback,
unless encryption is set to off. With keys, a new cluster requires encryption.

With --join, a node joins a running cluster; 'anode rebalance' then gives it
replicas. Under the name of a dead node, it replaces that one. A node on a new
disk takes encryption and loss-window from the cluster, unless they are set. A
setting that is left out weakens nothing: the data directory keeps these two,
and key-file, clock-drift, tls-cert and tls-key.

By default a write is acknowledged when most replicas have it on disk. So a node
refuses a data directory in memory, such as a tmpfs, unless durability is set.

No new cluster is founded while anode.founded exists beside anode.yaml. For a
configuration in /etc/anode, the node or its service creates that file.

The nodes of a bootstrap use one configuration file, except for "node", and
for "admin" and "data-dir" if several nodes share a host. 'anode config
example' prints a file with comments on all settings. Environment variables
override the file: ANODE_DATA_DIR overrides data-dir. A minimal file:

  cluster: 1
  node: n1
  data-dir: /var/lib/anode
  key-file: /etc/anode/keys
  shards: 4
  nodes:
    - {name: n1, host: 10.0.0.1, port: 7000}
    - {name: n2, host: 10.0.0.2, port: 7000}
    - {name: n3, host: 10.0.0.3, port: 7000}

A node uses UDP and TCP, at its port and at one more port for each shard above
it. The admin endpoint answers HTTP at 127.0.0.1:7070 by default, without a
key: /livez, /readyz, /status and /metrics. It only reads, and commands go to
admin.sock in the data directory. With "redis: 127.0.0.1:6379" the node also
runs 'anode redis', as a child process.

A node that receives SIGTERM first writes everything to its disk. One that still
loads its data gives that up. A second signal ends it at once. With durability:
memory it has no copy on disk. Then it waits for up to 60 s (stop-wait) if a
shard would lose its data by the stop.
Under systemd, in a unit with Type=notify, the start of the node is complete
when the node is ready.

The log is written to standard error. SIGHUP is ignored.

Exit codes:
  0  the node was stopped by a signal, or removed from the cluster
  1  the node could not start, or failed`

func serveCommand() *cobra.Command {
	var reclaim bool
	cmd := &cobra.Command{
		Use:   "serve [--config FILE | --join HOST:PORT --node NAME]",
		Short: "Run a node",
		Long:  serveHelp,
		Example: `  anode serve --config /etc/anode/anode.yaml
  anode serve --config anode.yaml --node n2 --data-dir n2 --admin 127.0.0.1:7071
  anode serve --join 10.0.0.1:7000 --node n4 --key-file keys --data-dir n4`,
		DisableFlagsInUseLine: true,
		Args:                  cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			path := cmd.Flag("config").Value.String()
			load := config.LoadServe
			if cmd.Flags().Changed("config") { // an empty name is a mistake then
				load = config.LoadNode
			}
			settings, err := load(path, changed(cmd, "node", "data-dir", "key-file", "admin", "offload", "native-xdp", "join", "address", "zone", "encryption"))
			if err != nil {
				return err
			}
			ofDisk, err := settings.CheckFileSystem()
			if err != nil {
				return err
			}
			c, redis := &settings.Server, settings.Redis
			signaled, release, log := asDaemon(cmd)
			defer release()
			c.Log, c.Reclaim = log.With("node", c.Name), reclaim
			for _, warning := range slices.Concat(settings.Warnings, ofDisk) {
				c.Log.Warn("configuration: "+warning, "file", path)
			}
			var process *child.Process
			if redis.Listen != "" {
				if process, err = redisChild(&redis, c.Name, outputOf(cmd), c.Log); err != nil {
					return err
				}
			}
			return runNode(signaled, cmd, &settings, process)
		},
	}
	serveFlags(cmd)
	cmd.Flags().String("join", "", "`addresses` of running nodes, as host:port, separated by commas [$ANODE_JOIN]")
	cmd.Flags().String("address", "", "`address` of this node, as host:port [$ANODE_ADDRESS]")
	cmd.Flags().String("zone", "", "`name` of the rack or data center of this node [$ANODE_ZONE]")
	choiceFlag(cmd, new(string), "encryption", "", "", "`mode` of encryption: off, on or required [$ANODE_ENCRYPTION]", "off", "on", "required")
	cmd.Flags().BoolVar(&reclaim, "reclaim", false, "take the name back from a replacement that has not begun to copy")
	cmd.Flags().String("admin", "", "`address` of the admin endpoint, as host:port, or off [$ANODE_ADMIN]")
	offloadFlag(cmd, new(string), "", " [$ANODE_OFFLOAD]")
	cmd.Flags().Bool("native-xdp", false, "try native XDP, even if that resets the link [$ANODE_NATIVE_XDP]")
	return cmd
}

// runNode runs a node until a signal ends the context. redis is its Redis server, or nil.
func runNode(signaled context.Context, cmd *cobra.Command, settings *config.Settings, redis *child.Process) error {
	var err error
	c := &settings.Server
	if c.BPFDir, err = privileges.Drop(c.DataDir, c.BPFDir); err != nil {
		return err
	}
	// The first signal stops the node in good order. The second one ends the process.
	signals := make(chan os.Signal, 1)
	signal.Notify(signals, os.Interrupt, syscall.SIGTERM)
	defer func() {
		signal.Stop(signals)
		close(signals)
	}()
	context.AfterFunc(signaled, func() { endAtNextSignal(cmd, signals, c.Log) })
	c.OwnProcess = true
	if settings.Recalled != nil {
		c.Log.Info("settings that are left out keep their values from the data directory", "settings", strings.Join(settings.Recalled, ", "))
	}
	if redis != nil {
		redis.Refuse()
	}
	kept := &keptSettings{settings: settings, log: c.Log}
	var stopRedis func()
	for {
		node, err := startNode(signaled, kept)
		switch {
		case err != nil && signaled.Err() != nil && errors.Is(err, context.Canceled):
			kept.log.Info("the node was stopped before it had started")
			return nil
		case err != nil:
			return explainStart(err)
		}
		if stopRedis == nil {
			if stopRedis, err = startRedis(signaled, redis); err != nil {
				node.Stop()
				return err
			}
			defer stopRedis()
		}
		if err := awaitNode(signaled, node, kept, stopRedis); !errors.Is(err, server.ErrStartAgain) {
			return explainStart(err)
		}
	}
}

// startRedis runs the Redis server of a node, if there is one, until stop is called.
func startRedis(signaled context.Context, redis *child.Process) (stop func(), err error) {
	if redis == nil {
		return func() {}, nil
	}
	if err := redis.Listen(); err != nil {
		return nil, err
	}
	return background(signaled, redis.Supervise), nil
}

// awaitNode looks after a node that has started, until it ends. A signal stops it in good order.
func awaitNode(signaled context.Context, node *server.Node, kept *keptSettings, stopRedis func()) error {
	signaled, release := context.WithCancel(signaled)
	defer release()
	if err := kept.write((*config.Settings).Keep); err != nil {
		kept.log.Warn("the data directory cannot keep the settings: give all of them at the next start", "error", err)
	}
	stopWait := kept.server().StopWait
	running, end := context.WithCancel(context.WithoutCancel(signaled))
	defer end()
	defer context.AfterFunc(signaled, func() {
		systemd.NotifyStopping(node.StopWait())
		stopRedis() // its last commands may need this node
		node.AwaitStop(running, func(status string) {
			if node.StopWait() == 0 { // it waits for its disk
				systemd.NotifyStopping(stopWait)
			}
			systemd.NotifyStatus(status)
		})
		finishLogs(running, node, new(kept.server()), kept.log)
		end()
		node.Stop()
	})()
	go systemd.NotifyReady(signaled, kept.log, func() string {
		return cmp.Or(unreadyLines(node.Problems(signaled))...)
	})
	go kept.restore(running)
	go markFounded(running, node, kept)
	kept.log.Info("node started; stop it with SIGINT or SIGTERM")
	return node.Wait()
}

// explainStart adds to the error of a node that cannot start what the user can do about it.
func explainStart(err error) error {
	if errors.Is(err, syscall.EADDRINUSE) {
		return fmt.Errorf("%w\nHint: a node may run there already; each node of a host needs its own --address and --admin", err)
	}
	if errors.Is(err, server.ErrNoKeys) {
		return fmt.Errorf("%w\nHint: %s", err, config.NoKeysHint)
	}
	if errors.Is(err, syscall.EROFS) && systemd.Supervises() {
		return fmt.Errorf("%w\nHint: the unit can write only to /var/lib/anode; for another data-dir, run 'systemctl edit anode', "+
			"and set ReadWritePaths= in [Service] and RequiresMountsFor= in [Unit]", err)
	}
	return err
}

// sameSignal is how long after the first signal others are taken for the same one. timeout(1) and
// some supervisors signal a process and then its process group, which would skip the orderly stop.
const sameSignal = 100 * time.Millisecond

// endAtNextSignal ends the process at the next signal, unless the channel is closed before.
func endAtNextSignal(cmd *cobra.Command, signals <-chan os.Signal, log *slog.Logger) {
	began := time.Now()
	for range signals {
		if time.Since(began) > sameSignal {
			log.Warn("the node ends at once, because it got a second signal; shards that waited for other nodes can lose their data")
			flushOutput(cmd)
			os.Exit(exitFailure)
		}
	}
}
