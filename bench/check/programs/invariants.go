package programs

import (
	"context"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/anodekv/anode/bench/check"
	"github.com/anodekv/anode/client"
)

// The workloads of this file keep an invariant. They record a violation when a committed
// transaction has seen it broken.

// bank transfers money between two accounts, or reads all accounts: by keys, by a scan, or at a
// past time.
func (w *Worker) bank(ctx context.Context) {
	all := w.Keys.Many(Account, w.Keys.Accounts)
	switch n := w.Rand.IntN(100); {
	case n < 80:
		two := w.some(w.Keys.Accounts, 2, 2)
		w.transfer(ctx, all[two[0]], all[two[1]], 1+w.Rand.Int64N(9))
	case n < 88:
		w.ViewKeys(ctx, all...)
	case n < 96:
		w.View(ctx, func(ctx context.Context, t Tx) error {
			_, err := t.scan(ctx, client.ScanOptions{Prefix: w.Keys.Key(Account) + "/"}, all)
			return err
		})
	default:
		w.countPast(ctx, all)
	}
}

func (w *Worker) transfer(ctx context.Context, from, to string, amount int64) {
	w.Update(ctx, func(ctx context.Context, t Tx) error {
		changes := []int64{-amount, amount}
		for i, key := range []string{from, to} {
			values, err := t.Read(ctx, key)
			if err != nil {
				return err
			}
			n, err := Balance(values[0])
			if err != nil {
				return err
			}
			if err := t.Write(ctx, key, fmt.Sprint(n+changes[i], " ", w.Unique())); err != nil {
				return err
			}
		}
		return nil
	})
}

// Balance parses the value of an account: an amount, and a token that makes the value unique.
func Balance(v check.Value) (int64, error) {
	if !v.Present {
		return Opening, nil
	}
	amount, _, _ := strings.Cut(v.Data, " ")
	n, err := strconv.ParseInt(amount, 10, 64)
	if err != nil {
		return 0, fmt.Errorf("malformed account %v: %w", v, err)
	}
	return n, nil
}

// countPast reads all accounts at a past time. Such a read may be stale, so it is not part of the
// history, but the sum must be correct.
func (w *Worker) countPast(ctx context.Context, all []string) {
	ago := client.Staleness(time.Duration(1+w.Rand.IntN(2000)) * time.Millisecond)
	w.Run(ctx, func(ctx context.Context, r Record) error {
		values, err := client.ViewValue(ctx, w.DB, func(ctx context.Context, t *client.Txn) ([]check.Value, error) {
			return Tx{t, r, w}.Peek(ctx, all...)
		}, ago)
		if err == nil {
			w.CheckTotal("a snapshot read", values)
		}
		return err
	})
}

// CheckTotal reports a violation if the values of all accounts have a wrong sum.
func (w *Worker) CheckTotal(source string, values []check.Value) {
	var sum int64
	for _, v := range values {
		n, err := Balance(v)
		if err != nil {
			w.Violation("%v", err)
			return
		}
		sum += n
	}
	if want := int64(w.Keys.Accounts) * Opening; sum != want && w.Recorder.Damage() == Intact {
		w.Violation("%s shows a total of %d instead of %d: %v", source, sum, want, values)
	}
}

// skew keeps invariants that hold only if reads are validated: reads of existing, absent and
// deleted keys, and of ranges.
func (w *Worker) skew(ctx context.Context) {
	if w.Chance(0.05) {
		w.countRange(ctx)
		return
	}
	keep := []func(Tx, context.Context, int) (string, error){Tx.atMostOne, Tx.atLeastOneOnCall, Tx.atMostOneInRange}[w.Rand.IntN(3)]
	pair, broken := w.Rand.IntN(w.Keys.Pairs), ""
	committed := w.Update(ctx, func(ctx context.Context, t Tx) (err error) {
		broken, err = keep(t, ctx, pair)
		return err
	})
	if broken != "" && committed && w.Recorder.Damage() < Torn {
		w.Violation("write skew: %s", broken)
	}
}

// atMostOne allows at most one key of a pair to exist: it creates one only if the other is absent.
func (t Tx) atMostOne(ctx context.Context, pair int) (broken string, err error) {
	two := t.w.Keys.Below(Exclusive, pair, 2)
	if t.w.Chance(0.5) {
		two[0], two[1] = two[1], two[0]
	}
	values, err := t.Read(ctx, two...)
	if err != nil {
		return "", err
	}
	switch {
	case values[0].Present && values[1].Present:
		return fmt.Sprintf("both keys of a pair exist: %v = %v", two, values), nil
	case values[0].Present:
		return "", t.remove(ctx, two[0])
	case !values[1].Present:
		return "", t.Write(ctx, two[0], t.w.Unique())
	}
	return "", nil
}

const offCall = "off "

// atLeastOneOnCall allows at most one of two to be off call. Both begin on call.
func (t Tx) atLeastOneOnCall(ctx context.Context, pair int) (broken string, err error) {
	two := t.w.Keys.Below(OnCall, pair, 2)
	if t.w.Chance(0.5) {
		two[0], two[1] = two[1], two[0]
	}
	values, err := t.Read(ctx, two...)
	if err != nil {
		return "", err
	}
	off := func(v check.Value) bool { return strings.HasPrefix(v.Data, offCall) }
	switch {
	case off(values[0]) && off(values[1]):
		return fmt.Sprintf("nobody is on call: %v = %v", two, values), nil
	case off(values[0]) || off(values[1]):
		return "", t.Write(ctx, two[0], "on "+t.w.Unique())
	}
	return "", t.Write(ctx, two[0], offCall+t.w.Unique())
}

// atMostOneInRange allows at most one key of a range to exist: it creates one only if a scan
// returns none.
func (t Tx) atMostOneInRange(ctx context.Context, i int) (broken string, err error) {
	all := t.w.Keys.Below(Slot, i, slots)
	seen, err := t.scan(ctx, client.ScanOptions{Prefix: t.w.Keys.Key(Slot, i) + "/"}, all)
	if err != nil {
		return "", err
	}
	if len(seen) > 1 {
		return fmt.Sprintf("more than one key in a range: %v", seen), nil
	}
	for key := range seen {
		return "", t.remove(ctx, key)
	}
	return "", t.Write(ctx, all[t.w.Rand.IntN(slots)], t.w.Unique())
}

// countRange counts the keys of a range in which at most one may exist.
func (w *Worker) countRange(ctx context.Context) {
	i := w.Rand.IntN(w.Keys.Pairs)
	prefix := w.Keys.Key(Slot, i) + "/"
	w.Run(ctx, func(ctx context.Context, r Record) error {
		n, err := w.DB.Count(ctx, prefix)
		r.Used(Use{Kind: UseScan, Prefix: prefix, Answered: err == nil})
		if n > 1 && w.Recorder.Damage() == Intact {
			w.Violation("%d keys begin with %q", n, prefix)
		}
		if n == 0 && err == nil {
			for _, key := range w.Keys.Below(Slot, i, slots) {
				r.Op(check.Read(key, check.Absent))
			}
		}
		return err
	})
}
