package torture

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/anodekv/anode/bench/history"
	"github.com/anodekv/anode/bench/netns"
	"github.com/anodekv/anode/bench/runner"
	"github.com/anodekv/anode/bench/workload"
	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/internal/wait"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/shard/admin"
	"github.com/anodekv/anode/shard/offload"
	"github.com/anodekv/anode/shard/server"
)

// settleTimeout bounds how long the cluster may take to elect a leader or to answer, while no fault
// is active.
const settleTimeout = 30 * time.Second

// FiguresConfig configures [Measure].
type FiguresConfig struct {
	// Name is the name of the labs; Program is the path of the anode binary.
	Name, Program string
	// Losses and Orphans are the numbers of leader crashes and client crashes.
	Losses, Orphans int
	// Keys is the number of keys in a node that is restarted, and Restarts the number of restarts.
	Keys, Restarts int
	// Pairs is how often a change is compared with no change.
	Pairs int
	// Load is the duration of each throughput measurement.
	Load time.Duration
	Seed uint64
	// Parts selects from [FigureParts].
	Parts []string
	// Log receives the progress.
	Log io.Writer
}

// figures is the state of a measurement.
type figures struct {
	*FiguresConfig
	lab *netns.Lab
	key []byte
	db  *client.Client
	out Figures
	// spares is the number of spare hosts that the present part needs.
	spares int
	// single says that its shards have one replica.
	single bool
}

// Measure measures the cost of failures. The process must be alone in a network namespace, see
// [netns.Isolate].
func Measure(ctx context.Context, cfg FiguresConfig) (_ *Figures, err error) {
	cfg.Pairs = max(1, cfg.Pairs)
	f := &figures{FiguresConfig: &cfg, out: Figures{Parts: cfg.Parts, Seed: cfg.Seed, RestartKeys: cfg.Keys}}
	if f.out.Machine, err = Machine(); err != nil {
		return nil, err
	}
	if f.out.Version, err = Version(ctx, cfg.Program); err != nil {
		return nil, err
	}
	parts := map[string]func(context.Context) error{
		"throughput": f.throughput, "losses": f.leaderLoss, "orphans": f.orphans, "restarts": f.restarts,
		"addresses": f.addresses, "drains": f.drains, "moves": f.moves, "tag": f.tag}
	for _, name := range cfg.Parts {
		f.spares, f.single = map[string]int{"drains": 1}[name], name == "tag"
		if parts[name] == nil {
			return nil, fmt.Errorf("unknown part %q: must be one of %v", name, FigureParts())
		}
		if err := f.with(ctx, parts[name]); err != nil {
			return nil, fmt.Errorf("%s: %w", name, err)
		}
		fmt.Fprintf(cfg.Log, "%s: %+v\n", name, f.out)
	}
	return &f.out, nil
}

// with runs one part on a new cluster.
func (f *figures) with(ctx context.Context, do func(context.Context) error) (err error) {
	f.lab, err = netns.Up(ctx, netns.Config{Name: f.Name, Replicas: 3, Shards: 2, Program: f.Program, Owned: true, Here: true,
		Offload: offload.On, Durability: server.Async, Spares: f.spares, Single: f.single})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, netns.Down(context.WithoutCancel(ctx), f.Name)) }()
	cluster, err := clusterOf(f.lab)
	if err != nil {
		return err
	}
	f.key = cluster.Key
	if f.db, err = client.Open(ctx, client.Config{Servers: cluster.Servers, Key: f.key}); err != nil {
		return err
	}
	defer f.db.Close()
	return do(ctx)
}

// ops measures the throughput of puts under a full load.
func (f *figures) ops(ctx context.Context, d time.Duration) (float64, error) {
	w, err := workload.New(workload.Config{Name: "put", Keys: 10_000, Seed: f.Seed})
	if err != nil {
		return 0, err
	}
	stores := make([]runner.Store, loadClients)
	for i := range stores {
		stores[i] = &runner.Anode{DB: f.db}
	}
	r, err := runner.Run(ctx, runner.Config{Workload: w, Stores: stores, Warmup: 500 * time.Millisecond, For: d, Timeout: settleTimeout})
	if err != nil {
		return 0, err
	}
	f.out.StealPercent = max(f.out.StealPercent, r.StealPercent)
	return r.OpsPerSecond, nil
}

