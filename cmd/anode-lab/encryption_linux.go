package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/anodekv/anode/bench/netns"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/shard/offload"
	"github.com/anodekv/anode/shard/server"
)

// encryptionCases are the loads of anode-lab encryption, by name.
var encryptionCases = map[string]netns.EncryptionCase{
	"put":   {Workload: "put", Clients: 64, ValueBytes: 100, Keys: 10_000},
	"get":   {Workload: "get", Clients: 64, ValueBytes: 100, Keys: 10_000},
	"rmw2":  {Workload: "rmw2", Clients: 64, ValueBytes: 100, Keys: 10_000},
	"one":   {Workload: "put", Clients: 1, ValueBytes: 100, Keys: 10_000},
	"large": {Workload: "put", Clients: 64, ValueBytes: 30_000, Keys: 1000},
}

func encryptionCommand() *cobra.Command {
	spec := netns.EncryptionSpec{Cluster: netns.Config{Replicas: 3, Owned: true, Offload: offload.On, Durability: server.Async}}
	var cases []string
	var control bool
	cmd := &cobra.Command{
		Use:   "encryption",
		Short: "Measure the cost of encryption and of permissions",
		Long: `Measure the cost of encryption and of permissions. The command starts two clusters of network
namespaces with offloads, and alternates runs between them. One has encryption: required, and its
load runs as a user with one prefix. The other has encryption: off. Ratios are required / off,
medians of the pairs. kernel_commands and kernel_proposals are the shares that the followers' kernel
programs took, in both clusters.

The cases put, get and rmw2 have 64 clients, "one" is the put of one client, and "large" puts values
of 30 kB. The output is JSON. Run it on an idle machine. It needs root.`,
		Example: "  anode-lab encryption\n  anode-lab encryption --cases rmw2 --shards 4 --pairs 9",
		Args:    cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if spec.Pairs < 1 || spec.For < 100*time.Millisecond {
				return errors.New("--pairs must be at least 1, and --for at least 100ms")
			}
			for _, name := range cases {
				c, ok := encryptionCases[name]
				if !ok {
					return fmt.Errorf("--cases: unknown case %q; must be put, get, rmw2, one or large", name)
				}
				spec.Cases = append(spec.Cases, c)
			}
			if !control {
				spec.Cluster.Encryption = wire.EncryptionRequired
			}
			return withProgram(cmd.Context(), &spec.Cluster.Program, func(ctx context.Context) error {
				rows, err := netns.MeasureEncryption(ctx, spec, cmd.ErrOrStderr())
				if err != nil {
					return err
				}
				return json.NewEncoder(cmd.OutOrStdout()).Encode(map[string]any{"rows": rows})
			})
		},
	}
	f := cmd.Flags()
	f.StringSliceVar(&cases, "cases", []string{"put", "get", "rmw2", "one", "large"}, "loads to measure")
	f.BoolVar(&control, "control", false, "use no encryption in both clusters, to see the noise")
	f.IntVar(&spec.Pairs, "pairs", 9, "number of runs in each cluster")
	f.DurationVar(&spec.For, "for", time.Second, "duration of each run")
	f.IntVar(&spec.Cluster.Shards, "shards", 1, "number of shards")
	f.StringVar(&spec.Cluster.Name, "name", "encryption", "name of the clusters")
	f.StringVar(&spec.Cluster.Program, "program", "", "path of the anode binary; the default is to build it from this tree")
	return cmd
}
