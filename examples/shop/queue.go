package main

import (
	"context"
	"errors"
	"log/slog"
	"math/rand/v2"
	"time"

	"github.com/anodekv/anode/client"
)

const (
	// choices is among how many of the first jobs a worker chooses, so that few choose the same.
	choices = 32
	// idlePause is the pause of a worker that finds no job, or meets an error.
	idlePause = 100 * time.Millisecond
)

// worker runs jobs. The key of a job has the time at which it is due, and its value is the order.
type worker struct {
	*shop
	// ship does the work outside anode. It may be called again for the same order.
	ship func(ctx context.Context, id string) error
	// start is where its scans begin, because a scan walks over recently deleted keys. A job that
	// commits late can sort before it, so at rewind the worker looks at all again.
	start  string
	rewind time.Time
}

// run runs jobs until the context ends.
func (w *worker) run(ctx context.Context) {
	for ctx.Err() == nil {
		now, due, err := w.due(ctx)
		if len(due) > 0 {
			err = w.do(ctx, now, due[rand.IntN(len(due))])
		}
		switch {
		case errors.Is(err, client.ErrConditionFailed), ctx.Err() != nil: // another worker has it
		case err != nil:
			slog.Warn("a job is put off", "error", err)
			pause(ctx, idlePause)
		case len(due) == 0:
			pause(ctx, idlePause)
		}
	}
}

// due returns the first jobs that are due. It is no part of a transaction that takes one, or each
// worker would conflict with all others.
func (w *worker) due(ctx context.Context) (now time.Time, jobs []client.Pair, err error) {
	if now, err = w.db.NowFor(ctx, w.prefix); err != nil {
		return now, nil, err
	}
	if time.Now().After(w.rewind) {
		w.start, w.rewind = w.key("job"), time.Now().Add(time.Second)
	}
	jobs, err = w.db.Scan(ctx, client.ScanOptions{Start: w.start, End: w.key("job", now), Limit: choices})
	if len(jobs) > 0 {
		w.start = jobs[0].Key
	}
	return now, jobs, err
}

// do takes a job by moving it into the future. If this worker fails, it becomes due again.
func (w *worker) do(ctx context.Context, now time.Time, job client.Pair) error {
	ctx, cancel := context.WithTimeout(ctx, w.redelivery)
	defer cancel()
	id := string(job.Value)
	taken := w.key("job", now.Add(w.redelivery), id)
	err := w.db.Update(ctx, func(ctx context.Context, tx *client.Txn) error {
		return errors.Join(tx.CompareAndSwap(ctx, job.Key, job.Value, nil), tx.Put(ctx, taken, job.Value))
	})
	if err == nil {
		err = w.ship(ctx, id)
	}
	if err != nil {
		return err
	}
	return w.db.Update(ctx, func(ctx context.Context, tx *client.Txn) error {
		return errors.Join(tx.CompareAndSwap(ctx, taken, job.Value, nil), w.markShipped(ctx, tx, id))
	})
}

// pause reports whether the context has lasted for some time.
func pause(ctx context.Context, d time.Duration) bool {
	select {
	case <-ctx.Done():
	case <-time.After(d):
	}
	return ctx.Err() == nil
}
