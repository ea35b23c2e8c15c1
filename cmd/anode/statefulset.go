package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"time"

	"github.com/spf13/cobra"

	"github.com/anodekv/anode/cmd/anode/internal/config"
	"github.com/anodekv/anode/cmd/anode/internal/membership"
	"github.com/anodekv/anode/cmd/anode/internal/overview"
	"github.com/anodekv/anode/cmd/anode/internal/statefulset"
	"github.com/anodekv/anode/internal/auth/keyfile"
	"github.com/anodekv/anode/internal/printable"
	"github.com/anodekv/anode/internal/wait"
	"github.com/anodekv/anode/internal/wire"
)

const (
	// hookPatience is for how long a job of the chart retries a step that fails. Pods may be
	// restarting meanwhile.
	hookPatience = 30 * time.Second

	hookExitCodes = `

Exit codes:
  0  success
  1  failure, refusal or interruption`
)

// statefulSetCommand returns the commands that the Helm chart runs. The image has no shell.
func statefulSetCommand() *cobra.Command {
	cmd := &cobra.Command{Use: "statefulset", Short: "Commands of the Helm chart", Hidden: true}
	cmd.AddCommand(podServeCommand(), podAwaitCommand(), podTakeCommand(), podBackupCommand(), podReplaceCommand(),
		hookCommand("drain", "Drain the nodes of the pods that a StatefulSet is about to lose", hook.drain),
		hookCommand("settle", "Wait for the pods, remove the nodes of former ones, and rebalance", hook.settle))
	return cmd
}

func podServeCommand() *cobra.Command {
	cmd := serveCommand()
	cmd.Long = `Run a node as 'anode serve' does. If it has joined the cluster and has retired,
move its files into a subdirectory first, so that it joins again.` + hookExitCodes
	cmd.Use, cmd.Example = "serve", "  anode statefulset serve --config /etc/anode/anode.yaml"
	cmd.PreRunE = func(cmd *cobra.Command, _ []string) error {
		s, err := config.LoadServe(cmd.Flag("config").Value.String(), changed(cmd, "node", "data-dir", "key-file", "join", "address"))
		if err != nil || len(s.Server.Topology.Groups) > 0 { // bootstrap nodes could found another cluster
			return err
		}
		aside, err := statefulset.Reuse(s.Server.DataDir)
		if err != nil {
			return fmt.Errorf("empty the data directory of a removed node: %w", err)
		}
		if aside != "" {
			printWarnings([]string{"the node had retired, and joins again; its old files in " + aside + " are no longer needed"})
		}
		return nil
	}
	return cmd
}

func podAwaitCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:     "await",
		Short:   "Wait until all shards serve",
		Long:    "Wait until all shards serve." + hookExitCodes,
		Example: "  anode statefulset await",
		Args:    cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			ctx, stop := untilSignal(cmd)
			defer stop()
			_, err := hook{cmd: cmd}.await(ctx, allShardsServe)
			return err
		},
	}
	searchFlags(cmd)
	return cmd
}

func podTakeCommand() *cobra.Command {
	return &cobra.Command{
		Use:     "take FILE",
		Short:   "Print the file of a credential, and delete it",
		Long:    "Print the file of a credential, and delete it. kubectl cp would need tar." + hookExitCodes,
		Example: "  kubectl exec anode-0 -- /anode statefulset take /dev/shm/shop.key > shop.key",
		Args:    cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			keys, err := keyfile.ReadKeys(args[0])
			if err != nil {
				return err
			}
			if keys.Replica != [wire.KeySize]byte{} {
				return fmt.Errorf("%s has the keys of nodes, and is no credential", args[0])
			}
			if err := makePrivate(os.Stdout); err != nil {
				return fmt.Errorf("other users could read the credential: %w", err)
			}
			secret := fmt.Sprintf("%x", keys.Client)
			if err := printResult(cmd, map[string]string{"client": secret}, "client: %s\n", secret); err != nil {
				return err
			}
			return os.Remove(args[0])
		},
	}
}

func allShardsServe(c *overview.Cluster) error {
	for i := range c.Shards {
		if !c.Shards[i].Serves() {
			return fmt.Errorf("shard %d does not serve", c.Shards[i].Shard)
		}
	}
	return nil
}

// hook is one run of a job of the chart.
type hook struct {
	cmd *cobra.Command
	set statefulset.Set
}

