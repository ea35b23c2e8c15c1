package main

import (
	"errors"
	"fmt"
	"os"
	"strings"

	"github.com/spf13/cobra"

	"github.com/anodekv/anode/cmd/anode/internal/setup"
	"github.com/anodekv/anode/internal/parse"
	"github.com/anodekv/anode/internal/printable"
)

func setupCommand() *cobra.Command {
	var host setup.Host
	var noStart bool
	cmd := &cobra.Command{
		Use:   "setup (--hosts HOSTS | --join HOST:PORT --node NAME)",
		Short: "Configure this host as a node, and start its service",
		Long: `Write /etc/anode/anode.yaml, and enable and start the systemd service. It needs
root, and the user and the unit that the package has installed.

For a new cluster, run the same command on each host. The nodes are called n1,
n2, ... in the order of --hosts, and each host finds itself by its address. The
first one creates /etc/anode/keys. Copy that file to each other host before you
set it up. The cluster requires encryption, and serves when all nodes run.
If another host's node runs already, the first one needs a copy of its keys.

With --join, the host joins a running cluster, and takes its mode of encryption.
It needs the keys, too.

The command replaces no file and restarts no node, so you can run it again.

Exit codes:
  0  success; the node may still wait for other nodes
  1  failure`,
		Example: `  anode setup --hosts 10.0.0.1,10.0.0.2,10.0.0.3
  anode setup --join 10.0.0.1:7000 --node n4`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			host.Hosts = parse.List(strings.Join(host.Hosts, ","))
			if !cmd.Flags().Changed("shards") {
				host.Shards = host.DefaultShards(setup.Dir)
			}
			return setUp(cmd, &host, !noStart)
		},
	}
	f := cmd.Flags()
	f.StringSliceVar(&host.Hosts, "hosts", nil, "`host` of each node of a new cluster, separated by commas")
	f.IntVar(&host.Shards, "shards", 0, "number of shards of a new cluster; the default is one for every three hosts")
	f.StringVar(&host.Join, "join", "", "`addresses` of running nodes, as host:port, separated by commas")
	f.StringVar(&host.Node, "node", "", "`name` of this node")
	f.StringVar(&host.Zone, "zone", "", "`name` of the rack or data center of this node")
	f.BoolVar(&noStart, "no-start", false, "only write the files")
	cmd.MarkFlagsOneRequired("hosts", "join")
	cmd.MarkFlagsMutuallyExclusive("hosts", "join")
	cmd.MarkFlagsMutuallyExclusive("shards", "join")
	return cmd
}

func setUp(cmd *cobra.Command, host *setup.Host, start bool) error {
	if os.Geteuid() != 0 {
		return errors.New("only root can set up a host\nHint: use sudo")
	}
	group, err := setup.Group()
	if err != nil {
		return err
	}
	newKeys, err := host.Write(cmd.Context(), setup.Dir, group)
	if err != nil {
		return err
	}
	if len(host.Hosts) == 2 {
		printWarnings([]string{"with two hosts each shard has one replica; three hosts survive a failure"})
	}
	status := "not started; to start it, run 'systemctl enable --now --no-block anode'"
	if start {
		if status, err = setup.Start(cmd.Context()); err != nil {
			return fmt.Errorf("the files in %s are written, but %w", setup.Dir, err)
		}
	}
	next := ""
	if host.Join != "" {
		next = fmt.Sprintf("Unless it replaces a node, give it shards with:\n  anode rebalance --config %s/anode.yaml\n", setup.Dir)
	} else if newKeys && len(host.Hosts) > 1 {
		next = fmt.Sprintf("The cluster has new keys. On each other host, run:\n  %s\n  anode setup --hosts %s --shards %d\n",
			host.CopyKeys(), printable.Shell(strings.Join(host.Hosts, ",")), host.Shards)
	}
	return printResult(cmd, map[string]any{"node": host.Node, "new_keys": newKeys, "started": start, "status": status},
		"%s is set up in %s\nstatus: %s\n%s", host.Node, setup.Dir, status, next)
}
