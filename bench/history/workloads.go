package history

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/anodekv/anode/bench/check"
	"github.com/anodekv/anode/client"
)

// Numbers of keys per round. They are small so that transactions conflict.
const (
	registers = 24
	cells     = 12 // multi-key reads and writes
	accounts  = 16
	opening   = 100 // balance of an account that was never written
	pairs     = 4   // for each kind of write skew
	slots     = 4   // keys of a range in which at most one key may exist
	counters  = 4
	sets      = 3
	members   = 16
	lists     = 6
	// listAge is how long a list is used. Every read returns the whole list, so lists must stay
	// short.
	listAge = 3 * time.Second
)

// Workload is a kind of transaction.
type Workload struct {
	Name string
	// Share is the relative frequency.
	Share int
	do    func(*worker, context.Context)
}

// Workloads lists all workloads.
func Workloads() []Workload {
	return []Workload{
		{"registers", 30, (*worker).register},
		{"cells", 14, (*worker).cells},
		{"lists", 16, (*worker).lists},
		{"bank", 16, (*worker).bank},
		{"skew", 14, (*worker).skew},
		{"counters", 8, (*worker).increment},
		{"sets", 14, (*worker).sets},
		{"hot", 6, (*worker).hot},
		{"unequal", 14, (*worker).unequal},
	}
}

// keys makes the names of the keys of a round.
type keys struct{ round int }

func (k keys) key(kind string, n ...int) string {
	var b strings.Builder
	fmt.Fprintf(&b, "t%03d/%s", k.round, kind)
	for _, i := range n {
		fmt.Fprintf(&b, "/%02d", i)
	}
	return b.String()
}

// many returns the first n keys of a kind.
func (k keys) many(kind string, n int) (all []string) {
	for i := range n {
		all = append(all, k.key(kind, i))
	}
	return all
}

// below returns the first n keys below key i of a kind.
func (k keys) below(kind string, i, n int) []string {
	return k.many(fmt.Sprintf("%s/%02d", kind, i), n)
}

// some returns between least and most different numbers below n.
func (w *worker) some(n, least, most int) []int {
	return w.rand.Perm(n)[:least+w.rand.IntN(most-least+1)]
}

// register runs a single-key operation: get, put, put if absent, delete or compare-and-swap.
func (w *worker) register(ctx context.Context) {
	key := w.load.keys.key("r", w.rand.IntN(registers))
	switch n := w.rand.IntN(100); {
	case n < 35:
		w.get(ctx, key)
	case n < 75:
		w.run(ctx, func(ctx context.Context, r *Record) error {
			value := w.unique()
			r.Op(check.Write(key, value))
			r.Sync()
			return w.db.Put(ctx, key, w.padded(value))
		})
	case n < 78:
		w.putIf(ctx, key, nil, func(ctx context.Context, value []byte) (bool, error) {
			return w.db.PutIfAbsent(ctx, key, value)
		})
	case n < 86:
		w.run(ctx, func(ctx context.Context, r *Record) error {
			r.Op(check.Delete(key))
			r.Sync()
			return w.db.Delete(ctx, key)
		})
	default:
		w.swap(ctx, key)
	}
}

// get reads one key. The value is nil if the key is absent.
func (w *worker) get(ctx context.Context, key string) (value []byte, ok bool) {
	outcome := w.run(ctx, func(ctx context.Context, r *Record) (err error) {
		switch value, err = w.db.Get(ctx, key); {
		case errors.Is(err, client.ErrNotFound):
			value = nil
		case err != nil:
			return err
		case value == nil:
			value = []byte{}
		}
		r.Op(check.Read(key, valueOf(value)))
		return nil
	})
	return value, outcome == check.Committed
}

// swap reads a key and then compares and swaps it. It fails if the value is padded.
func (w *worker) swap(ctx context.Context, key string) {
	if old, ok := w.get(ctx, key); ok {
		w.putIf(ctx, key, old, func(ctx context.Context, value []byte) (bool, error) {
			return w.db.CompareAndSwap(ctx, key, old, value)
		})
	}
}

// putIf runs an operation that stores a value only if the key has the old one.
func (w *worker) putIf(ctx context.Context, key string, old []byte, put func(context.Context, []byte) (bool, error)) {
	w.run(ctx, func(ctx context.Context, r *Record) error {
		value := w.unique()
		r.Op(check.Read(key, valueOf(old)), check.Write(key, value))
		r.Sync()
		stored, err := put(ctx, []byte(value))
		if err == nil && !stored {
			r.Reset() // the value that it found is unknown
		}
		return err
	})
}

