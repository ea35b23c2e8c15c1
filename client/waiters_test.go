package client_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/internal/wire"
)

// mixedCalls are what a mix consists of. Each gets two keys, of which the first is popular.
var mixedCalls = []struct {
	name string
	call func(ctx context.Context, c *client.Client, a, b string) error
}{
	{"transfer", inUpdate(readAndWrite)},
	{"overwrite", inUpdate(overwrite)},
	{"order", inUpdate(addToFirst)},
	{"increment", inUpdate(func(ctx context.Context, tx *client.Txn, k ...string) error { return readAndWrite(ctx, tx, k[0]) })},
	{"two reads", inUpdate(func(ctx context.Context, tx *client.Txn, k ...string) error {
		return errors.Join(readAndWrite(ctx, tx, k[1]), readAndWrite(ctx, tx, k[0]))
	})},
	{"copy", inUpdate(func(ctx context.Context, tx *client.Txn, k ...string) error {
		return errors.Join(second(tx.GetAll(ctx, k[0])), overwrite(ctx, tx, k[1]))
	})},
	{"check", inUpdate(func(ctx context.Context, tx *client.Txn, k ...string) error { return second(tx.GetAll(ctx, k[0])) })},
	{"scan and write", inUpdate(func(ctx context.Context, tx *client.Txn, k ...string) error {
		return errors.Join(scanPrefix(ctx, tx, "popular"), overwrite(ctx, tx, k[1]))
	})},
	{"scan", func(ctx context.Context, c *client.Client, _, _ string) error {
		return c.View(ctx, func(ctx context.Context, tx *client.Txn) error { return scanPrefix(ctx, tx, "popular") })
	}},
	{"view", func(ctx context.Context, c *client.Client, a, b string) error {
		return c.View(ctx, func(ctx context.Context, tx *client.Txn) error { return second(tx.GetAll(ctx, a, b)) })
	}},
	{"add", func(ctx context.Context, c *client.Client, a, _ string) error { return second(c.Add(ctx, a, 1)) }},
	{"expire", func(ctx context.Context, c *client.Client, a, _ string) error {
		return c.Put(ctx, a, []byte("1"), client.WithTTL(time.Microsecond))
	}},
}

func inUpdate(body func(context.Context, *client.Txn, ...string) error) func(context.Context, *client.Client, string, string) error {
	return func(ctx context.Context, c *client.Client, a, b string) error {
		return c.Update(ctx, func(ctx context.Context, tx *client.Txn) error { return body(ctx, tx, a, b) })
	}
}

func scanPrefix(ctx context.Context, tx *client.Txn, prefix string) error {
	for _, err := range tx.Scan(ctx, client.ScanOptions{Prefix: prefix}) {
		if err != nil {
			return err
		}
	}
	return nil
}

// playMix lets eight callers make a mix of calls at a few popular keys. If one of these is idle,
// all callers soon wait for it, and no call ends. A round trip is so short that each timeout of a
// waiter takes hundreds.
func playMix(t *testing.T, seed uint64) (wrong string) {
	const trip, longestPause = 20 * time.Microsecond, 40
	synctest.Test(t, func(t *testing.T) {
		r, d := rand.New(rand.NewPCG(seed, 0)), newDistant(t, 3, 3, trip)
		kinds, popular, clients := r.Perm(len(mixedCalls))[:1+r.IntN(5)], 1+r.IntN(3), 1<<r.IntN(4)
		took := d.run(d.callers(clients, 8/clients), 200, func(ctx context.Context, c *client.Client, i int) error {
			r := rand.New(rand.NewPCG(seed, uint64(i)))
			first, other := r.IntN(popular), r.IntN(2*popular)
			a, b := d.keyAt(first, "popular"), d.keyAt(r.IntN(3), fmt.Sprint(i, "/"))
			if other < popular && other != first {
				b = d.keyAt(other, "popular")
			}
			return mixedCalls[kinds[r.IntN(len(kinds))]].call(ctx, c, a, b)
		})
		if pause := slices.Max(took.gaps); pause > longestPause {
			wrong = fmt.Sprintf("seed %d: no call ends for %.0f round trips; %d clients, %d popular keys", seed, pause, clients, popular)
			for _, k := range kinds {
				wrong += ", " + mixedCalls[k].name
			}
		}
	})
	return wrong
}

