package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"math/rand"
	"strings"
	"sync"
	"time"

	"github.com/magiconair/properties"
	driver "github.com/pingcap/go-ycsb/pkg/client"
	"github.com/pingcap/go-ycsb/pkg/measurement"
	"github.com/pingcap/go-ycsb/pkg/util"
	"github.com/pingcap/go-ycsb/pkg/ycsb"

	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/internal/parse"
	"github.com/anodekv/anode/internal/wait"
)

var errIntegrity = errors.New("dataintegrity: a value is wrong")

// plan is a workload, and how threads execute it.
type plan struct {
	*core
	layout                              string
	loads                               bool
	threads, target, seed, retries      int64
	warmup, limit, interval, retryPause time.Duration
	output                              *properties.Properties
}

func (p *plan) configure(s *settings) {
	seconds := func(name string, usual, least int64) time.Duration {
		return time.Duration(s.count(name, usual, least, math.MaxInt32)) * time.Second
	}
	p.core, p.output = newCore(s), s.output()
	p.threads, p.target = s.count("threadcount", 1, 1, 100_000), s.count("target", 0, 0, math.MaxInt32)
	p.seed = s.count("seed", int64(rand.Int31()), 0, math.MaxInt32)
	p.warmup, p.limit = seconds("warmuptime", 0, 0), seconds("maxexecutiontime", 0, 0)
	// In go-ycsb this is the time between two reports. In YCSB it says which latency is measured.
	if strings.EqualFold(parse.Word(s.values["measurement.interval"]), "op") {
		delete(s.values, "measurement.interval")
	}
	p.interval = seconds("measurement.interval", s.count("status.interval", 10, 1, math.MaxInt32), 1)
	p.retries, p.retryPause = s.count("core_workload_insertion_retry_limit", 0, 0, math.MaxInt32), seconds("core_workload_insertion_retry_interval", 3, 0)
}

// execute inserts the records, runs the operations, and prints the results of both.
func (p *plan) execute(ctx context.Context, db ycsb.DB, out io.Writer) error {
	db = driver.DbWrapper{DB: db}
	if p.loads {
		if err := p.phase(ctx, out, "load", 0, func(ctx context.Context, thread int64) error { return p.load(ctx, db, thread) }); err != nil {
			return err
		}
	}
	var t tally
	err := p.phase(ctx, out, "run", p.warmup, func(ctx context.Context, thread int64) error { return p.run(ctx, db, thread, &t) })
	return cmp.Or(err, t.report(out))
}

// phase runs all threads until they end or one fails. It prints the latencies now and then, and at
// the end.
func (p *plan) phase(ctx context.Context, out io.Writer, name string, warmup time.Duration, work func(context.Context, int64) error) error {
	ctx, cancel := context.WithCancelCause(ctx)
	measurement.InitMeasure(p.output)
	measurement.EnableWarmUp(warmup > 0)
	var threads, progress sync.WaitGroup
	progress.Go(func() {
		wait.Sleep(ctx, warmup)
		measurement.EnableWarmUp(false)
		for wait.Sleep(ctx, p.interval) {
			measurement.Summary()
		}
	})
	for thread := range p.threads {
		threads.Go(func() {
			if err := work(ctx, thread); err != nil {
				cancel(err)
			}
		})
	}
	threads.Wait()
	err := context.Cause(ctx)
	cancel(nil)
	progress.Wait()
	fmt.Fprintln(out, name)
	measurement.Output()
	return err
}

// load inserts the records of one thread.
func (p *plan) load(ctx context.Context, db ycsb.DB, thread int64) error {
	r := rand.New(rand.NewSource(p.seed - 1 - thread))
	for n := thread; n < p.loaded && ctx.Err() == nil; n += p.threads {
		err := p.insert(ctx, db, r, p.first+n)
		for try := int64(0); err != nil && try < p.retries && wait.Sleep(ctx, p.retryPause); try++ {
			err = p.insert(ctx, db, r, p.first+n)
		}
		if err != nil {
			return fmt.Errorf("load record %d: %w", p.first+n, err)
		}
	}
	return nil
}

// run executes the operations of one thread. Those of the warm-up do not count.
func (p *plan) run(ctx context.Context, db ycsb.DB, thread int64, t *tally) error {
	r := rand.New(rand.NewSource(util.Hash64(p.seed) + thread))
	began, running := time.Now(), ctx
	if p.limit > 0 { // operations that are under way still end
		var cancel context.CancelFunc
		running, cancel = context.WithTimeout(ctx, p.warmup+p.limit)
		defer cancel()
	}
	for n, counted := thread, thread; counted < p.operations || p.operations == 0; n += p.threads {
		if p.target > 0 {
			wait.Sleep(running, time.Duration(float64(n)/float64(p.target)*float64(time.Second))-time.Since(began))
		}
		if running.Err() != nil {
			break
		}
		kind := p.mix.Next(r)
		err := p.do(ctx, db, r, kind)
		if errors.Is(err, errIntegrity) {
			return err
		}
		if measurement.IsWarmUpFinished() {
			counted += p.threads
			t.count(kind, err)
		}
	}
	return nil
}

// tally counts the operations of a run.
type tally struct {
	mu    sync.Mutex
	all   int64
	kinds [len(kinds)]struct {
		all, missing, failed int64
		first                error
	}
}

func (t *tally) count(kind int64, err error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	k := &t.kinds[kind]
	t.all, k.all, k.first = t.all+1, k.all+1, cmp.Or(k.first, err)
	if errors.Is(err, client.ErrNotFound) {
		k.missing++
	} else if err != nil {
		k.failed++
	}
}

// report prints the mix. It returns an error if no operation of a kind has succeeded.
func (t *tally) report(out io.Writer) (err error) {
	for kind, k := range t.kinds {
		if k.all == 0 {
			continue
		}
		fmt.Fprintf(out, "%s: %.1f %% of %d operations, %d missing, %d errors\n", kinds[kind], 100*float64(k.all)/float64(t.all), t.all, k.missing, k.failed)
		if k.missing+k.failed == k.all {
			err = errors.Join(err, fmt.Errorf("all %d operations of the kind %s have failed; the first one: %w", k.all, kinds[kind], k.first))
		} else if k.first != nil {
			fmt.Fprintln(out, "  the first one:", k.first)
		}
	}
	return err
}