// cells reads some keys and writes some others, usually on several shards.
func (w *worker) cells(ctx context.Context) {
	all := w.load.keys.many("c", cells)
	read := func(ctx context.Context, t tx, least, most int) error {
		for _, i := range w.some(cells, least, most) {
			if _, err := t.read(ctx, all[i]); err != nil {
				return err
			}
		}
		return nil
	}
	if w.chance(0.25) {
		w.view(ctx, func(ctx context.Context, t tx) error { return read(ctx, t, 2, 4) })
		return
	}
	w.update(ctx, func(ctx context.Context, t tx) error {
		if err := read(ctx, t, 0, 3); err != nil {
			return err
		}
		for _, i := range w.some(cells, 1, 3) {
			if w.chance(0.1) {
				if err := t.remove(ctx, all[i]); err != nil {
					return err
				}
			} else if err := t.write(ctx, all[i], w.unique()); err != nil {
				return err
			}
		}
		return nil
	})
}

// lists appends to or reads some lists. Half of the appends read the lists before.
func (w *worker) lists(ctx context.Context) {
	generation := int(time.Since(w.load.began) / listAge)
	var names []string
	for _, i := range w.some(lists, 1, 3) {
		names = append(names, w.load.keys.key("l", generation, i))
	}
	if w.chance(0.3) {
		w.viewKeys(ctx, names)
		return
	}
	if w.chance(0.5) {
		w.update(ctx, func(ctx context.Context, t tx) error {
			for _, name := range names {
				token := w.unique()
				t.record.Op(check.Append(name, token))
				if err := t.Append(ctx, name, []byte(" "+token)); err != nil {
					return err
				}
			}
			return nil
		})
		return
	}
	w.update(ctx, func(ctx context.Context, t tx) error {
		values, err := t.read(ctx, names...)
		if err != nil {
			return err
		}
		for i, name := range names {
			token := w.unique()
			t.record.Op(check.Append(name, token))
			if err := t.Put(ctx, name, []byte(strings.TrimSpace(values[i].Data+" "+token))); err != nil {
				return err
			}
		}
		return nil
	})
}

// increment adds one to a counter. It detects requests that are executed twice.
func (w *worker) increment(ctx context.Context) {
	key := w.load.keys.key("n", w.rand.IntN(counters))
	w.update(ctx, func(ctx context.Context, t tx) error {
		values, err := t.read(ctx, key)
		if err != nil {
			return err
		}
		n, err := check.Decimal(values[0])
		if err != nil {
			return err
		}
		return t.write(ctx, key, strconv.FormatInt(n+1, 10))
	})
}

// sets adds a member to a set, removes one, or scans the set.
func (w *worker) sets(ctx context.Context) {
	set := w.rand.IntN(sets)
	all := w.load.keys.below("m", set, members)
	key := all[w.rand.IntN(members)]
	switch n := w.rand.IntN(100); {
	case n < 35:
		w.update(ctx, func(ctx context.Context, t tx) error { return t.write(ctx, key, w.unique()) })
	case n < 60:
		w.update(ctx, func(ctx context.Context, t tx) error { return t.remove(ctx, key) })
	default:
		o := client.ScanOptions{Prefix: w.load.keys.key("m", set) + "/", Reverse: w.chance(0.3)}
		if w.chance(0.3) {
			o.Limit = 1 + w.rand.IntN(6)
		}
		w.view(ctx, func(ctx context.Context, t tx) error {
			_, err := t.scan(ctx, o, all)
			return err
		})
	}
}

// hot runs long transactions on one key with high contention.
func (w *worker) hot(ctx context.Context) {
	hot, others := w.load.keys.key("h"), w.load.keys.many("i", 4)
	long := w.chance(0.3)
	w.update(ctx, func(ctx context.Context, t tx) error {
		if _, err := t.read(ctx, hot); err != nil {
			return err
		}
		if long {
			time.Sleep(time.Duration(20+w.rand.IntN(180)) * time.Millisecond)
			if _, err := t.read(ctx, others[w.rand.IntN(len(others))]); err != nil {
				return err
			}
		}
		if err := t.write(ctx, others[w.rand.IntN(len(others))], w.unique()); err != nil {
			return err
		}
		return t.write(ctx, hot, w.unique())
	})
}
