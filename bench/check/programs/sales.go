package programs

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/anodekv/anode/bench/check"
)

// In a rush, many workers write one key and a few others at the same time. So its shard votes last,
// or hands uncommitted values on.
//
// Most rushes are sales: each adds 1 to the total of a shop, and to one of its tills. A reader that
// gets another total than the sum of the tills has half of a transaction, or a value that was never
// committed. Unlike the history, that check also holds for readers of what a power loss takes.

const (
	// Rushes is the number of kinds of rushes.
	Rushes = 5
	// The sales of one shop are mostly additions, and those of the other one pipelined.
	addingShop, pipelinedShop = 0, 1
	tills                     = 12
)

// errUnbalanced ends a function that has read a wrong total. The SDK must never let it out.
var errUnbalanced = errors.New("the total is not the sum of the tills")

// Shop returns the key of a total, and then those of its tills.
func (k Keys) Shop(n int) []string { return k.Below(Sales, n, 1+tills) }

// Rush runs one transaction of a kind of rush.
func (w *Worker) Rush(ctx context.Context, kind int) {
	beside := w.Keys.Key(Cell, w.Rand.IntN(w.Keys.Cells))
	switch kind {
	case addingShop, pipelinedShop:
		w.UseShop(ctx, kind)
	case 2:
		w.Update(ctx, func(ctx context.Context, t Tx) error {
			return cmp.Or(t.Write(ctx, beside, w.Unique()), t.Write(ctx, w.Keys.Key(Hot), w.Unique()))
		})
	case 3:
		w.Update(ctx, func(ctx context.Context, t Tx) error {
			list, token := w.Keys.Key(List, w.Generation, 0), w.Unique()
			t.Record.Op(check.Append(list, token))
			return cmp.Or(t.Append(ctx, list, []byte(" "+token)), t.change(ctx, beside))
		})
	default:
		w.pipelined(ctx, func(ctx context.Context, t Tx) error {
			if w.Chance(0.9) {
				return t.change(ctx, w.Keys.Key(Hot), beside)
			}
			_, err := t.Read(ctx, w.Keys.Key(Hot), beside)
			if err == nil && w.Chance(0.5) {
				panic(errGivenUp)
			}
			return cmp.Or(err, errGivenUp)
		})
	}
}

func (w *Worker) pipelined(ctx context.Context, do func(context.Context, Tx) error) {
	w.Run(ctx, func(ctx context.Context, r Record) (err error) {
		defer acceptGivingUp(&err)
		return w.DB.Update(ctx, w.recording(r, do), append(r.Options(false), r.Pipelined())...)
	})
}

// UseShop makes a sale in one of the two shops, or checks its books.
func (w *Worker) UseShop(ctx context.Context, shop int) {
	keys := w.Keys.Shop(shop)
	total, till := keys[0], keys[1+w.Rand.IntN(tills)]
	switch {
	case w.Chance(0.06):
		w.audit(ctx, keys)
	case w.Chance(0.03) == (shop == pipelinedShop):
		w.Sell(ctx, total, till)
	default:
		w.sellPipelined(ctx, total, till)
	}
}

// Sell adds to a total and a till without a read, and reports whether that has committed.
func (w *Worker) Sell(ctx context.Context, total, till string) bool {
	return w.Update(ctx, func(ctx context.Context, t Tx) error {
		t.Record.Used(Use{Kind: UseWrite, Keys: []string{total, till}})
		return cmp.Or(t.AddWithin(ctx, total, 1, 1, math.MaxInt64), t.Add(ctx, till, 1))
	})
}

func (w *Worker) sellPipelined(ctx context.Context, keys ...string) {
	w.pipelined(ctx, func(ctx context.Context, t Tx) error {
		values, err := t.Peek(ctx, keys...)
		t.Record.Used(Use{Kind: UseWrite, Keys: keys})
		for i, v := range values {
			n, malformed := check.Decimal(v)
			err = cmp.Or(err, malformed, t.Put(ctx, keys[i], strconv.AppendInt(nil, n+1, 10)))
		}
		return err
	})
}

// audit reads all keys of a shop in one of several ways.
func (w *Worker) audit(ctx context.Context, keys []string) {
	read := func(ctx context.Context, t Tx) error {
		values, err := t.Peek(ctx, keys...)
		if err != nil {
			return err
		}
		return w.Balanced(values)
	}
	switch w.Rand.IntN(3) {
	case 0:
		w.View(ctx, read)
	case 1:
		w.pipelined(ctx, read)
	default:
		w.Run(ctx, func(ctx context.Context, r Record) error {
			r.Used(Use{Kind: UseRead, Keys: keys})
			now, err := w.DB.Snapshot(ctx)
			if err != nil {
				return err
			}
			raw, err := now.GetAll(ctx, keys...)
			if err != nil {
				return err
			}
			return w.Balanced(ValuesOf(raw))
		})
	}
}

// Balanced returns an error if the values of a shop contradict each other, and no loss explains it.
func (w *Worker) Balanced(values []check.Value) error {
	if w.Recorder.Damage() > Cut {
		return nil
	}
	return balanced(values)
}

func balanced(values []check.Value) error {
	rest, err := check.Decimal(values[0])
	for _, v := range values[1:] {
		n, malformed := check.Decimal(v)
		rest -= n
		err = cmp.Or(err, malformed)
	}
	if rest != 0 {
		return fmt.Errorf("%w: %v", errUnbalanced, values)
	}
	return err
}

// CheckShops checks all shops in a copy of a cluster, whose values may be quoted.
func CheckShops(state map[string]string) error {
	prefixes := map[string]bool{}
	for key := range state {
		if before, _, found := strings.Cut(key, "/"+Sales+"/"); found {
			prefixes[before+"/"] = true
		}
	}
	for _, prefix := range slices.Sorted(maps.Keys(prefixes)) {
		if err := (Keys{Prefix: prefix}).CheckShops(state); err != nil {
			return err
		}
	}
	return nil
}

// CheckShops is [CheckShops] for the shops of one load.
func (k Keys) CheckShops(state map[string]string) error {
	for _, keys := range [][]string{k.Shop(addingShop), k.Shop(pipelinedShop)} {
		var values []check.Value
		for _, key := range keys {
			values = append(values, check.Of(cmp.Or(strings.Trim(state[key], `"`), "0")))
		}
		if err := balanced(values); err != nil {
			return fmt.Errorf("%s: %w", keys[0], err)
		}
	}
	return nil
}
