package torture

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/anodekv/anode/bench/history"
	"github.com/anodekv/anode/bench/runner"
	"github.com/anodekv/anode/bench/runner/rounds"
	"github.com/anodekv/anode/bench/workload"
	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/internal/wait"
)

// steadyTime limits a measurement without a change.
const steadyTime = 3 * time.Second

// pairs measures two cases in alternating order, and notes the steal time.
func pairs[R any](f *figures, measure func(changed bool) (R, error)) (changed, base []R, err error) {
	runs, err := rounds.Run(rounds.Plan{Rounds: f.Pairs}, func(changed bool) (r R, err error) {
		steal, err := runner.StealDuring(func() (err error) { r, err = measure(changed); return err })
		f.out.StealPercent = max(f.out.StealPercent, steal)
		fmt.Fprintf(f.Log, "with the change %v: %+v, steal %.1f %%\n", changed, r, steal)
		return r, err
	}, []bool{false, true})
	return runs[true], runs[false], err
}

// median returns the median of a figure of n runs.
func median(n int, figure func(run int) float64) float64 {
	values := make([]float64, n)
	for i := range values {
		values[i] = figure(i)
	}
	return rounds.SpreadOf(values).Median
}

// addresses restarts all nodes, at their addresses and at new ones. They keep their host names, as
// pods do. One client stays open.
func (f *figures) addresses(ctx context.Context) error {
	names, err := f.lab.ServeNames(true)
	if err != nil {
		return err
	}
	defer names.Close()
	defer func(was *net.Resolver) { net.DefaultResolver = was }(net.DefaultResolver)
	net.DefaultResolver = names.Resolver()
	db, err := client.Open(ctx, client.Config{Servers: f.lab.Servers(), Key: f.key})
	if err != nil {
		return err
	}
	defer db.Close()
	r := rand.New(rand.NewPCG(f.Seed, sourceLoad))
	moved, same, err := pairs(f, func(move bool) (time.Duration, error) {
		// The time varies, so that the nodes start at any point of the client's retries.
		return f.comeBack(ctx, db, move, time.Second+time.Duration(r.Int64N(int64(time.Second))))
	})
	f.out.SameAddresses, f.out.NewAddresses = spreadOf(same), spreadOf(moved)
	return err
}

// comeBack kills all nodes, and starts them after a time in which the client tries to write. It
// returns the time from their start until the client has written to each shard.
func (f *figures) comeBack(ctx context.Context, db *client.Client, move bool, down time.Duration) (time.Duration, error) {
	ctx, cancel := context.WithTimeout(ctx, recoverTime)
	defer cancel()
	write := func() *errgroup.Group {
		var all errgroup.Group
		for _, key := range f.apart(0) {
			all.Go(func() error { return db.Put(ctx, key, nil) })
		}
		return &all
	}
	err := errors.Join(f.lab.Await(ctx), write().Wait())
	for _, i := range f.lab.Members() {
		if err = errors.Join(err, f.lab.Kill(ctx, i)); move {
			err = errors.Join(err, f.lab.Move(ctx, i))
		}
	}
	if err != nil {
		return 0, err
	}
	writes := write()
	wait.Sleep(ctx, down)
	began := time.Now()
	for _, i := range f.lab.Members() {
		err = errors.Join(err, f.lab.Start(i))
	}
	err = errors.Join(err, writes.Wait())
	return time.Since(began), err
}

// period is what a full load of puts has seen during some time.
type period struct {
	Took time.Duration
	Puts float64 // per second
	// Gap is the longest time in which a shard took no write, and Wait the longest that a put took.
	Gap, Wait time.Duration
	// Share is the share of the followers' entries that kernels acknowledged.
	Share float64
}

// gauge is a store that counts writes, and notes the longest time without one in a shard. It is
// safe for concurrent use.
type gauge struct {
	db           *client.Client
	prefix       string // is added to each key
	puts, failed atomic.Int64
	last         []atomic.Int64 // by shard of the bootstrap
	longest      atomic.Int64
	slowest      atomic.Int64 // the longest time of a write
}

// gauged is one client of a gauge.
type gauged struct {
	*gauge
	store runner.Store
}

func (g gauged) Do(ctx context.Context, op *workload.Op) runner.Outcome {
	op.Writes[0] = g.prefix + op.Writes[0]
	began := history.Now()
	out := g.store.Do(ctx, op)
	now := history.Now()
	raise(&g.slowest, now-began)
	if out.Err != nil {
		g.failed.Add(1)
		return out
	}
	g.puts.Add(1)
	if shard := int(g.db.ShardOf(op.Writes[0])); shard < len(g.last) {
		raise(&g.longest, now-raise(&g.last[shard], now))
	}
	return out
}

