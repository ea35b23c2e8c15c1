package client_test

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/anodekv/anode/client"
)

// readAndWrite reads keys in one call, and writes them.
func readAndWrite(ctx context.Context, tx *client.Txn, keys ...string) error {
	_, err := tx.GetAll(ctx, keys...)
	return errors.Join(err, overwrite(ctx, tx, keys...))
}

func overwrite(ctx context.Context, tx *client.Txn, keys ...string) (err error) {
	for _, key := range keys {
		err = errors.Join(err, tx.Put(ctx, key, []byte("1")))
	}
	return err
}

// addToFirst adds to the first key, and writes the others.
func addToFirst(ctx context.Context, tx *client.Txn, keys ...string) error {
	return errors.Join(tx.Add(ctx, keys[0], 1), overwrite(ctx, tx, keys[1:]...))
}

// handOver describes transactions with a common key in shard 0, and a second key.
type handOver struct {
	name          string
	clients, each int
	body          func(context.Context, *client.Txn, ...string) error
	shard         int  // of the second key
	same          bool // that is common, too
	// trips lie between two commits, and each takes so many runs of its function.
	trips, runs float64
}

var handOvers = []handOver{
	{"one shard", 8, 1, readAndWrite, 0, false, 2, 1.5},
	{"the keys of the last transaction", 1, 1, readAndWrite, 1, true, 4, 1},
	{"one key of the last transaction", 1, 1, readAndWrite, 1, false, 5, 1}, // the other shard's clock is behind it
	{"two shards", 8, 1, readAndWrite, 1, false, 4, 1.5},
	{"two shards, two clients", 2, 1, readAndWrite, 1, false, 4, 1.5},
	{"two shards, one client", 1, 32, readAndWrite, 1, false, 4, 1.5},
	{"two common keys", 8, 1, readAndWrite, 1, true, 4, 1.5},
	{"writes without a read, two common keys", 8, 1, overwrite, 1, true, 2, 1},
}

func (h handOver) play(t *testing.T, trip time.Duration) (wrong string) {
	synctest.Test(t, func(t *testing.T) {
		d := newDistant(t, 2, 3, trip)
		var runs, calls atomic.Int64
		took := d.run(d.callers(h.clients, h.each), 160, func(ctx context.Context, c *client.Client, i int) error {
			if calls.Add(1); h.same {
				i = 0
			}
			return c.Update(ctx, func(ctx context.Context, tx *client.Txn) error {
				runs.Add(1)
				return h.body(ctx, tx, d.keyAt(0, "common"), d.keyAt(h.shard, fmt.Sprint(i, "/")))
			})
		})
		if trips, runs := mostly(took.gaps), float64(runs.Load())/float64(calls.Load()); trips > h.trips || runs > h.runs {
			wrong = fmt.Sprintf("%s at %v: %.1f round trips and %.2f runs for a commit, want %v and %v", h.name, trip, trips, runs, h.trips, h.runs)
		}
	})
	return wrong
}

func TestRoundTripsAtACommonKey(t *testing.T) {
	t.Parallel()
	for _, h := range handOvers {
		for _, trip := range []time.Duration{200 * time.Microsecond, 3 * time.Millisecond} {
			if wrong := h.play(t, trip); wrong != "" {
				t.Error(wrong)
			}
		}
	}
}

// appendToFirst appends to the first key, and writes the others.
func appendToFirst(ctx context.Context, tx *client.Txn, keys ...string) error {
	return errors.Join(tx.Append(ctx, keys[0], []byte(".")), overwrite(ctx, tx, keys[1:]...))
}

// Without a read, nobody waits for another: each commit takes two round trips at each shard.
func TestRoundTripsOfWritesToAHotKey(t *testing.T) {
	for i, body := range []func(context.Context, *client.Txn, ...string) error{addToFirst, appendToFirst, overwrite} {
		synctest.Test(t, func(t *testing.T) {
			d := newDistant(t, 4, 3, 3*time.Millisecond)
			took := d.run(d.callers(16, 1), 320, func(ctx context.Context, c *client.Client, i int) error {
				return inUpdate(body)(ctx, c, d.keyAt(0, "common"), d.keyAt(i%4, fmt.Sprint(i, "/")))
			})
			if trips := mostly(took.calls); trips > 4 {
				t.Errorf("kind %d: %.1f round trips for a commit", i, trips)
			}
		})
	}
}

// drawTicket raises the first key, and writes one that is named by its number.
func drawTicket(ctx context.Context, tx *client.Txn, keys ...string) error {
	err := raise(ctx, tx, keys[0])
	number, _ := tx.Get(ctx, keys[0]) // it has just been written
	return errors.Join(err, tx.Put(ctx, "ticket/"+string(number), nil))
}

// A pipeline passes its key on in one round trip, however long the disks take.
func TestRoundTripsOfAPipeline(t *testing.T) {
	t.Parallel()
	const trip = time.Millisecond
	slow := sites{disks: []time.Duration{3 * trip, 3 * trip, 3 * trip}}
	for name, row := range map[string]struct {
		shards int
		at     sites
		body   func(context.Context, *client.Txn, ...string) error
	}{
		"transfer": {4, sites{}, raise}, "transfer with sync": {4, slow, raise},
		"ticket with sync": {4, slow, drawTicket}, "one shard with sync": {1, slow, raise},
	} {
		synctest.Test(t, func(t *testing.T) {
			d := newDistantAt(t, row.shards, 3, trip, row.at)
			took := d.run(d.callers(16, 1), 320, func(ctx context.Context, c *client.Client, i int) error {
				return c.Update(ctx, func(ctx context.Context, tx *client.Txn) error {
					return row.body(ctx, tx, d.keyAt(0, "common"), d.keyAt(i%row.shards, fmt.Sprint(i, "/")))
				}, client.Pipelined())
			})
			sum := 0.0 // commits with one shard and with two end in groups
			for _, gap := range took.gaps {
				sum += gap
			}
			if trips := sum / float64(len(took.gaps)); trips > 1.05 {
				t.Errorf("%s: %.2f round trips for a commit", name, trips)
			}
		})
	}
}

func TestWritersStopAskingFollowers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := newDistant(t, 1, 3, time.Millisecond)
		db := d.open()
		asked := func(body func(context.Context, *client.Txn, ...string) error) uint64 {
			before := db.Stats().ShortReads
			for i := range 40 {
				d.must(inUpdate(body)(t.Context(), db, fmt.Sprint("a", i), fmt.Sprint("b", i)))
			}
			return db.Stats().ShortReads - before
		}
		reads := func(ctx context.Context, tx *client.Txn, keys ...string) error {
			return second(tx.GetAll(ctx, keys...))
		}
		if first, later, readers := asked(readAndWrite), asked(readAndWrite), asked(reads); first == 0 || later != 0 || readers != 40 {
			t.Errorf("short reads: %d, then %d, and %d without writes", first, later, readers)
		}
	})
}
