package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"os/signal"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"github.com/anodekv/anode/bench/electrode"
	"github.com/anodekv/anode/bench/launch"
	"github.com/anodekv/anode/bench/netns"
	"github.com/anodekv/anode/bench/torture"
	"github.com/anodekv/anode/shard/offload"
	"github.com/anodekv/anode/shard/server"
)

// labCommands returns the commands that need Linux, most of them for network namespaces.
func labCommands() []*cobra.Command {
	return []*cobra.Command{upCommand(), downCommand(), runCommand(), delayCommand(), offloadCommand(),
		clientsCommand(offloadClients, measureOffloads), tortureCommand(), tortureClientsCommand(),
		figuresCommand(), paperCommand(), clientsCommand(paperClients, electrode.Measure), scaleCommand(), encryptionCommand(),
		sizingCommand()}
}

func nameFlag(cmd *cobra.Command, name *string) {
	cmd.Flags().StringVar(name, "name", "lab", "name of the cluster")
}

// networkHelp describes the values of --network.
const networkHelp = `The networks of --network:

  plain            one switch, IPv4, an MTU of 1,500; NICs that do GSO, verify checksums and have GRO
  routed           a router between all hosts
  address-on-lo    routed, and each node has its address on lo
  small-mtu        the switch drops packets above 1,280 bytes, without ICMP
  no-fragments     the switch drops IP fragments
  mixed-mtu        the first node has an MTU of 9,000
  small-switch     all hosts have an MTU of 9,000, and the switch has 1,500
  jumbo            an MTU of 9,000 everywhere
  reordering       datagrams overtake each other
  other-tc         another tc program on each node's device ends the chain
  ipv6             IPv6 only
  interrupt-delay  NICs wait 50 µs for more packets
  no-tx-checksum   NICs have no checksum offload
  ipv6-cloud       the last three together
  veth             no NICs, as between containers on one host`

func upCommand() *cobra.Command {
	var cfg netns.Config
	var mode, durability string
	var delay time.Duration
	cmd := &cobra.Command{
		Use:   "up",
		Short: "Start a cluster of network namespaces",
		Long: `Start a cluster on this machine. Each node and the clients have a network namespace, and a bridge
connects them. The machine's own network does not change. The cluster runs until "anode-lab down".
The command needs root and the program ip, and for some networks tc and nft.

With --delay, each packet between two namespaces takes that much longer, as if the hosts were far
from each other. So does each packet on the loopback of the clients' namespace, where "run" can
measure other systems.

` + networkHelp,
		Example: "  anode-lab up --replicas 5 --shards 4\n  anode-lab up --delay 250us\n" +
			"  anode-lab run -- anode bench --workload put\n  anode-lab down",
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) (err error) {
			if cfg.Offload, err = offload.ParseMode(mode); err != nil {
				return err
			}
			if cfg.Durability, err = server.ParseDurability(durability); err != nil {
				return err
			}
			return withProgram(cmd.Context(), &cfg.Program, func(ctx context.Context) error { return up(ctx, cfg, delay, cmd.OutOrStdout()) })
		},
	}
	nameFlag(cmd, &cfg.Name)
	f := cmd.Flags()
	f.IntVar(&cfg.Replicas, "replicas", 3, "number of nodes, and of replicas per shard: 3, 5 or 7")
	f.IntVar(&cfg.Shards, "shards", 1, "number of shards")
	f.StringVar(&mode, "offload", "auto", "offloads: auto, on or off")
	f.StringVar(&durability, "durability", "memory", "what acknowledged writes survive: memory, async or sync")
	f.IntVar(&cfg.BatchCommands, "batch-commands", 0, "maximum number of commands per log entry; 0 is no limit")
	f.Var(&cfg.Network, "network", "network between the hosts")
	f.DurationVar(&delay, "delay", 0, "time that is added to each packet, in each direction; for example 250us")
	f.StringVar(&cfg.Program, "program", "", "path of the anode binary; the default is to build it from this tree")
	return cmd
}

// withProgram builds the anode binary, if no path is given, and calls f with a context that signals
// end. The binary can be removed while processes use it.
func withProgram(ctx context.Context, program *string, f func(context.Context) error, tags ...string) error {
	return withBuild(ctx, "cmd/anode", program, f, tags...)
}

// withBuild is [withProgram] for any program of this tree. It builds in a temporary directory.
func withBuild(ctx context.Context, source string, program *string, f func(context.Context) error, tags ...string) error {
	ctx, stop := signal.NotifyContext(ctx, os.Interrupt, syscall.SIGTERM)
	defer stop()
	if *program != "" {
		return f(ctx)
	}
	dir, err := os.MkdirTemp("", "anode-lab-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir) //nolint:errcheck // a temporary directory
	if *program, err = launch.Build(ctx, source, dir, tags...); err != nil {
		return err
	}
	return f(ctx)
}

func up(ctx context.Context, cfg netns.Config, delay time.Duration, out io.Writer) error {
	l, err := netns.Up(ctx, cfg)
	if err != nil {
		return err
	}
	if delay != 0 {
		if err := startDelay(ctx, l, cfg.Name, delay); err != nil {
			return errors.Join(err, netns.Down(context.WithoutCancel(ctx), cfg.Name))
		}
	}
	for i, n := range l.Nodes() {
		s, err := l.Status(ctx, i)
		if err != nil {
			return err
		}
		way := cmp.Or(s.Offload.AttachMode, "no offloads: "+s.Offload.Why)
		fmt.Fprintf(out, "%s at %s: %s\n", n.Name, l.Servers()[i], way)
	}
	fmt.Fprintf(out, "files are in %s\n", l.Dir())
	return nil
}

func downCommand() *cobra.Command {
	var name string
	cmd := &cobra.Command{
		Use:   "down",
		Short: "Stop a cluster of network namespaces",
		Long: `Stop a cluster that "up" has started, and remove its namespaces and files. It also removes what an
interrupted "up" or "torture" has left.`,
		Example: "  anode-lab down",
		Args:    cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			err := netns.Down(cmd.Context(), name)
			if err == nil || errors.Is(err, netns.ErrNone) { // disks may be left without a lab
				err = errors.Join(err, torture.DropDisks(name))
			}
			return err
		},
	}
	nameFlag(cmd, &name)
	return cmd
}

func runCommand() *cobra.Command {
	var name string
	cmd := &cobra.Command{
		Use:   "run -- COMMAND",
		Short: "Run a command in the clients' namespace",
		Long: `Run a command in the clients' namespace of a cluster that "up" has started. ANODE_SERVERS and
ANODE_KEY_FILE are set. If anode is not installed, it is the binary of the nodes. The exit code is
that of the command.`,
		Example: "  anode-lab run -- anode bench --workload put --clients 32\n  anode-lab run -- curl -s 10.77.0.10:7070/status",
		Args:    cobra.MinimumNArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			l, err := netns.Open(name)
			if err != nil {
				return err
			}
			c := l.Command(cmd.Context(), args[0], args[1:]...)
			c.Stdin, c.Stdout, c.Stderr = os.Stdin, os.Stdout, os.Stderr
			err = c.Run()
			if exit := new(exec.ExitError); errors.As(err, &exit) {
				os.Exit(max(1, exit.ExitCode()))
			}
			return err
		},
	}
	nameFlag(cmd, &name)
	return cmd
}