// raise sets a value unless it is higher, and returns the old one.
func raise(value *atomic.Int64, to int64) int64 {
	for {
		if was := value.Load(); was >= to || value.CompareAndSwap(was, to) {
			return was
		}
	}
}

// during measures while f runs.
func (g *gauge) during(f func() error) (period, error) {
	began, before := time.Now(), g.puts.Load()
	g.longest.Store(0)
	g.slowest.Store(0)
	err := f()
	for i := range g.last { // a gap may still last
		if last := g.last[i].Load(); g.prefix == "" { // with a hash tag, only one shard has writes
			raise(&g.longest, history.Now()-last)
		}
	}
	took := time.Since(began)
	return period{Took: took, Puts: float64(g.puts.Load()-before) / took.Seconds(), Gap: time.Duration(g.longest.Load()),
		Wait: time.Duration(g.slowest.Load())}, err
}

// drains drains one node after the other under a full load. A fourth node joins first, so each
// drain moves both shards to the node that has none.
func (f *figures) drains(ctx context.Context) error {
	if err := f.fill(ctx, "", 100); err != nil {
		return err
	}
	joiner := len(f.lab.Members())
	if err := errors.Join(f.lab.Enlist(joiner), f.lab.Start(joiner)); err != nil {
		return err
	}
	if _, err := f.normal(ctx, joiner); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, time.Duration(f.Pairs+1)*recoverTime)
	defer cancel()
	g, stop, err := f.startLoad(ctx, "")
	if err != nil {
		return err
	}
	defer stop()
	return f.compareDrains(ctx, g)
}

// startLoad starts a full load of puts to keys with a prefix, and lets it warm up.
func (f *figures) startLoad(ctx context.Context, prefix string) (_ *gauge, stop func(), err error) {
	w, err := workload.New(workload.Config{Name: "put", Keys: 10_000, Seed: f.Seed})
	if err != nil {
		return nil, nil, err
	}
	g := &gauge{db: f.db, prefix: prefix, last: make([]atomic.Int64, f.db.Shards())}
	stores := make([]runner.Store, loadClients)
	for i := range stores {
		stores[i] = gauged{g, &runner.Anode{DB: f.db}}
	}
	ctx, cancel := context.WithCancel(ctx)
	var load sync.WaitGroup
	load.Go(func() { // it ends by the interruption, and the gauge has the results
		_, _ = runner.Run(ctx, runner.Config{Workload: w, Stores: stores, For: time.Hour, Timeout: settleTimeout})
	})
	wait.Sleep(ctx, min(f.Load, steadyTime))
	return g, func() { cancel(); load.Wait() }, nil
}

func (f *figures) compareDrains(ctx context.Context, g *gauge) error {
	first, err := f.steady(ctx, g)
	if err != nil {
		return err
	}
	next := 0
	drains, steady, err := pairs(f, func(drain bool) (period, error) {
		if !drain {
			return f.steady(ctx, g)
		}
		node := nameOf(next % len(f.lab.Members()))
		next++
		p, err := g.during(func() error { return f.lab.Operate(ctx, "node", "drain", node) })
		if err != nil {
			return p, err
		}
		after, err := f.steady(ctx, g)
		p.Share = after.Share
		return p, errors.Join(err, f.lab.Operate(ctx, "node", "undrain", node))
	})
	if err != nil {
		return err
	}
	var took, gaps, steadyGaps []time.Duration
	for i, d := range drains {
		took, gaps, steadyGaps = append(took, d.Took), append(gaps, d.Gap), append(steadyGaps, steady[i].Gap)
	}
	f.out.Drain = Drains{Keys: f.Keys, Time: spreadOf(took), Gap: spreadOf(gaps), SteadyGap: spreadOf(steadyGaps), Errors: g.failed.Load(),
		SteadyPuts:  median(len(steady), func(i int) float64 { return steady[i].Puts }),
		Puts:        median(len(drains), func(i int) float64 { return drains[i].Puts / steady[i].Puts }),
		ShareBefore: first.Share, ShareAfter: median(len(drains), func(i int) float64 { return drains[i].Share })}
	return nil
}

// steady measures while nothing changes.
func (f *figures) steady(ctx context.Context, g *gauge) (period, error) {
	fastBefore, allBefore := entriesOf(look(ctx, f.lab))
	p, err := g.during(func() error { wait.Sleep(ctx, min(f.Load, steadyTime)); return ctx.Err() })
	fast, all := entriesOf(look(ctx, f.lab))
	p.Share = float64(fast-fastBefore) / float64(max(1, all-allBefore))
	return p, err
}
