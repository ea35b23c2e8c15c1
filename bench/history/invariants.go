package history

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
func (w *worker) bank(ctx context.Context) {
	all := w.load.keys.many("a", accounts)
	switch n := w.rand.IntN(100); {
	case n < 80:
		two := w.some(accounts, 2, 2)
		w.transfer(ctx, all[two[0]], all[two[1]], 1+w.rand.Int64N(9))
	case n < 88:
		w.viewKeys(ctx, all)
	case n < 96:
		w.view(ctx, func(ctx context.Context, t tx) error {
			_, err := t.scan(ctx, client.ScanOptions{Prefix: w.load.keys.key("a") + "/"}, all)
			return err
		})
	default:
		w.countPast(ctx, all)
	}
}

func (w *worker) transfer(ctx context.Context, from, to string, amount int64) {
	w.update(ctx, func(ctx context.Context, t tx) error {
		for key, by := range map[string]int64{from: -amount, to: amount} {
			values, err := t.read(ctx, key)
			if err != nil {
				return err
			}
			n, err := balance(values[0])
			if err != nil {
				return err
			}
			if err := t.write(ctx, key, fmt.Sprint(n+by, " ", w.unique())); err != nil {
				return err
			}
		}
		return nil
	})
}

// balance parses the value of an account: an amount, and a token that makes the value unique.
func balance(v check.Value) (int64, error) {
	if !v.Present {
		return opening, nil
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
func (w *worker) countPast(ctx context.Context, all []string) {
	ctx, cancel := context.WithTimeout(ctx, w.timeout)
	defer cancel()
	values, err := w.db.SnapshotAt(time.Now().Add(-time.Duration(w.rand.IntN(2000))*time.Millisecond)).GetAll(ctx, all...)
	if err != nil {
		w.outcome(ctx, err)
		return
	}
	var sum int64
	for _, b := range values {
		n, err := balance(valueOf(b))
		if err != nil {
			w.load.recorder.Violation("client %d: %v", w.client, err)
			return
		}
		sum += n
	}
	if sum != accounts*opening {
		w.load.recorder.Violation("client %d: a snapshot read returned a total of %d instead of %d: %q", w.client, sum, accounts*opening, values)
	}
}

// skew keeps invariants that hold only if reads are validated: reads of existing, absent and
// deleted keys, and of ranges.
func (w *worker) skew(ctx context.Context) {
	keep := []func(tx, context.Context, int) (string, error){tx.atMostOne, tx.atLeastOneOnCall, tx.atMostOneInRange}[w.rand.IntN(3)]
	pair, broken := w.rand.IntN(pairs), ""
	outcome := w.update(ctx, func(ctx context.Context, t tx) (err error) {
		broken, err = keep(t, ctx, pair)
		return err
	})
	if broken != "" && outcome == check.Committed {
		w.load.recorder.Violation("client %d: write skew: %s", w.client, broken)
	}
}

// atMostOne allows at most one key of a pair to exist: it creates one only if the other is absent.
func (t tx) atMostOne(ctx context.Context, pair int) (broken string, err error) {
	two := t.w.load.keys.below("s", pair, 2)
	if t.w.chance(0.5) {
		two[0], two[1] = two[1], two[0]
	}
	values, err := t.read(ctx, two...)
	if err != nil {
		return "", err
	}
	switch {
	case values[0].Present && values[1].Present:
		return fmt.Sprintf("both keys of a pair exist: %v = %v", two, values), nil
	case values[0].Present:
		return "", t.remove(ctx, two[0])
	case !values[1].Present:
		return "", t.write(ctx, two[0], t.w.unique())
	}
	return "", nil
}

const offCall = "off "

// atLeastOneOnCall allows at most one of two to be off call. Both begin on call.
func (t tx) atLeastOneOnCall(ctx context.Context, pair int) (broken string, err error) {
	two := t.w.load.keys.below("e", pair, 2)
	if t.w.chance(0.5) {
		two[0], two[1] = two[1], two[0]
	}
	values, err := t.read(ctx, two...)
	if err != nil {
		return "", err
	}
	off := func(v check.Value) bool { return strings.HasPrefix(v.Data, offCall) }
	switch {
	case off(values[0]) && off(values[1]):
		return fmt.Sprintf("nobody is on call: %v = %v", two, values), nil
	case off(values[0]) || off(values[1]):
		return "", t.write(ctx, two[0], "on "+t.w.unique())
	}
	return "", t.write(ctx, two[0], offCall+t.w.unique())
}

// atMostOneInRange allows at most one key of a range to exist: it creates one only if a scan
// returns none.
func (t tx) atMostOneInRange(ctx context.Context, i int) (broken string, err error) {
	all := t.w.load.keys.below("d", i, slots)
	seen, err := t.scan(ctx, client.ScanOptions{Prefix: t.w.load.keys.key("d", i) + "/"}, all)
	if err != nil {
		return "", err
	}
	if len(seen) > 1 {
		return fmt.Sprintf("more than one key in a range: %v", seen), nil
	}
	for key := range seen {
		return "", t.remove(ctx, key)
	}
	return "", t.write(ctx, all[t.w.rand.IntN(slots)], t.w.unique())
}
