package history

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"github.com/anodekv/anode/bench/check"
	"github.com/anodekv/anode/client"
)

const (
	// queryTimeout bounds a query for the outcome of a transaction.
	queryTimeout = 15 * time.Second
	// maxLate is how long after its deadline a call may return. The machine may be overloaded.
	maxLate = 15 * time.Second
	// paddedShare is the share of the values that are padded to several datagrams, and maxPadding
	// the size of the padding.
	paddedShare = 0.03
	maxPadding  = 60_000
	// paddingMark separates a value from its padding. The history omits the padding.
	paddingMark = "|"
)

// worker is one client of the history: it runs one transaction at a time.
type worker struct {
	load    *Load
	db      *client.Client
	client  int
	rand    *rand.Rand
	written int
	commits int64
	timeout time.Duration // of each transaction
	queries float64       // share of the unknown outcomes that are queried
}

// unique returns a value that no other client writes.
func (w *worker) unique() string {
	w.written++
	return fmt.Sprintf("c%d-%d", w.client, w.written)
}

func (w *worker) chance(p float64) bool { return w.rand.Float64() < p }

// padded returns the bytes to store for a value.
func (w *worker) padded(value string) []byte {
	if w.load.spec.SmallValues || !w.chance(paddedShare) {
		return []byte(value)
	}
	return []byte(value + paddingMark + strings.Repeat("x", w.rand.IntN(maxPadding)))
}

// valueOf returns a stored value without its padding, and without the space at the beginning of a
// list.
func valueOf(b []byte) check.Value {
	if b == nil {
		return check.Absent
	}
	value, _, _ := strings.Cut(string(b), paddingMark)
	return check.Of(strings.TrimPrefix(value, " "))
}

// run runs and records one transaction.
func (w *worker) run(ctx context.Context, do func(context.Context, *Record) error) check.Outcome {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), w.timeout)
	defer cancel()
	t := w.load.recorder.Begin(w.client)
	began := time.Now()
	err := do(ctx, t)
	if late := time.Since(began) - w.timeout; late > maxLate {
		w.load.recorder.Violation("client %d: a call returned %v after its deadline: %v", w.client, late, err)
	}
	outcome := w.outcome(ctx, err)
	t.End(outcome)
	switch outcome {
	case check.Committed:
		w.commits++
		w.load.count(Tally{Committed: 1})
	case check.Aborted:
		w.load.count(Tally{Aborted: 1})
	default:
		w.load.count(Tally{Unknown: 1})
	}
	return outcome
}

// outcome returns the outcome of a transaction that returned err. It queries some of the unknown
// outcomes.
func (w *worker) outcome(ctx context.Context, err error) check.Outcome {
	var failed *client.Error
	switch {
	case err == nil:
		return check.Committed
	case !expected(err):
		w.load.recorder.Violation("client %d: unexpected error: %v", w.client, err)
		return check.Unknown
	case !errors.Is(err, client.ErrOutcomeUnknown):
		return check.Aborted
	case !errors.As(err, &failed) || !w.chance(w.queries):
		return check.Unknown
	}
	query, cancel := context.WithTimeout(context.WithoutCancel(ctx), queryTimeout)
	defer cancel()
	w.load.count(Tally{Queried: 1})
	switch known, err := w.db.Outcome(query, failed.Txn); {
	case err != nil || known == client.Pending:
		return check.Unknown
	case known == client.Committed:
		return check.Committed
	default:
		return check.Aborted
	}
}

// expected reports whether a cluster under faults may return err.
func expected(err error) bool {
	return slices.ContainsFunc([]error{client.ErrConflict, client.ErrUnavailable,
		client.ErrDataLoss, client.ErrOutcomeUnknown, client.ErrOverloaded,
		client.ErrTooOld, client.ErrClock, context.Canceled, context.DeadlineExceeded}, func(e error) bool { return errors.Is(err, e) })
}

// tx is an SDK transaction whose operations are recorded.
type tx struct {
	*client.Txn
	record *Record
	w      *worker
}

// update runs a read-write transaction.
func (w *worker) update(ctx context.Context, do func(context.Context, tx) error) check.Outcome {
	return w.run(ctx, func(ctx context.Context, r *Record) error {
		return w.db.Update(ctx, func(ctx context.Context, t *client.Txn) error {
			r.Reset() // a previous attempt had no effect
			err := do(ctx, tx{t, r, w})
			r.Sync()
			return err
		})
	})
}

// view runs a read-only transaction.
func (w *worker) view(ctx context.Context, do func(context.Context, tx) error) check.Outcome {
	return w.run(ctx, func(ctx context.Context, r *Record) error {
		return w.db.View(ctx, func(ctx context.Context, t *client.Txn) error {
			r.Reset()
			return do(ctx, tx{t, r, w})
		})
	})
}

// viewKeys reads keys in one read-only transaction.
func (w *worker) viewKeys(ctx context.Context, keys []string) (values []check.Value, ok bool) {
	outcome := w.view(ctx, func(ctx context.Context, t tx) (err error) {
		values, err = t.read(ctx, keys...)
		return err
	})
	return values, outcome == check.Committed
}

// read reads several keys at once.
func (t tx) read(ctx context.Context, keys ...string) ([]check.Value, error) {
	raw, err := t.GetAll(ctx, keys...)
	if err != nil {
		return nil, err
	}
	values := make([]check.Value, len(keys))
	for i, b := range raw {
		values[i] = valueOf(b)
		t.record.Op(check.Read(keys[i], values[i]))
	}
	return values, nil
}

// write writes a value without reading the key.
func (t tx) write(ctx context.Context, key, value string) error {
	t.record.Op(check.Write(key, value))
	return t.Put(ctx, key, t.w.padded(value))
}

func (t tx) remove(ctx context.Context, key string) error {
	t.record.Op(check.Delete(key))
	return t.Delete(ctx, key)
}

// scan scans a prefix. universe lists all keys that can exist there: those that the scan passed and
// did not return are recorded as absent. With a limit, the keys behind the last one returned are
// not recorded.
func (t tx) scan(ctx context.Context, o client.ScanOptions, universe []string) (map[string]check.Value, error) {
	seen := map[string]check.Value{}
	last := ""
	for pair, err := range t.Scan(ctx, o) {
		if err != nil {
			return nil, err
		}
		if !slices.Contains(universe, pair.Key) {
			t.w.load.recorder.Violation("client %d: a scan of %q returned key %q, which was never written", t.w.client, o.Prefix, pair.Key)
		}
		seen[pair.Key], last = valueOf(pair.Value), pair.Key
	}
	cut := o.Limit > 0 && len(seen) == o.Limit
	for _, key := range universe {
		if behind := key > last && !o.Reverse || key < last && o.Reverse; !cut || !behind {
			t.record.Op(check.Read(key, seen[key]))
		}
	}
	return seen, nil
}