func hookCommand(name, short string, run func(hook, context.Context) error) *cobra.Command {
	var pods int
	cmd := &cobra.Command{
		Use:     name + " NAME --pods N",
		Short:   short,
		Long:    short + "." + hookExitCodes,
		Example: "  anode statefulset " + name + " db --pods 3 --yes",
		Args:    cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			if pods < 1 {
				return fmt.Errorf("--pods is %d: must be at least 1", pods)
			}
			ctx, stop := untilSignal(cmd)
			defer stop()
			return run(hook{cmd, statefulset.Set{Name: args[0], Pods: pods}}, ctx)
		},
	}
	cmd.Flags().IntVar(&pods, "pods", 0, "`number` of pods that the StatefulSet is to have")
	changeFlags(cmd)
	replicasFlag(cmd)
	return cmd
}

// drain empties the surplus nodes. Tools that only render templates run it before every change,
// also before the installation and before the repair of a cluster that is down.
func (h hook) drain(ctx context.Context) error {
	// Those tools cannot look up the bootstrap nodes. New pods that took themselves for bootstrap
	// nodes would never join.
	if present, next := os.Getenv("PRESENT_FOUNDERS"), os.Getenv("NEXT_FOUNDERS"); present != "" && present != next {
		return fmt.Errorf("the number of founders would change from %s to %s\nHint: set founders to %[1]s in the values of the chart", present, next)
	}
	path, err := configPath(h.cmd)
	if err != nil {
		return err
	}
	flags := changed(h.cmd, "servers")
	flags["key-file"] = "" // before the installation there is none
	c, err := config.LoadClient(path, flags)
	if err != nil {
		return err
	}
	// A cluster that answers also knows the surplus nodes whose pods wait for a host.
	answers := func(*overview.Cluster) error { return nil }
	if !h.set.SurplusMayRun(ctx, c.Servers, net.DefaultResolver.LookupHost) && inspectCluster(ctx, h.cmd, answers) != nil {
		printWarnings([]string{"no node answers, and no running pod is to go, so nothing is drained"})
		return ctx.Err()
	}
	if _, err := loadClient(h.cmd); err != nil {
		return err
	}
	return h.change(ctx, membership.Drain, h.set.Surplus)
}

func (h hook) settle(ctx context.Context) error {
	if _, err := h.await(ctx, allShardsServe); err != nil {
		return err
	}
	// This comes before the long wait, so that it cannot undo the drain of a later upgrade.
	if err := h.change(ctx, membership.Undrain, h.set.Drained); err != nil {
		return err
	}
	if _, err := h.await(ctx, h.set.Pending); err != nil {
		return err
	}
	if err := h.change(ctx, membership.Remove, h.set.Surplus); err != nil {
		return err
	}
	// A plan gives nothing to a node that restarts or is slow just then. So go on until all pods
	// were ready after two plans. The second one is usually empty.
	for calm := 0; calm < 2; {
		if err := h.change(ctx, membership.Rebalance, nil); err != nil {
			return err
		}
		waited, err := h.await(ctx, h.set.Pending)
		if err != nil {
			return err
		}
		if !waited {
			calm++
		}
	}
	return nil
}

// change applies an action to the nodes that pick returns, if there are any. pick is nil for an
// action without nodes.
func (h hook) change(ctx context.Context, action membership.Action, pick func(*overview.Cluster) []string) error {
	var limit time.Time
	for {
		err := inspectCluster(ctx, h.cmd, func(c *overview.Cluster) error {
			q := membership.Request{Action: action}
			if pick != nil {
				if q.Nodes = pick(c); len(q.Nodes) == 0 {
					return nil
				}
			}
			return changeMembers(h.cmd, q)
		})
		limit = cmp.Or(limit, time.Now().Add(hookPatience))
		if err == nil || errors.Is(err, errReplaced) || errors.As(err, new(errNo)) || time.Now().After(limit) || !wait.Sleep(ctx, time.Second) {
			return err
		}
	}
}

// await waits until pending returns nil, and prints what it waits for.
func (h hook) await(ctx context.Context, pending func(*overview.Cluster) error) (waited bool, err error) {
	if _, err := loadClient(h.cmd); err != nil {
		return false, err
	}
	for said := ""; ; waited = true {
		if err = inspectCluster(ctx, h.cmd, pending); err == nil || !wait.Sleep(ctx, 2*lookEvery) {
			return waited, err
		}
		if err.Error() != said {
			said = err.Error()
			fmt.Fprintln(os.Stderr, "waiting:", printable.Line(said))
		}
	}
}
