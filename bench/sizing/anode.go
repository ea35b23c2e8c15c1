package sizing

import (
	"cmp"
	"context"
	"encoding/json"
	"net/http"
	"os"
	"os/exec"
	"time"

	"github.com/anodekv/anode/bench/launch"
	"github.com/anodekv/anode/bench/runner"
	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/internal/wait"
	"github.com/anodekv/anode/shard/admin"
)

const (
	// A stopped follower misses a rewrite of the data, within these bounds. The upper one exceeds
	// the 64 MiB that a log keeps in memory for a member that has answered lately.
	leastMissed, mostMissed = 10_000_000, 80_000_000
	// sampleTime is the time for the peak rate, and for the latency without a copy.
	sampleTime = 3 * time.Second
)

// anodeSystem is three nodes. Each takes its share of the machine's memory, as by default.
type anodeSystem struct {
	*run
	cluster  launch.Cluster
	db       *client.Client
	follower int
}

func (a *anodeSystem) measure(ctx context.Context) (err error) {
	a.cluster = launch.Cluster{Program: a.plan.Anode, Shards: 1, MaxShards: 2, Port: 19000 + os.Getpid()%64*12,
		Admin: true, Durability: "async", Key: launch.NewKey(), Extra: []string{"offload: off"}}
	a.group = &a.cluster.Group
	defer a.group.Remove()
	settle := func() error { return a.settle(ctx) }
	if err := steps(func() error { return a.cluster.Start(ctx) }, settle); err != nil {
		return err
	}
	if a.db, err = client.Open(ctx, client.Config{Servers: a.cluster.Servers(), Key: a.cluster.Key}); err != nil {
		return err
	}
	defer a.db.Close()
	return steps(
		func() error { return a.load(ctx) }, settle,
		func() error { return a.restart(ctx) }, settle,
		func() error { return a.empty(a.follower) },
		func() error { return a.timed("copy_s", func() error { return a.rejoin(ctx, a.follower) }) }, settle,
		func() error { return a.restartFromCheckpoint(ctx) }, settle,
		func() error { return a.copyUnderLoad(ctx) }, settle,
		func() error { return a.timed("reshard_s", func() error { return a.reshard(ctx) }) },
		func() error { return a.checkCount(a.db.Count(ctx, "")) })
}

func (a *anodeSystem) write(ctx context.Context, pairs map[string][]byte) error {
	if len(pairs) == 1 {
		for key, value := range pairs {
			return a.db.Put(ctx, key, value)
		}
	}
	return a.db.Update(ctx, func(ctx context.Context, tx *client.Txn) (err error) {
		for key, value := range pairs {
			err = cmp.Or(err, tx.Put(ctx, key, value))
		}
		return err
	})
}

// replica is the status of a node's replica, and whether the node is ready.
type replica struct {
	admin.ReplicaStatus
	ready bool
}

// status returns the zero value if the node does not answer.
func (a *anodeSystem) status(node int) replica {
	reply, err := (&http.Client{Timeout: 5 * time.Second}).Get("http://" + a.cluster.AdminOf(node) + "/status")
	if err != nil {
		return replica{}
	}
	defer reply.Body.Close()
	var s admin.NodeStatus
	if json.NewDecoder(reply.Body).Decode(&s) != nil || len(s.Replicas) == 0 {
		return replica{}
	}
	return replica{s.Replicas[0], s.Normal}
}

// until waits for a status of a node, and returns it.
func (a *anodeSystem) until(ctx context.Context, node int, what string, holds func(replica) bool) (s replica, err error) {
	err = a.await(ctx, node, what, func() bool { s = a.status(node); return holds(s) })
	return s, err
}

// settle waits until each node is ready and could start from its disk. It chooses a follower.
func (a *anodeSystem) settle(ctx context.Context) error {
	for node := range launch.Nodes {
		s, err := a.until(ctx, node, "is ready", func(s replica) bool { return s.ready && s.Journal.Complete })
		if err != nil {
			return err
		}
		if !s.Leads {
			a.follower = node
		}
	}
	return nil
}

