package scale

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"github.com/anodekv/anode/bench/netns"
	"github.com/anodekv/anode/bench/runner/rounds"
	"github.com/anodekv/anode/internal/wait"
	"github.com/anodekv/anode/shard/offload"
	"github.com/anodekv/anode/shard/server"
)

const (
	replicas = 3
	// restTime lets followers get the last entries.
	restTime = 250 * time.Millisecond
	idleTime = time.Second
	// settleTime is for how long the leaders must stay under load. A node with a quota takes up to
	// three seconds to give away its next shard.
	settleTime = 4 * time.Second
	// maxWarmUps bounds the wait for leaders that never stay, in multiples of the calm runs. The
	// row then has a warning.
	maxWarmUps = 10
)

// slowTimers are the settings of nodes with a quota. Such a node stands for a machine that is ten
// to twenty times slower. With the default timers it would spend half of its share on heartbeats,
// and others would take its pauses for a crash.
var slowTimers = map[string]string{"heartbeat": "150ms", "election-timeout": "3s", "transaction-timeout": "5s"}

// Plan says what to measure.
type Plan struct {
	// Lab is the name of the clusters. Program is the anode binary of both nodes and clients.
	Lab, Program string
	// Nodes has the size of each cluster. Shards is the same for all; 0 is one for each node.
	Nodes  []int
	Shards int
	// Share is the quota of each node in cores; 0 is none.
	Share     float64
	Workloads []string
	// Callers and Keys count for every three nodes. The callers are divided among Processes.
	Callers, Keys, Processes int
	Rounds                   int
	For                      time.Duration
}

// Measure measures a fresh cluster of each size in each round, and logs each run. After an error it
// returns the rows of the complete rounds.
func Measure(ctx context.Context, p Plan, log io.Writer) (rows []Row, err error) {
	runs, err := rounds.Run(rounds.Plan{Rounds: p.Rounds, Progress: log}, func(nodes int) ([]Row, error) {
		rows, err := p.cluster(ctx, nodes, log)
		if err != nil {
			return nil, fmt.Errorf("%d nodes: %w", nodes, err)
		}
		return rows, nil
	}, p.Nodes)
	if len(runs) == 0 {
		return nil, err
	}
	for w := range p.Workloads {
		of := func(nodes int) (all []Row) {
			for _, round := range runs[nodes] {
				all = append(all, round[w])
			}
			return all
		}
		for _, nodes := range p.Nodes {
			rows = append(rows, summarize(of(nodes), of(p.Nodes[0])))
		}
	}
	return rows, err
}

// cluster makes a cluster, measures each workload once, and removes the cluster.
func (p *Plan) cluster(ctx context.Context, nodes int, log io.Writer) (rows []Row, err error) {
	// The journals are in memory, because one disk for all nodes would be the limit.
	dir, err := os.MkdirTemp(server.RingDir, "anode-lab-"+filepath.Base(p.Lab)+"-")
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()
	cfg := netns.Config{Name: p.Lab, Program: p.Program, Owned: true, Nodes: nodes, Replicas: replicas,
		Shards: cmp.Or(p.Shards, nodes), Offload: offload.On, Durability: server.Sync, DataDir: dir}
	if p.Share > 0 {
		cfg.Settings, cfg.Env = slowTimers, []string{"GOMAXPROCS=1"}
	}
	l, err := netns.Up(ctx, cfg)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, p.remove(context.WithoutCancel(ctx), l)) }()
	first, err := p.prepare(ctx, l)
	if err != nil {
		return nil, err
	}
	for _, name := range p.Workloads {
		first.Workload = name
		row, err := afterWarmUp(p.calmRuns(), func() (Row, error) {
			row := first
			err := p.run(ctx, l, &row)
			return row, err
		})
		if err != nil {
			return nil, fmt.Errorf("%s: %w", name, err)
		}
		fmt.Fprintf(log, "%d nodes, %s: %.0f op/s, busiest node %.1f us/op and %.1f %% of a core, machine %.0f %% busy\n",
			nodes, name, row.Ops, row.BusiestCPU, row.BusiestPercent, row.MachinePercent)
		rows = append(rows, row)
	}
	return rows, nil
}

