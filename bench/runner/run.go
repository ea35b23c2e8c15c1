package runner

import (
	"context"
	"errors"
	"fmt"
	"io"
	"sync"
	"sync/atomic"
	"time"

	"github.com/anodekv/anode/bench/workload"
	"github.com/anodekv/anode/internal/wait"
)

// Config configures a run.
type Config struct {
	Workload *workload.Workload
	// Stores has one store for each client.
	Stores []Store
	// Rate is the number of operations that are due per second, for all clients together; 0 is a
	// closed loop.
	Rate float64
	// Warmup is the time before the measurement, and For its duration.
	Warmup, For time.Duration
	// Timeout limits each operation.
	Timeout time.Duration
	// Progress receives a line each second; nil discards it.
	Progress io.Writer
}

// MaxRate limits the rate of an open loop.
const MaxRate = 10_000_000

func (cfg *Config) check() error {
	switch {
	case len(cfg.Stores) == 0:
		return errors.New("need at least one client")
	case cfg.For <= 0 || cfg.Warmup < 0 || cfg.Timeout <= 0:
		return errors.New("need some time to measure, and some for each operation")
	case cfg.Rate < 0 || cfg.Rate > MaxRate:
		return fmt.Errorf("a rate of %g: choose one up to %d a second, or 0 for a closed loop", cfg.Rate, MaxRate)
	}
	return nil
}

// run is the shared state of all clients. Operations that start between from and end are counted.
type run struct {
	*Config
	start     time.Time // of the warm-up
	from, end time.Time
	due       <-chan time.Time // in an open loop
}

// Run measures. It returns an error if it is interrupted, or if no operation succeeds. Failed
// operations are counted in the report.
func Run(ctx context.Context, cfg Config) (*Report, error) {
	if err := cfg.check(); err != nil {
		return nil, err
	}
	a, err := newAlarm()
	if err != nil {
		return nil, err
	}
	defer a.close()
	return measure(ctx, cfg, a.sleep)
}

// measure is [Run] with a valid configuration. An open loop calls sleep until an operation is due.
func measure(ctx context.Context, cfg Config, sleep func(time.Duration)) (*Report, error) {
	r := &run{Config: &cfg, start: time.Now()}
	r.from = r.start.Add(cfg.Warmup)
	r.end = r.from.Add(cfg.For)
	var p *pacer
	if cfg.Rate > 0 {
		p = newPacer(r.start, r.end, cfg.Rate, sleep)
		defer p.stop()
		r.due = p.due
	}
	records := make([]*recorder, min(len(cfg.Stores), recorders))
	for i := range records {
		records[i] = newRecorder()
	}
	var begun, ended atomic.Int64
	var all sync.WaitGroup
	for i, s := range cfg.Stores {
		all.Go(func() {
			l := loop{run: r, store: s, generator: cfg.Workload.Generator(i), record: records[i%len(records)], begun: &begun, ended: &ended}
			l.turns(ctx)
		})
	}
	before := int64(0)
	stop := every(cfg.Progress, func(n int) string {
		now := ended.Load()
		rate := now - before
		before = now
		return fmt.Sprintf("%v of %v: %d op/s, %d under way", time.Duration(n)*time.Second, cfg.Warmup+cfg.For, rate, begun.Load()-now)
	})
	cpu, err := r.watch(ctx)
	all.Wait()
	stop()
	if ctx.Err() != nil {
		return nil, fmt.Errorf("interrupted: %w", context.Cause(ctx))
	}
	if err != nil {
		return nil, err
	}
	whole := newRecorder()
	for _, rec := range records {
		for kind, part := range rec.kinds {
			whole.add(part)
			whole.of(kind).add(part)
		}
	}
	if p != nil {
		whole.unstarted(p, r, begun.Load())
	}
	return whole.report(&cfg, cpu)
}

// watch returns the CPU time during the measurement.
func (r *run) watch(ctx context.Context) (spent cpuTimes, err error) {
	wait.Sleep(ctx, time.Until(r.from))
	before, err := readCPU()
	if err != nil {
		return spent, err
	}
	wait.Sleep(ctx, time.Until(r.end))
	after, err := readCPU()
	return after.minus(before), err
}

// loop is one client.
type loop struct {
	*run
	store        Store
	generator    *workload.Generator
	record       *recorder
	begun, ended *atomic.Int64
}

func (l *loop) turns(ctx context.Context) {
	limit := limit{parent: ctx, timeout: l.Timeout}
	defer limit.end()
	for first := true; ctx.Err() == nil; first = false {
		due, ok := l.next(ctx, first)
		if !ok {
			return
		}
		op := l.generator.Next()
		op.Due = due
		now := time.Now()
		counts := !now.Before(l.from)
		l.begun.Add(1)
		out := l.store.Do(limit.context(now), &op)
		took := time.Since(due)
		l.ended.Add(1)
		l.generator.Done(&op)
		if counts && ctx.Err() == nil {
			l.record.take(op.Kind, took, &out)
		}
		if out.Err != nil && l.due == nil {
			wait.Sleep(ctx, pauseAfterError)
		}
	}
}

// next waits until the next operation is due. It returns false when the run is over. A busy machine
// may start the clients late. Even then each client of a closed loop has a turn, and an open loop
// has its first operation.
func (l *loop) next(ctx context.Context, first bool) (time.Time, bool) {
	if l.due == nil {
		now := time.Now()
		return now, first || now.Before(l.end)
	}
	select {
	case due, ok := <-l.due:
		return due, ok && (due.Equal(l.start) || time.Now().Before(l.end))
	case <-ctx.Done():
		return time.Time{}, false
	}
}
