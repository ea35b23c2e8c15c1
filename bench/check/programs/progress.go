package programs

import (
	"context"
	"strconv"
	"time"

	"github.com/anodekv/anode/bench/check"
	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/internal/env"
)

// Progress. Slow and quick transactions share a few keys. Under faults they are one workload among
// others. In a calm load the quick ones do not stop until the slow ones have ended, so these never
// find a gap, and each transaction must commit.

// slowWork is for how long a slow transaction works between its reads and its commit.
const slowWork = 40 * time.Millisecond

// The kinds of transactions that must make progress beside each other.
var (
	Slow  = []func(*Worker, context.Context){(*Worker).readLong, (*Worker).writeSlowly, (*Worker).scanAndWrite}
	Quick = []func(*Worker, context.Context){(*Worker).overwrite, (*Worker).AddToBoth}
)

// unequal runs a slow or a quick transaction.
func (w *Worker) unequal(ctx context.Context) {
	kinds := Quick
	if w.Chance(0.2) {
		kinds = Slow
	}
	kinds[w.Rand.IntN(len(kinds))](w, ctx)
}

// persist runs a transaction. In a calm load every error is a violation, also a denial.
// committed, if it is not nil, gets the last attempt.
func (w *Worker) persist(ctx context.Context, name string, do func(context.Context, Tx) error, committed func(Tx)) {
	w.Run(ctx, func(ctx context.Context, r Record) error {
		var last Tx
		err := w.DB.Update(ctx, w.recording(r, func(ctx context.Context, t Tx) error {
			last = t
			return do(ctx, t)
		}), client.Attempts(w.Attempts))
		if err == nil && committed != nil {
			committed(last)
		} else if err != nil && w.Calm {
			w.Violation("no progress without faults: %s: %v", name, err)
		}
		return err
	})
}

// busyKey prefers the first key, so that it changes during each attempt of a slow transaction.
func (w *Worker) busyKey() string { return w.Keys.Key(Busy, w.Rand.IntN(2)*w.Rand.IntN(busyKeys)) }

func (w *Worker) scanBusy(ctx context.Context, t Tx) error {
	_, err := t.scan(ctx, client.ScanOptions{Prefix: w.Keys.Key(Busy) + "/"}, w.Keys.Many(Busy, busyKeys))
	return err
}

func (w *Worker) scanSlowly(ctx context.Context, t Tx) error {
	err := w.scanBusy(ctx, t)
	env.Sleep(ctx, w.Env, slowWork)
	return err
}

// readLong also reads a key of another workload, and another one in each attempt.
func (w *Worker) readLong(ctx context.Context) {
	w.persist(ctx, "a long reader", func(ctx context.Context, t Tx) error {
		err := w.scanSlowly(ctx, t)
		if err == nil {
			_, err = t.Read(ctx, w.Keys.Key(Cell, w.Rand.IntN(w.Keys.Cells)))
		}
		return err
	}, nil)
}

func (w *Worker) writeSlowly(ctx context.Context) {
	key := w.Keys.Key(Busy, 0)
	w.persist(ctx, "a slow writer", func(ctx context.Context, t Tx) error {
		if _, err := t.Read(ctx, key); err != nil {
			return err
		}
		env.Sleep(ctx, w.Env, slowWork)
		return t.Write(ctx, key, w.Unique())
	}, nil)
}

func (w *Worker) scanAndWrite(ctx context.Context) {
	w.persist(ctx, "a writer that has scanned", w.scanThenWrite, nil)
}

// UseAllShards runs a transaction in which all shards take part, and reports whether it commits.
func (w *Worker) UseAllShards(ctx context.Context) bool {
	return w.Update(ctx, func(ctx context.Context, t Tx) error {
		if err := w.scanBusy(ctx, t); err != nil {
			return err
		}
		return t.Write(ctx, w.busyKey(), w.Unique())
	})
}

func (w *Worker) scanThenWrite(ctx context.Context, t Tx) error {
	if err := w.scanSlowly(ctx, t); err != nil {
		return err
	}
	return t.Write(ctx, w.busyKey(), w.Unique())
}

// overwrite writes a key, half of the time without reading it.
func (w *Worker) overwrite(ctx context.Context) {
	key, reads := w.busyKey(), w.Chance(0.5)
	w.persist(ctx, "a quick writer", func(ctx context.Context, t Tx) error {
		if reads {
			if _, err := t.Read(ctx, key); err != nil {
				return err
			}
		}
		return t.Write(ctx, key, w.Unique())
	}, nil)
}

// AddToBoth adds to two counters, which must stay equal. A history cannot say what an addition with
// an unknown outcome has written, so only a calm load records its counters, and has its own.
func (w *Worker) AddToBoth(ctx context.Context) {
	both := w.Keys.Many(Sum, 2)
	if w.Calm {
		both = w.Keys.Many(CalmSum, 2)
	}
	key := w.Keys.Key(Cell, w.Rand.IntN(w.Keys.Cells))
	w.persist(ctx, "an addition", func(ctx context.Context, t Tx) error {
		t.Record.Used(Use{Kind: UseWrite, Keys: both})
		for _, counter := range both {
			if err := t.Add(ctx, counter, 1); err != nil {
				return err
			}
		}
		return t.Write(ctx, key, w.Unique())
	}, func(t Tx) {
		sum, before := t.Sum(both[0]), check.Absent
		if other := t.Sum(both[1]); other != sum && (w.Calm || w.Recorder.Damage() == Intact) {
			w.Violation("the counters %q are %d and %d", both, sum, other)
		}
		if sum > 1 {
			before = check.Of(strconv.FormatInt(sum-1, 10))
		}
		if w.Calm {
			t.Record.Op(check.Read(both[0], before), check.Write(both[0], strconv.FormatInt(sum, 10)))
		}
	})
}
