package history

import (
	"context"
	"strconv"
	"sync"
	"time"

	"github.com/anodekv/anode/bench/check"
	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/internal/base/wait"
)

// Progress. Slow and quick transactions share a few keys. Under faults they are one workload among
// others. In a calm load the quick ones do not stop until the slow ones have ended, so these never
// find a gap, and each transaction must commit.

const (
	busyKeys = 6
	slowWork = 40 * time.Millisecond
	// Bounds of each transaction in a calm load. They allow for a busy machine, on which turns end
	// before their transactions.
	calmTimeout = 30 * time.Second
	calmRuns    = 20
	// calmRepeats is how often each slow transaction must commit.
	calmRepeats = 3
)

var (
	slowKinds  = []func(*worker, context.Context){(*worker).readLong, (*worker).writeSlowly, (*worker).scanAndWrite}
	quickKinds = []func(*worker, context.Context){(*worker).overwrite, (*worker).addToBoth}
)

// unequal runs a slow or a quick transaction.
func (w *worker) unequal(ctx context.Context) {
	kinds := quickKinds
	if w.chance(0.2) {
		kinds = slowKinds
	}
	kinds[w.rand.IntN(len(kinds))](w, ctx)
}

// runCalm runs a calm load. It ends by itself.
func (l *Load) runCalm(ctx context.Context) {
	ctx, stop := context.WithCancel(ctx)
	newWorker := func(i int) *worker {
		w := l.worker(l.dbs[i%len(l.dbs)])
		w.timeout = calmTimeout
		return w
	}
	// Shards may still bar this host for the locks that crashed clients have left.
	first := newWorker(0)
	first.timeout = lastTimeout
	first.update(ctx, first.scanThenWrite)
	var quick, slow sync.WaitGroup
	for i := range l.spec.Workers {
		quick.Go(func() {
			for w := newWorker(i); wait.Sleep(ctx, l.spec.Pause); {
				quickKinds[i%len(quickKinds)](w, ctx)
			}
		})
	}
	for i, do := range slowKinds {
		slow.Go(func() {
			for w, n := newWorker(i), int64(0); n < calmRepeats && w.commits == n; n++ {
				do(w, ctx)
			}
		})
	}
	slow.Wait()
	stop()
	quick.Wait()
}

// persist runs a transaction. In a calm load every error is a violation, also a denial.
// committed, if it is not nil, gets the last run.
func (w *worker) persist(ctx context.Context, name string, do func(context.Context, tx) error, committed func(tx)) {
	w.run(ctx, func(ctx context.Context, r *Record) error {
		var last tx
		err := w.db.Update(ctx, func(ctx context.Context, t *client.Txn) error {
			r.Reset()
			defer r.Sync()
			last = tx{t, r, w}
			return do(ctx, last)
		}, client.Attempts(calmRuns))
		if err == nil && committed != nil {
			committed(last)
		} else if err != nil && w.load.spec.Calm {
			w.load.recorder.Violation("client %d: no progress without faults: %s: %v", w.client, name, err)
		}
		return err
	})
}

// busyKey prefers the first key, so that it changes during each run of a slow transaction.
func (w *worker) busyKey() string { return w.load.keys.key("b", w.rand.IntN(2)*w.rand.IntN(busyKeys)) }

func (w *worker) scanSlowly(ctx context.Context, t tx) error {
	_, err := t.scan(ctx, client.ScanOptions{Prefix: w.load.keys.key("b") + "/"}, w.load.keys.many("b", busyKeys))
	wait.Sleep(ctx, slowWork)
	return err
}

// readLong also reads a key of another workload, and another one in each run.
func (w *worker) readLong(ctx context.Context) {
	w.persist(ctx, "a long reader", func(ctx context.Context, t tx) error {
		err := w.scanSlowly(ctx, t)
		if err == nil {
			_, err = t.read(ctx, w.load.keys.key("c", w.rand.IntN(cells)))
		}
		return err
	}, nil)
}

func (w *worker) writeSlowly(ctx context.Context) {
	key := w.load.keys.key("b", 0)
	w.persist(ctx, "a slow writer", func(ctx context.Context, t tx) error {
		if _, err := t.read(ctx, key); err != nil {
			return err
		}
		wait.Sleep(ctx, slowWork)
		return t.write(ctx, key, w.unique())
	}, nil)
}

func (w *worker) scanAndWrite(ctx context.Context) {
	w.persist(ctx, "a writer that has scanned", w.scanThenWrite, nil)
}

func (w *worker) scanThenWrite(ctx context.Context, t tx) error {
	if err := w.scanSlowly(ctx, t); err != nil {
		return err
	}
	return t.write(ctx, w.busyKey(), w.unique())
}

// overwrite writes a key, half of the time without reading it.
func (w *worker) overwrite(ctx context.Context) {
	key, reads := w.busyKey(), w.chance(0.5)
	w.persist(ctx, "a quick writer", func(ctx context.Context, t tx) error {
		if reads {
			if _, err := t.read(ctx, key); err != nil {
				return err
			}
		}
		return t.write(ctx, key, w.unique())
	}, nil)
}

// addToBoth adds to two counters, which must stay equal. A history cannot say what an addition with
// an unknown outcome has written, so only a calm load records its counters, and has its own.
func (w *worker) addToBoth(ctx context.Context) {
	both := w.load.keys.many("p", 2)
	if w.load.spec.Calm {
		both = w.load.keys.many("q", 2)
	}
	key := w.load.keys.key("c", w.rand.IntN(cells))
	w.persist(ctx, "an addition", func(ctx context.Context, t tx) error {
		for _, counter := range both {
			if err := t.Add(ctx, counter, 1); err != nil {
				return err
			}
		}
		return t.write(ctx, key, w.unique())
	}, func(t tx) {
		sum, before := t.Sum(both[0]), check.Absent
		if other := t.Sum(both[1]); other != sum {
			w.load.recorder.Violation("client %d: the counters %q are %d and %d", w.client, both, sum, other)
		}
		if sum > 1 {
			before = check.Of(strconv.FormatInt(sum-1, 10))
		}
		if w.load.spec.Calm {
			t.record.Op(check.Read(both[0], before), check.Write(both[0], strconv.FormatInt(sum, 10)))
		}
	})
}