// calmRuns returns how many runs in a row must have no leader change before one is measured.
func (p *Plan) calmRuns() int {
	if p.Share == 0 {
		return 1
	}
	return int((settleTime + p.For - 1) / p.For)
}

// afterWarmUp returns the run that follows so many without a leader change. A load may move
// leadership, and the figures are those of the leaders that stay.
func afterWarmUp(calmRuns int, run func() (Row, error)) (Row, error) {
	for runs, calm := 0, 0; calm < calmRuns && runs < maxWarmUps*calmRuns; runs++ {
		row, err := run()
		if err != nil {
			return row, err
		}
		calm++
		if row.Elections > 0 {
			calm = 0
		}
	}
	return run()
}

// prepare inserts the keys at full speed, and then sets the quotas. It returns what all rows of the
// cluster have in common.
func (p *Plan) prepare(ctx context.Context, l *netns.Lab) (Row, error) {
	nodes := len(l.Nodes())
	row := Row{Nodes: nodes, Shards: l.Shards(), Share: p.Share, Processes: p.Processes, Callers: p.Callers * nodes / replicas}
	if p.Share > 0 {
		if _, err := l.Limits(); err != nil {
			return row, fmt.Errorf("%w; --share 0 measures without quotas", err)
		}
	}
	if _, err := p.bench(ctx, l, "--workload=put --clients=1 --for=100ms"); err != nil {
		return row, fmt.Errorf("insert the keys: %w", err)
	}
	wait.Sleep(ctx, idleTime)
	for i := 0; i < nodes && p.Share > 0; i++ {
		if err := l.Throttle(i, p.Share); err != nil {
			return row, err
		}
	}
	var err error
	row.IdlePercent, _, err = watch(ctx, l, idleTime)
	return row, err
}

// run runs the row's workload in all client processes at once. They have no warm-up of their own,
// so that they count every operation that the nodes count.
func (p *Plan) run(ctx context.Context, l *netns.Lab, row *Row) error {
	before, err := takeSample(ctx, l)
	if err != nil {
		return err
	}
	clients, failed := make([]client, p.Processes), make([]error, p.Processes)
	var all sync.WaitGroup
	for i := range clients {
		all.Go(func() {
			clients[i], failed[i] = p.bench(ctx, l, fmt.Sprintf("--no-load --workload=%s --clients=%d --seed=%d --for=%v",
				row.Workload, (row.Callers+i)/p.Processes, 1+i, p.For))
		})
	}
	wait.Sleep(ctx, p.For/4) // the clients start
	row.BusiestPercent, row.ThrottledPercent, err = watch(ctx, l, p.For*3/4)
	all.Wait()
	if err := cmp.Or(err, cmp.Or(failed...)); err != nil {
		return err
	}
	wait.Sleep(ctx, restTime)
	after, err := takeSample(ctx, l)
	if err != nil {
		return err
	}
	if row.compute(&before, &after, clients); row.Ops <= 0 {
		return fmt.Errorf("hardly an operation ended within %v: raise --for, or lower --callers", p.For)
	}
	return nil
}

// bench runs "anode bench" in the clients' namespace.
func (p *Plan) bench(ctx context.Context, l *netns.Lab, flags string) (c client, err error) {
	args := fmt.Sprintf("bench -o json --warmup=0s --timeout=30s --keys=%d %s", p.Keys*len(l.Nodes())/replicas, flags)
	cmd := l.Command(ctx, l.Program(), strings.Fields(args)...)
	if c.Report, err = rounds.Bench(cmd); err != nil {
		return c, err
	}
	c.cpu = cmd.ProcessState.UserTime() + cmd.ProcessState.SystemTime()
	return c, nil
}

// remove removes a cluster. Its nodes would take long to stop with their quotas.
func (p *Plan) remove(ctx context.Context, l *netns.Lab) (err error) {
	for i := range l.Nodes() {
		err = errors.Join(err, l.Unthrottle(i))
	}
	return errors.Join(err, netns.Down(ctx, p.Lab))
}