func (f *figures) throughput(ctx context.Context) (err error) {
	before := viewsOf(look(ctx, f.lab))
	if f.out.Undisturbed, err = f.ops(ctx, f.Load); err != nil {
		return err
	}
	f.out.FalseElections, f.out.LoadSeconds = viewsOf(look(ctx, f.lab))-before, f.Load.Seconds()
	faults, err := f.lab.Faults(f.Seed)
	if err != nil {
		return err
	}
	defer faults.Close()
	if err := faults.Set(nil, []netns.Way{netns.From}, nil, netns.Fault{Drop: 0.01}); err != nil {
		return err
	}
	lossy, err := f.ops(ctx, f.Load)
	if err != nil {
		return err
	}
	if err := faults.Clear(); err != nil {
		return err
	}
	rolling := make(chan error, 1)
	until := time.Now().Add(f.Load)
	go func() { rolling <- f.roll(ctx, until) }()
	rolled, err := f.ops(ctx, f.Load)
	f.out.WithLoss, f.out.WithRolling = lossy/f.out.Undisturbed, rolled/f.out.Undisturbed
	return errors.Join(err, <-rolling)
}

// roll restarts nodes in turn until a deadline.
func (f *figures) roll(ctx context.Context, until time.Time) error {
	for i := 0; time.Now().Before(until); i = (i + 1) % len(f.lab.Nodes()) {
		if err := errors.Join(f.lab.Stop(ctx, i), f.lab.Start(i)); err != nil {
			return err
		}
		if err := f.lab.AwaitNode(ctx, i); err != nil {
			return err
		}
		wait.Sleep(ctx, 200*time.Millisecond)
	}
	return nil
}

// repeat measures a time n times, and stores the distribution.
func repeat(n int, into *Spread, measure func(i int) (time.Duration, error)) (err error) {
	all := make([]time.Duration, n)
	for i := range all {
		if all[i], err = measure(i); err != nil {
			return err
		}
	}
	*into = spreadOf(all)
	return nil
}

// leaderLoss kills the leader repeatedly. One client measures the longest time between two
// successful writes, while others create load.
func (f *figures) leaderLoss(ctx context.Context) error {
	load, stop := context.WithCancel(ctx)
	var all sync.WaitGroup
	defer all.Wait()
	defer stop()
	for i := range loadClients / 4 {
		all.Go(func() {
			for n := 0; load.Err() == nil; n++ {
				_ = f.db.Put(load, fmt.Sprintf("load/%d/%d", i, n%100), make([]byte, 100)) // may fail while there is no leader
			}
		})
	}
	var last atomic.Int64 // time of the last successful write
	var longest atomic.Int64
	all.Go(func() {
		for load.Err() == nil {
			if f.db.Put(load, probe, nil) == nil {
				at := history.Now()
				longest.Store(max(longest.Load(), at-last.Swap(at)))
			}
		}
	})
	return repeat(f.Losses, &f.out.LeaderLoss, func(int) (time.Duration, error) {
		wait.Sleep(ctx, 300*time.Millisecond)
		leader, err := f.leader(ctx)
		if err != nil {
			return 0, err
		}
		longest.Store(0)
		if err := f.lab.Kill(ctx, leader); err != nil {
			return 0, err
		}
		wait.Sleep(ctx, 1500*time.Millisecond)
		gap := time.Duration(max(longest.Load(), history.Now()-last.Load()))
		if err := f.lab.Start(leader); err != nil {
			return 0, err
		}
		_, err = f.normal(ctx, leader)
		return gap, err
	})
}

// probe is the key that the measuring client writes.
const probe = "probe"

// leader waits until the shard of the probe has a leader.
func (f *figures) leader(ctx context.Context) (int, error) {
	for until := time.Now().Add(settleTimeout); time.Now().Before(until) && ctx.Err() == nil; wait.Sleep(ctx, 20*time.Millisecond) {
		if leader := leaderOf(look(ctx, f.lab), int(f.db.ShardOf(probe))); leader >= 0 {
			return leader, nil
		}
	}
	return -1, errors.Join(errors.New("the group has no leader"), ctx.Err())
}

// orphans crashes clients that have prepared a transaction on two shards, and measures when others
// can write its keys.
func (f *figures) orphans(ctx context.Context) error {
	r := rand.New(rand.NewPCG(f.Seed, sourceLoad))
	return repeat(f.Orphans, &f.out.Orphan, func(i int) (time.Duration, error) { return f.orphan(ctx, r, f.apart(i)) })
}

// apart returns two keys on different shards.
func (f *figures) apart(n int) []string {
	keys := []string{fmt.Sprintf("orphan/%d/0", n)}
	for i := 1; len(keys) < 2; i++ {
		if key := fmt.Sprintf("orphan/%d/%d", n, i); f.db.ShardOf(key) != f.db.ShardOf(keys[0]) {
			keys = append(keys, key)
		}
	}
	return keys
}