func TestNoWaiterDependsOnATimeout(t *testing.T) {
	t.Parallel()
	for seed := range uint64(60) {
		if wrong := playMix(t, seed); wrong != "" {
			t.Error(wrong)
		}
	}
}

func TestATurnDelaysOnlyItsOwnKeys(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := newDistant(t, 1, 3, time.Millisecond)
		db, other, runs := d.open(), d.open(), 0
		var keys []string
		for i := range 1000 {
			keys = append(keys, fmt.Sprint("account/", 2*i))
		}
		d.must(db.Update(t.Context(), func(ctx context.Context, tx *client.Txn) error {
			d.must(readAndWrite(ctx, tx, keys...))
			for i := range 100 {
				d.must(other.Put(within(t, 5*d.trip), fmt.Sprint("account/", 20*i+1), nil))
			}
			if runs++; (other.Put(within(t, 30*d.trip), keys[500], nil) == nil) != (runs == 1) {
				t.Fatal("only the first run has no turn, and this is run", runs)
			}
			return nil
		}))
	})
}

func TestSlowTransactionsDelayOnlyTheExpiryOfTheirKeys(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const work = 200 * time.Millisecond
		d := newDistant(t, 1, 3, time.Millisecond)
		db, ctx, end := d.open(), within(t, patience), time.Now().Add(10*work)
		var wg sync.WaitGroup
		defer wg.Wait()
		for w := range 4 {
			wg.Go(func() {
				for time.Sleep(work / 4 * time.Duration(w)); time.Now().Before(end); {
					if err := db.Update(ctx, func(ctx context.Context, tx *client.Txn) error {
						defer time.Sleep(work)
						return errors.Join(scanPrefix(ctx, tx, "online/"), overwrite(ctx, tx, fmt.Sprint(w)))
					}, client.Attempts(4)); err != nil {
						t.Error(err)
					}
				}
			})
		}
		gone := func(key string, ttl, late time.Duration) {
			err := db.Put(ctx, key, nil, client.WithTTL(ttl))
			if time.Sleep(ttl + late); err != nil || !errors.Is(second(db.Get(ctx, key)), client.ErrNotFound) {
				t.Errorf("%s exists %v after its expiry: %v", key, late, err)
			}
		}
		for i := range 100 {
			wg.Go(func() { gone(fmt.Sprint("online/", i), work/10*time.Duration(i+1), 3*work) })
			wg.Go(func() { gone(fmt.Sprint("cache/", i), work/10*time.Duration(i+1), 5*d.trip) })
		}
	})
}

// wrongTurnLength lets the first read in a turn take longer than the turn lasts. The shard answers
// other reads meanwhile, because an outage would end the turn. The third retransmission gets
// through, after 105 to 175 ms.
func wrongTurnLength(t *testing.T) (wrong string) {
	synctest.Test(t, func(t *testing.T) {
		f := newFake(t, 2)
		db, rival, key, runs := f.open(), f.open(), f.keyAt(0, "account"), 0
		free := func() bool { return rival.Put(within(t, 20*time.Millisecond), key, nil) == nil }
		var reader sync.WaitGroup
		defer reader.Wait()
		_ = db.Update(t.Context(), func(ctx context.Context, tx *client.Txn) error {
			until := time.Now().Add(time.Duration(runs/2) * 90 * time.Millisecond)
			f.on(0, func(g *fakeShard) {
				g.drop = func(fr wire.Frame) bool {
					return fr.Kind == wire.KindRead && bytes.Contains(fr.Body, []byte(key)) && time.Now().Before(until)
				}
			})
			reader.Go(func() {
				for ; time.Now().Before(until.Add(100 * time.Millisecond)); time.Sleep(10 * time.Millisecond) {
					_, _ = db.Get(t.Context(), f.keyAt(0, "other")) // it does not exist
				}
			})
			err := readAndWrite(ctx, tx, key, f.keyAt(1, "b"))
			if runs++; free() != (runs < 3) {
				wrong = "the wait of a read counts as the turn"
			} else if time.Sleep(time.Duration(runs/3) * 150 * time.Millisecond); !free() {
				wrong = "a function that hangs keeps its turn"
			}
			return err
		}, client.Attempts(3))
	})
	return wrong
}

func TestATurnCountsFromTheAnswerToItsRead(t *testing.T) {
	if wrong := wrongTurnLength(t); wrong != "" {
		t.Error(wrong)
	}
}
