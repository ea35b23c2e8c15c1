package programs

import (
	"context"
	"slices"
	"strings"

	"github.com/anodekv/anode/bench/check"
	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/client/extra"
)

// Tx is a transaction of the SDK whose operations are recorded.
type Tx struct {
	*client.Txn
	Record Record
	w      *Worker
}

// Update runs a transaction that may write, and reports whether it has committed.
func (w *Worker) Update(ctx context.Context, do func(context.Context, Tx) error) bool {
	return w.Run(ctx, func(ctx context.Context, r Record) error {
		return w.DB.Update(ctx, w.recording(r, do), r.Options(false)...)
	})
}

// View runs a transaction that only reads, and reports whether it has committed.
func (w *Worker) View(ctx context.Context, do func(context.Context, Tx) error) bool {
	return w.Run(ctx, func(ctx context.Context, r Record) error {
		return w.DB.View(ctx, w.recording(r, do), r.Options(true)...)
	})
}

// recording returns a function for the SDK that records each attempt of do.
func (w *Worker) recording(r Record, do func(context.Context, Tx) error) func(context.Context, *client.Txn) error {
	return func(ctx context.Context, t *client.Txn) error {
		r.Reset()
		if w.Unobserved != nil && w.Unobserved() {
			extra.Of(t).SetUnobserved()
		}
		if err := do(ctx, Tx{t, r, w}); err != nil {
			return err
		}
		return r.Seal(ctx, t)
	}
}

// ViewKeys reads keys in one transaction.
func (w *Worker) ViewKeys(ctx context.Context, keys ...string) (values []check.Value, ok bool) {
	ok = w.View(ctx, func(ctx context.Context, t Tx) (err error) {
		values, err = t.Read(ctx, keys...)
		return err
	})
	return values, ok
}

// Read reads several keys at once.
func (t Tx) Read(ctx context.Context, keys ...string) ([]check.Value, error) {
	values, err := t.Peek(ctx, keys...)
	for i, v := range values {
		t.Record.Op(check.Read(keys[i], v))
	}
	return values, err
}

// Peek is Read for keys that the history omits.
func (t Tx) Peek(ctx context.Context, keys ...string) ([]check.Value, error) {
	raw, err := t.GetAll(ctx, keys...)
	values := ValuesOf(raw)
	t.Record.Used(Use{Kind: UseRead, Keys: keys, Values: values, Answered: err == nil})
	return values, err
}

// Write writes a value without reading the key.
func (t Tx) Write(ctx context.Context, key, value string) error {
	t.Record.Op(check.Write(key, value))
	return t.Put(ctx, key, t.w.padded(value))
}

func (t Tx) remove(ctx context.Context, key string) error {
	t.Record.Op(check.Delete(key))
	return t.Delete(ctx, key)
}

// scan scans a prefix. universe lists all keys that can exist there: those that the scan passed and
// did not return are recorded as absent. With a limit, the keys behind the last one returned are
// not recorded.
func (t Tx) scan(ctx context.Context, o client.ScanOptions, universe []string) (map[string]check.Value, error) {
	return t.scanWith(ctx, o, universe, func() error { return nil })
}

// scanWith is scan with a further step after the first key.
func (t Tx) scanWith(ctx context.Context, o client.ScanOptions, universe []string, step func() error) (map[string]check.Value, error) {
	use := Use{Kind: UseScan, Prefix: o.Prefix}
	seen := map[string]check.Value{}
	last, count := "", 0
	for pair, err := range t.Scan(ctx, o) {
		if err != nil {
			t.Record.Used(use)
			for i, key := range use.Keys { // the function has seen these
				t.Record.Op(check.Read(key, use.Values[i]))
			}
			return nil, err
		}
		if count == 0 {
			if err := step(); err != nil {
				t.Record.Used(use)
				return nil, err
			}
		} else if !behind(o, pair.Key, last) {
			t.w.Violation("a scan of %q returned %q after %q", o.Prefix, pair.Key, last)
		}
		last = pair.Key
		count++
		if strings.Contains(pair.Key, FillerMark) {
			continue
		}
		if !slices.Contains(universe, pair.Key) {
			t.w.Violation("a scan of %q returned key %q, which was never written", o.Prefix, pair.Key)
		}
		seen[pair.Key] = ValueOf(pair.Value)
		use.Keys, use.Values = append(use.Keys, pair.Key), append(use.Values, seen[pair.Key])
	}
	use.Answered = true
	t.Record.Used(use)
	cut := o.Limit > 0 && count == o.Limit
	for _, key := range universe {
		if !cut || !behind(o, key, last) {
			t.Record.Op(check.Read(key, seen[key]))
		}
	}
	return seen, nil
}

// behind reports whether a scan reaches a key after another one.
func behind(o client.ScanOptions, key, other string) bool {
	if o.Reverse {
		return key < other
	}
	return key > other
}
