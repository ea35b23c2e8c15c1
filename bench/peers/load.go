package main

import (
	"context"
	"fmt"
	"io"
	"math/rand/v2"
	"time"

	"github.com/anodekv/anode/bench/runner"
	"github.com/anodekv/anode/bench/workload"
)

const (
	// loaders is the number of clients that insert the keys.
	loaders = 64
	// opTimeout is the time limit of one operation.
	opTimeout = time.Minute
)

// load describes a workload that clients execute in closed loops.
type load struct {
	workload     workload.Config
	length, warm time.Duration
}

// printRun prints a line about a run of a system.
func printRun(w io.Writer, system string, r *runner.Report) error {
	_, err := fmt.Fprintf(w, "%-23s %-12s %4d clients %9.0f op/s   p50 %7.0f us   p99 %7.0f us   max %7.0f us   cpu %6.1f us/op   %5.2f retries   steal %4.1f %%   %d missing   seed %d\n",
		system, r.Workload, r.Clients, r.OpsPerSecond, r.P50Micros, r.P99Micros, r.MaxMicros, r.CPUMicrosPerOp, r.RetriesPerCommit, r.StealPercent, r.Missing, r.Seed)
	return err
}

// make returns the workload. Keys have 16 bytes.
func (l *load) make() (*workload.Workload, error) {
	cfg := l.workload
	cfg.Ordered, cfg.Seed = true, uint64(rand.Uint32())
	return workload.New(cfg)
}

// with calls f with the workload and with a number of clients of the system.
func (l *load) with(ctx context.Context, s target, clients int, f func(*workload.Workload, []runner.Store) error) error {
	w, err := l.make()
	if err != nil {
		return err
	}
	var stores []runner.Store
	for i := range clients {
		c, err := s.Client(ctx)
		if err != nil {
			return fmt.Errorf("client %d of %s: %w", i, s.Name(), err)
		}
		defer c.Close()
		stores = append(stores, c.Store)
	}
	if err := f(w, stores); err != nil {
		return fmt.Errorf("%s: %w", s.Name(), err)
	}
	return nil
}

// fill inserts the keys.
func (l *load) fill(ctx context.Context, s target) error {
	return l.with(ctx, s, loaders, func(w *workload.Workload, stores []runner.Store) error {
		return runner.Load(ctx, w, stores, opTimeout, nil)
	})
}

// run measures the system with a number of clients. The run fails if any operation fails, because
// the throughput would include errors.
func (l *load) run(ctx context.Context, s target, clients int) (r *runner.Report, err error) {
	err = l.with(ctx, s, clients, func(w *workload.Workload, stores []runner.Store) error {
		r, err = runner.Run(ctx, runner.Config{Workload: w, Stores: stores, Warmup: l.warm, For: l.length, Timeout: opTimeout})
		if err == nil && r.Errors+r.Aborted > 0 {
			return fmt.Errorf("%d operations failed, one of them: %w", r.Errors+r.Aborted, r.FirstError)
		}
		return err
	})
	return r, err
}

// on starts the systems, inserts the keys, calls f and stops the systems. All of them run all the
// time, so that the start of one does not disturb another.
func (l *load) on(ctx context.Context, systems []system, f func() error) error {
	for _, s := range systems {
		defer s.Stop()
		if err := s.Start(ctx); err != nil {
			return fmt.Errorf("start %s: %w", s.Name(), err)
		}
	}
	for _, s := range systems {
		if err := l.fill(ctx, s); err != nil {
			return err
		}
	}
	return f()
}