func (f *figures) orphan(ctx context.Context, r *rand.Rand, keys []string) (time.Duration, error) {
	servers := f.lab.Servers()
	conn, err := history.DialCrash(servers[r.IntN(len(servers))], wire.NewKey([wire.KeySize]byte(f.key)))
	if err != nil {
		return 0, err
	}
	doomed, err := client.Open(ctx, client.Config{Servers: servers, Key: f.key, Conn: conn, CloseWait: time.Millisecond})
	if err != nil {
		return 0, err
	}
	defer doomed.Close()
	conn.CrashAt(history.BeforeCommit)
	write := func(ctx context.Context, tx *client.Txn) error {
		return errors.Join(tx.Put(ctx, keys[0], []byte("orphan")), tx.Put(ctx, keys[1], []byte("orphan")))
	}
	// After four such crashes, the shards refuse this host for some seconds before the next one.
	gone, cancel := context.WithTimeout(ctx, settleTimeout)
	defer cancel()
	go func() {
		for !conn.Crashed() && wait.Sleep(gone, 50*time.Millisecond) {
			_ = doomed.Update(gone, write) // it is refused, or the client crashes
		}
	}()
	for !conn.Crashed() {
		if gone.Err() != nil {
			return 0, errors.New("a client did not reach its commit")
		}
		wait.Sleep(ctx, 100*time.Microsecond)
	}
	began := time.Now()
	for _, key := range keys {
		if err := f.db.Put(ctx, key, nil); err != nil {
			return 0, err
		}
	}
	return time.Since(began), nil
}

// restarts kills a node that holds many keys, and measures when it has recovered.
func (f *figures) restarts(ctx context.Context) error {
	if err := f.fill(ctx, "", 100); err != nil {
		return err
	}
	err := repeat(f.Restarts, &f.out.Restart, func(i int) (time.Duration, error) {
		node := i % len(f.lab.Nodes())
		if err := f.lab.Kill(ctx, node); err != nil {
			return 0, err
		}
		began := time.Now()
		if err := f.lab.Start(node); err != nil {
			return 0, err
		}
		s, err := f.normal(ctx, node)
		if err != nil {
			return 0, err
		}
		if held := s.Replicas[0].Store.Keys + s.Replicas[1].Store.Keys; held < f.Keys {
			return 0, fmt.Errorf("%s has recovered with %d of %d keys", s.Node, held, f.Keys)
		}
		return time.Since(began), nil
	})
	if err != nil {
		return err
	}
	return repeat(f.Restarts, &f.out.RestartAll, func(int) (time.Duration, error) { return f.restartAll(ctx) })
}

// restartAll kills all nodes and starts them again, and measures when they answer.
func (f *figures) restartAll(ctx context.Context) (time.Duration, error) {
	if err := f.db.Put(ctx, probe, []byte("kept")); err != nil {
		return 0, err
	}
	for i := range f.lab.Nodes() {
		if err := f.lab.Kill(ctx, i); err != nil {
			return 0, err
		}
	}
	began := time.Now()
	for i := range f.lab.Nodes() {
		if err := f.lab.Start(i); err != nil {
			return 0, err
		}
	}
	if err := f.db.Put(ctx, "after", nil); err != nil {
		return 0, err
	}
	value, err := f.db.Get(ctx, probe)
	if err == nil && string(value) != "kept" {
		err = errors.New("an acknowledged write was lost")
	}
	return time.Since(began), err
}

// normal waits until all replicas of a node have recovered. Its offloads may still be off.
func (f *figures) normal(ctx context.Context, node int) (*admin.NodeStatus, error) {
	for until := time.Now().Add(recoverTime); time.Now().Before(until) && ctx.Err() == nil; wait.Sleep(ctx, 5*time.Millisecond) {
		if s, err := f.lab.Status(ctx, node); err == nil && s.Normal {
			return s, nil
		}
	}
	return nil, errors.Join(fmt.Errorf("n%d does not recover", node), ctx.Err())
}

// filledPrefix begins the number of each [filledKey].
const filledPrefix = "000000"

func filledKey(prefix string, i int) string { return fmt.Sprintf("%s%s%010d", prefix, filledPrefix, i) }

// fill writes all keys in large transactions.
func (f *figures) fill(ctx context.Context, prefix string, valueBytes int) error {
	const each, writers = 200, 8
	all, ctx := errgroup.WithContext(ctx)
	all.SetLimit(writers)
	for from := 0; from < f.Keys; from += each {
		all.Go(func() error {
			return f.db.Update(ctx, func(ctx context.Context, tx *client.Txn) (err error) {
				for i := from; i < min(from+each, f.Keys); i++ {
					err = errors.Join(err, tx.Put(ctx, filledKey(prefix, i), make([]byte, valueBytes)))
				}
				return err
			})
		})
	}
	return all.Wait()
}
