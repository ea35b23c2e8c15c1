package demo

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/anodekv/anode/bench/history"
	"github.com/anodekv/anode/internal/wait"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/shard/local"
	"github.com/anodekv/anode/shard/offload"
	"github.com/anodekv/anode/shard/server"
)

const (
	workers = 16
	// maxHistory is about how many transactions are recorded, which limits the memory and the time
	// of the checks.
	maxHistory = 200_000
	// verifyTimeout bounds the reads at the end, and how long the cluster may take to serve again.
	verifyTimeout = 2 * time.Minute
)

// Config is what the flags of `anode demo` say.
type Config struct {
	For           time.Duration
	Nodes, Shards int
	Seed          uint64
	Offload       offload.Mode
	// Events is where the demo prints what happens, and Progress where it prints the rates of each
	// second.
	Events, Progress io.Writer
	Log              *slog.Logger
}

// Run runs the demo. It returns an error if the demo could not run to its end. The report says
// whether all checks passed.
func Run(ctx context.Context, cfg Config) (*Report, error) {
	c, err := cfg.start(ctx)
	if err != nil {
		return nil, fmt.Errorf("start the cluster: %w", err)
	}
	defer c.Stop()
	cfg.say("started %d nodes with %d shards of %d replicas; encryption is required", cfg.Nodes, cfg.Shards, c.Topology.Replicas(0))
	cfg.say("offloads: %v", c.Offload(ctx))
	var recorded bytes.Buffer
	recorder := history.NewRecorder(&recorded)
	l, err := history.NewLoad(ctx, history.LoadSpec{
		Cluster: history.Cluster{Servers: c.Servers(), Key: c.ClientKey()}, Round: 1, Seed: cfg.Seed,
		Workers: workers, Mix: []string{"registers", "bank"}, Pause: cfg.For * workers / maxHistory, SmallValues: true,
	}, recorder)
	if err != nil {
		return nil, err
	}
	defer l.Close()
	began := time.Now()
	report := new(Report)
	paused, err := cfg.play(ctx, c, l, report)
	if err != nil {
		return nil, err
	}
	verify, cancel := context.WithTimeout(ctx, verifyTimeout)
	defer cancel()
	if _, err := l.ReadLast(verify, history.LastRound{Number: 1, Lasted: time.Since(began)}); err != nil {
		return nil, fmt.Errorf("read all keys at the end: %w", err)
	}
	t := l.Tally()
	report.Committed, report.Aborted, report.Unknown, report.RestartMS = t.Committed, t.Aborted, t.Unknown, paused.Milliseconds()
	report.LeaderChanges += int64(c.Views(verify))
	if report.Grown, err = cfg.grown(verify, c); err != nil {
		return nil, err
	}
	if err := recorder.Close(); err != nil {
		return nil, err
	}
	return report, report.check(recorded.Bytes(), cfg.Events)
}

// start starts the cluster, with the default settings of nodes.
func (cfg *Config) start(ctx context.Context) (*local.Cluster, error) {
	return local.Start(ctx, local.Config{Nodes: cfg.Nodes, Shards: cfg.Shards, MaxShards: cfg.Shards + 1, Log: cfg.Log, Offload: cfg.Offload,
		Durability: server.Sync, FastCommits: true, Encryption: wire.EncryptionRequired})
}

// play runs the load, and kills nodes in the meantime. It takes longer than cfg.For if the machine
// is so slow that the nodes need more time to come back. It returns how long writes paused when all
// nodes were killed.
func (cfg *Config) play(ctx context.Context, c *local.Cluster, l *history.Load, report *Report) (paused time.Duration, err error) {
	cfg.say("%d clients move money between accounts, and read and write single keys", workers)
	running, stop := context.WithCancel(ctx)
	defer stop()
	go showRates(running, cfg.Progress, l)
	var load sync.WaitGroup
	load.Go(func() { l.Run(running) })
	over := time.After(cfg.For)
	if paused, err = cfg.disturb(ctx, c, report); err == nil {
		wait.For(ctx, over)
	}
	stop()
	load.Wait()
	return paused, err
}

// disturb kills a node, lets the cluster grow, and kills all nodes at once.
func (cfg *Config) disturb(ctx context.Context, c *local.Cluster, report *Report) (paused time.Duration, err error) {
	r := rand.New(rand.NewPCG(cfg.Seed, 0))
	wait.Sleep(ctx, cfg.For*2/10)
	if cfg.Nodes >= 3 { // otherwise there is no majority without the node
		if err := cfg.killAndRestart(ctx, c, r.IntN(cfg.Nodes)); err != nil {
			return 0, err
		}
	}
	views := int64(c.Views(ctx))
	if err := cfg.grow(ctx, c); err != nil {
		return 0, err
	}
	report.LeaderChanges = max(0, views-int64(c.Views(ctx))) // views begin again with other members
	wait.Sleep(ctx, cfg.For/10)
	return cfg.killAll(ctx, c)
}

// killAll kills all nodes at once and restarts them. It returns how long it took until all shards
// served again.
func (cfg *Config) killAll(ctx context.Context, c *local.Cluster) (time.Duration, error) {
	cfg.say("all nodes: killed at once")
	began := time.Now()
	c.KillAll()
	for i, n := range c.Topology.Nodes {
		if err := c.StartNode(ctx, i); err != nil {
			return 0, fmt.Errorf("restart %s: %w", n.Name, err)
		}
	}
	for !c.Serves(ctx) {
		if time.Since(began) > verifyTimeout || !wait.Sleep(ctx, 5*time.Millisecond) {
			return 0, errors.New("the cluster does not serve after all nodes were killed and restarted")
		}
	}
	paused := time.Since(began).Round(time.Millisecond)
	cfg.say("all nodes: restarted with their data; all shards serve again %v after the kill", paused)
	return paused, nil
}

func (cfg *Config) killAndRestart(ctx context.Context, c *local.Cluster, victim int) error {
	name := c.Topology.Nodes[victim].Name
	cfg.say("%s: killed", name)
	c.Kill(victim)
	if !wait.Sleep(ctx, min(cfg.For/10, maxOutage)) {
		return nil
	}
	if err := c.StartNode(ctx, victim); err != nil {
		if ctx.Err() != nil {
			return nil
		}
		return fmt.Errorf("restart %s: %w", name, err)
	}
	cfg.say("%s: restarted with its data; it copies what it has missed from the other nodes", name)
	began := time.Now()
	for !c.Recovered(ctx, victim) {
		if !wait.Sleep(ctx, 20*time.Millisecond) {
			return nil
		}
	}
	cfg.say("%s: recovered after %v", name, time.Since(began).Round(time.Millisecond))
	return nil
}

// maxOutage limits how long a killed node stays down.
const maxOutage = 5 * time.Second

func (cfg *Config) say(format string, args ...any) {
	fmt.Fprintf(cfg.Events, format+"\n", args...)
}
