package programs

import (
	"context"
	"errors"

	"github.com/anodekv/anode/bench/check"
	"github.com/anodekv/anode/client"
)

// AnyRegister draws the key of a register.
func (w *Worker) AnyRegister() string { return w.Keys.Key(Register, w.Rand.IntN(w.Keys.Registers)) }

// register runs a single-key operation: get, put, put if absent, delete or compare-and-swap.
func (w *Worker) register(ctx context.Context) {
	key := w.AnyRegister()
	switch n := w.Rand.IntN(100); {
	case n < 35:
		w.Get(ctx, key)
	case n < 75:
		w.Put(ctx, key)
	case n < 78:
		w.swap(ctx, key, nil)
	case n < 86:
		w.remove(ctx, key)
	default:
		if old, ok := w.Get(ctx, key); ok {
			w.swap(ctx, key, old)
		}
	}
}

// Get reads one key. The value is nil if the key is absent.
func (w *Worker) Get(ctx context.Context, key string) (value []byte, ok bool) {
	ok = w.Run(ctx, func(ctx context.Context, r Record) (err error) {
		value, err = w.fetch(ctx, key)
		seen := ValueOf(value)
		r.Used(Use{Kind: UseGet, Keys: []string{key}, Values: []check.Value{seen}, Answered: err == nil})
		if err == nil {
			r.Op(check.Read(key, seen))
		}
		return err
	})
	return value, ok
}

// fetch reads a key with one of the two calls that need no transaction.
func (w *Worker) fetch(ctx context.Context, key string) ([]byte, error) {
	if w.Chance(0.2) {
		values, err := w.DB.GetMulti(ctx, key)
		if err != nil {
			return nil, err
		}
		return values[0], nil
	}
	value, err := w.DB.Get(ctx, key)
	if errors.Is(err, client.ErrNotFound) {
		return nil, nil
	}
	return append([]byte{}, value...), err
}

// Put gives a key a new value, and reports whether that has committed.
func (w *Worker) Put(ctx context.Context, key string) bool {
	if w.OnlyUpdates {
		return w.Update(ctx, func(ctx context.Context, t Tx) error { return t.Write(ctx, key, w.Unique()) })
	}
	return w.Run(ctx, func(ctx context.Context, r Record) error {
		value := w.Unique()
		r.Op(check.Write(key, value))
		if err := r.Seal(ctx, nil); err != nil {
			return err
		}
		return w.DB.Put(ctx, key, w.padded(value))
	})
}

func (w *Worker) remove(ctx context.Context, key string) {
	if w.OnlyUpdates {
		w.Update(ctx, func(ctx context.Context, t Tx) error { return t.remove(ctx, key) })
		return
	}
	w.Run(ctx, func(ctx context.Context, r Record) error {
		r.Op(check.Delete(key))
		if err := r.Seal(ctx, nil); err != nil {
			return err
		}
		return w.DB.Delete(ctx, key)
	})
}

// swap stores a new value only if the key has an old one, or is absent if that is nil.
func (w *Worker) swap(ctx context.Context, key string, old []byte) {
	w.Run(ctx, func(ctx context.Context, r Record) error {
		stored, err := w.trySwap(ctx, r, key, old)
		if err == nil && !stored || errors.Is(err, client.ErrConditionFailed) {
			r.Reset() // the value that it found is unknown
			return nil
		}
		return err
	})
}

func (w *Worker) trySwap(ctx context.Context, r Record, key string, old []byte) (stored bool, err error) {
	next := func() []byte {
		value := w.Unique()
		r.Op(check.Read(key, ValueOf(old)), check.Write(key, value))
		return w.padded(value)
	}
	if w.OnlyUpdates {
		err = w.DB.Update(ctx, w.recording(r, func(ctx context.Context, t Tx) error { return t.CompareAndSwap(ctx, key, old, next()) }))
		return err == nil, err
	}
	value := next()
	if err := r.Seal(ctx, nil); err != nil {
		return false, err
	}
	if old == nil {
		return w.DB.PutIfAbsent(ctx, key, value)
	}
	return w.DB.CompareAndSwap(ctx, key, old, value)
}

// ViewInSteps reads one key after the other in one transaction. It reports whether that has
// committed, and has found all of them.
func (w *Worker) ViewInSteps(ctx context.Context, keys ...string) (found bool) {
	committed := w.View(ctx, func(ctx context.Context, t Tx) error {
		found = true
		for _, key := range keys {
			values, err := t.Read(ctx, key)
			if err != nil {
				return err
			}
			found = found && values[0].Present
		}
		return nil
	})
	return committed && found
}

// Inspect reads a register, or scans all, in a transaction that writes nothing.
func (w *Worker) Inspect(ctx context.Context, key string) {
	run := w.View
	if w.Chance(0.3) {
		run = w.Update
	}
	run(ctx, func(ctx context.Context, t Tx) (err error) {
		if w.Chance(0.5) {
			_, err = t.Read(ctx, key)
		} else {
			_, err = t.scan(ctx, client.ScanOptions{Prefix: w.Keys.Key(Register) + "/"}, w.Keys.Many(Register, w.Keys.Registers))
		}
		return err
	})
}
