package programs

import (
	"context"
	"strconv"
	"strings"
	"time"

	"github.com/anodekv/anode/bench/check"
	"github.com/anodekv/anode/internal/env"
)

// Workload is a kind of transaction.
type Workload struct {
	Name string
	// Share is the relative frequency.
	Share int
	Do    func(*Worker, context.Context)
}

// All lists all workloads.
func All() []Workload {
	return []Workload{
		{"registers", 30, (*Worker).register},
		{"cells", 14, (*Worker).cells},
		{"lists", 16, (*Worker).lists},
		{"bank", 16, (*Worker).bank},
		{"skew", 14, (*Worker).skew},
		{"counters", 8, (*Worker).increment},
		{"sets", 14, (*Worker).sets},
		{"hot", 6, (*Worker).hot},
		{"unequal", 14, (*Worker).unequal},
		{"wander", 10, (*Worker).wander},
	}
}

// cells reads some keys and writes some others, usually on several shards.
func (w *Worker) cells(ctx context.Context) {
	all := w.Keys.Many(Cell, w.Keys.Cells)
	read := func(ctx context.Context, t Tx, least, most int) error {
		for _, i := range w.some(w.Keys.Cells, least, most) {
			if _, err := t.Read(ctx, all[i]); err != nil {
				return err
			}
		}
		return nil
	}
	if w.Chance(0.25) {
		w.View(ctx, func(ctx context.Context, t Tx) error { return read(ctx, t, 2, 4) })
		return
	}
	w.Update(ctx, func(ctx context.Context, t Tx) error {
		if err := read(ctx, t, 0, 3); err != nil {
			return err
		}
		for _, i := range w.some(w.Keys.Cells, 1, 3) {
			if w.Chance(0.1) {
				if err := t.remove(ctx, all[i]); err != nil {
					return err
				}
			} else if err := t.Write(ctx, all[i], w.Unique()); err != nil {
				return err
			}
		}
		return nil
	})
}

// lists appends to or reads some lists. Half of the appends read the lists before.
func (w *Worker) lists(ctx context.Context) {
	var names []string
	for _, i := range w.some(w.Keys.Lists, 1, 3) {
		names = append(names, w.Keys.Key(List, w.Generation, i))
	}
	if w.Chance(0.3) {
		w.ViewKeys(ctx, names...)
		return
	}
	if w.Chance(0.5) {
		w.Update(ctx, func(ctx context.Context, t Tx) error {
			for _, name := range names {
				token := w.Unique()
				t.Record.Op(check.Append(name, token))
				if err := t.Append(ctx, name, []byte(" "+token)); err != nil {
					return err
				}
			}
			return nil
		})
		return
	}
	w.Update(ctx, func(ctx context.Context, t Tx) error {
		values, err := t.Read(ctx, names...)
		if err != nil {
			return err
		}
		for i, name := range names {
			token := w.Unique()
			t.Record.Op(check.Append(name, token))
			if err := t.Put(ctx, name, []byte(strings.TrimSpace(values[i].Data+" "+token))); err != nil {
				return err
			}
		}
		return nil
	})
}

// increment adds one to a counter. It detects requests that are executed twice.
func (w *Worker) increment(ctx context.Context) {
	key := w.Keys.Key(Counter, w.Rand.IntN(w.Keys.Counters))
	w.Update(ctx, func(ctx context.Context, t Tx) error {
		values, err := t.Read(ctx, key)
		if err != nil {
			return err
		}
		n, err := check.Decimal(values[0])
		if err != nil {
			return err
		}
		return t.Write(ctx, key, strconv.FormatInt(n+1, 10))
	})
}

// sets adds a member to a set, removes one, or scans the set.
func (w *Worker) sets(ctx context.Context) {
	key := w.Keys.Key(Set, w.Rand.IntN(w.Keys.Sets), w.Rand.IntN(w.Keys.Members))
	switch n := w.Rand.IntN(100); {
	case n < 35:
		w.Update(ctx, func(ctx context.Context, t Tx) error { return t.Write(ctx, key, w.Unique()) })
	case n < 60:
		w.Update(ctx, func(ctx context.Context, t Tx) error { return t.remove(ctx, key) })
	default:
		o, all := w.anyScan()
		w.View(ctx, func(ctx context.Context, t Tx) error {
			_, err := t.scan(ctx, o, all)
			return err
		})
	}
}

// hot runs long transactions on one key with high contention.
func (w *Worker) hot(ctx context.Context) {
	hot, others := w.Keys.Key(Hot), w.Keys.Many(BesideHot, besideHot)
	long := w.Chance(0.3)
	w.Update(ctx, func(ctx context.Context, t Tx) error {
		if _, err := t.Read(ctx, hot); err != nil {
			return err
		}
		if long {
			env.Sleep(ctx, w.Env, time.Duration(20+w.Rand.IntN(180))*time.Millisecond)
			if _, err := t.Read(ctx, others[w.Rand.IntN(len(others))]); err != nil {
				return err
			}
		}
		if err := t.Write(ctx, others[w.Rand.IntN(len(others))], w.Unique()); err != nil {
			return err
		}
		return t.Write(ctx, hot, w.Unique())
	})
}