func (a *anodeSystem) inStep(ctx context.Context, nodes ...int) error {
	for _, node := range nodes {
		if _, err := a.until(ctx, node, "has all keys", func(s replica) bool { return s.ready && s.Store.Keys >= a.keys }); err != nil {
			return err
		}
		chosen := max(a.status(0).Log.Chosen, a.status(1).Log.Chosen, a.status(2).Log.Chosen)
		if _, err := a.until(ctx, node, "is in step", func(s replica) bool { return s.ready && s.Log.Applied >= chosen }); err != nil {
			return err
		}
	}
	return nil
}

// restart times the start of a follower, and counts the bytes that it gets. It misses all writes
// from its stop until it has loaded its data.
func (a *anodeSystem) restart(ctx context.Context) error {
	node, stopped, loaded := a.follower, a.written.Load(), int64(0)
	load := func() error {
		// The last entries of the journal may wait for a word from the leader.
		_, err := a.until(ctx, node, "has loaded its data", func(s replica) bool { return s.Store.Keys >= a.keys-a.keys/100 })
		loaded = a.written.Load()
		return err
	}
	pairs := min(max(a.keys, leastMissed/a.pairBytes()+1), mostMissed/a.pairBytes())
	a.stop(node)
	_, err := a.underPuts(ctx, a.steadyRate(),
		func() error { return a.bulk(ctx, pairs, 1) },
		func() error { return a.timed("start_s", func() error { return a.group.Respawn(node) }, load) },
		func() error { return a.inStep(ctx, node) })
	if err != nil {
		return err
	}
	s, err := a.until(ctx, node, "is ready", func(s replica) bool { return s.ready })
	if err == nil {
		missed, meanwhile := float64(loaded-stopped), float64(a.written.Load()-loaded)
		a.note("missed_mb", missed/1e6)
		a.note("received_per_missed", (float64(s.Transport.ReceivedBytes)-meanwhile)/missed)
	}
	return err
}

// restartFromCheckpoint times the start of the follower that has just saved a copy. After the load,
// its data was in the journal.
func (a *anodeSystem) restartFromCheckpoint(ctx context.Context) error {
	a.stop(a.follower)
	return a.timed("start_checkpoint_s", func() error { return a.rejoin(ctx, a.follower) })
}

// copyUnderLoad compares puts at a third of the peak rate, without a copy and during one.
func (a *anodeSystem) copyUnderLoad(ctx context.Context) error {
	cfg := runner.Config{Workload: a.data, For: sampleTime, Timeout: time.Minute}
	for range callers {
		cfg.Stores = append(cfg.Stores, &runner.Anode{DB: a.db})
	}
	peak, err := runner.Run(ctx, cfg)
	if err = cmp.Or(err, a.inStep(ctx, 0, 1, 2)); err != nil {
		return err
	}
	a.note("peak_puts_per_s", peak.OpsPerSecond)
	without, err := a.underPuts(ctx, peak.OpsPerSecond/3, func() error { wait.Sleep(ctx, sampleTime); return a.settle(ctx) })
	if err = cmp.Or(err, ctx.Err(), a.empty(a.follower)); err != nil {
		return err
	}
	a.note("p99_ms", without)
	during, err := a.underPuts(ctx, peak.OpsPerSecond/3, func() error { return a.rejoin(ctx, a.follower) })
	if err == nil {
		a.note("p99_copy_ms", during)
		a.note("p99_copy_ratio", during/without)
	}
	return err
}

// reshard goes to two shards. The command returns when the slots have moved.
func (a *anodeSystem) reshard(ctx context.Context) error {
	return launch.Run("anode rebalance", exec.CommandContext(ctx, a.plan.Anode, "rebalance", "--shards", "2", "--yes",
		"--servers", a.cluster.Servers()[0], "--key-file", a.cluster.KeyFile()))
}
