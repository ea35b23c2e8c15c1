package electrode

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"time"

	"github.com/anodekv/anode/bench/netns"
	"github.com/anodekv/anode/bench/runner"
	"github.com/anodekv/anode/bench/runner/rounds"
	"github.com/anodekv/anode/bench/workload"
)

const (
	keys = 10_000
	// fixedClients is how many operations of a fixed load can be in progress.
	fixedClients = 64
)

// Cluster says what is measured on one cluster.
type Cluster struct {
	Replicas, Shards int
	Workload         string
	// Clients has a point of the load for each number of clients.
	Clients []int
	// Alone measures each offload alone, with [AblationClients].
	Alone bool
	// FixedLoad measures at half of the maximum throughput without offloads.
	FixedLoad bool
	// Leader gives the leader a core of its own, and each client its own connection.
	Leader bool
}

// Clusters returns all that the figures need.
func Clusters() []Cluster {
	load := []int{1, 2, 4, 8, 16, 32, 64}
	return []Cluster{
		{Replicas: 3, Shards: 1, Workload: "put", Clients: load, FixedLoad: true},
		{Replicas: 5, Shards: 1, Workload: "put", Clients: load, FixedLoad: true, Alone: true},
		{Replicas: 7, Shards: 1, Workload: "put", Clients: load, FixedLoad: true},
		{Replicas: 3, Shards: 4, Workload: "retwis", Clients: []int{1, 4, 16, 64}},
		{Replicas: 3, Shards: 1, Workload: "put", Clients: []int{AblationClients}, Leader: true},
		{Replicas: 7, Shards: 1, Workload: "put", Clients: []int{AblationClients}, Leader: true},
	}
}

// DefaultCluster returns a cluster of four shards on three hosts.
func DefaultCluster() Cluster {
	return Cluster{Replicas: 3, Shards: defaultShards, Workload: "put", Clients: []int{1, 2, 4, 8, 16, 32, 64}}
}

// Plan says how to measure a cluster.
type Plan struct {
	Lab string
	Cluster
	Setting
	// Runs is the number of runs of each point, and For the duration of each.
	Runs int
	For  time.Duration
}

// Measure measures a cluster and writes a line of CSV to out after each run. Call it in the
// clients' namespace, where [netns.Lab.Command] runs its commands.
//
// Runs with offloads and without alternate, and each round measures all points once. So the range
// of a point includes changes of the machine's speed, and an interrupted measurement has all
// points.
func Measure(ctx context.Context, p Plan, out, log io.Writer) error {
	connections := 1
	if p.Leader {
		connections, p.For = AblationClients, max(p.For, time.Second) // a core's time has steps of 10 ms
	}
	meter, err := netns.NewMeter(ctx, p.Lab, workload.Config{Name: p.Workload, Keys: keys}, connections)
	if err != nil {
		return err
	}
	defer meter.Close()
	if p.Leader {
		if err := meter.IsolateLeader(ctx); err != nil {
			return err
		}
	}
	measure := func(load netns.Load) (*runner.Report, error) {
		report, err := meter.Run(ctx, load)
		if err != nil {
			return nil, fmt.Errorf("%d replicas, %d clients, offloads %s: %w", p.Replicas, load.Clients, load.Offloads, err)
		}
		fmt.Fprintf(log, "%d replicas, offloads %s: ", p.Replicas, load.Offloads)
		run := Run{Setting: p.Setting, Replicas: p.Replicas, Shards: p.Shards, Offloads: load.Offloads,
			AttachMode: meter.AttachMode(), Report: *report, LeaderMicros: meter.CoreUse(report).Micros}
		return report, errors.Join(report.Text(log), run.Write(out))
	}
	var points [][]netns.Load
	for _, clients := range p.Clients {
		points = append(points, p.loads(clients, 0))
	}
	runs, err := rounds.Run(rounds.Plan{Rounds: p.Runs}, measure, points...)
	if err != nil || !p.FixedLoad {
		return err
	}
	maximum := 0.0 // without offloads
	for _, loads := range points {
		maximum = max(maximum, rounds.Ops.Of(runs[loads[0]]).Median)
	}
	_, err = rounds.Run(rounds.Plan{Rounds: p.Runs}, measure, p.loads(fixedClients, math.Round(maximum/2)))
	return err
}

// loads returns the runs that are compared at one point. The first has no offloads.
func (p *Plan) loads(clients int, rate float64) (all []netns.Load) {
	sets := []string{netns.None, netns.All}
	if p.Alone && clients == AblationClients {
		sets = []string{netns.None, "broadcast", "ack", "quorum", netns.All}
	}
	for _, offloads := range sets {
		all = append(all, netns.Load{Clients: clients, Rate: rate, Offloads: offloads, For: p.For})
	}
	return all
}
