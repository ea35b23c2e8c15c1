package client_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/client/extra"
	"github.com/anodekv/anode/internal/transport"
	"github.com/anodekv/anode/internal/wire"
)

// inSteps reads keys one after the other.
func inSteps(keys ...string) function {
	return func(ctx context.Context, tx *client.Txn) (err error) {
		for _, key := range keys {
			_, failed := tx.GetAll(ctx, key)
			err = errors.Join(err, failed)
		}
		return err
	}
}

func TestRoundTripsOfCalls(t *testing.T) {
	t.Parallel()
	for _, trip := range []time.Duration{200 * time.Microsecond, 6 * time.Millisecond} {
		synctest.Test(t, func(t *testing.T) {
			type call = func(context.Context, *client.Client, int) error
			d := newDistant(t, 3, 3, trip)
			a, b, absent := d.keyAt(0, "~"), d.keyAt(1, "~"), d.keyAt(2, "absent")
			view := func(fn function) call {
				return func(ctx context.Context, c *client.Client, _ int) error { return c.View(ctx, fn) }
			}
			scan := func(ctx context.Context, tx *client.Txn) (err error) {
				for _, err = range tx.Scan(ctx, client.ScanOptions{Prefix: "~"}) {
					continue
				}
				return err
			}
			get := func(ctx context.Context, c *client.Client, _ int) error { _, err := c.Get(ctx, a); return err }
			var keys atomic.Int64
			fresh := func(shard int) string { return d.keyAt(shard, fmt.Sprint(keys.Add(1), "/")) }
			put := func(ctx context.Context, c *client.Client, _ int) error { return c.Put(ctx, fresh(0), nil) }
			for _, row := range []struct {
				name          string
				clients, each int
				trips         float64
				call          call
			}{
				{"Get", 1, 1, 1, get},
				{"Get", 1, 8, 1, get},
				{"GetMulti", 1, 1, 1, func(ctx context.Context, c *client.Client, _ int) error { _, err := c.GetMulti(ctx, a, b); return err }},
				{"a page", 1, 1, 1, view(scan)},
				{"one read of three shards", 1, 1, 1, view(func(ctx context.Context, tx *client.Txn) error { _, err := tx.GetAll(ctx, a, b, absent); return err })},
				{"two steps", 1, 1, 2, view(inSteps(a, b))},
				{"three steps", 1, 8, 3, view(inSteps(a, b, absent))},
				{"a page and a key", 1, 1, 2, view(func(ctx context.Context, tx *client.Txn) error {
					return errors.Join(scan(ctx, tx), inSteps(absent)(ctx, tx))
				})},
				{"an Update without a write", 1, 1, 2, func(ctx context.Context, c *client.Client, _ int) error { return c.Update(ctx, inSteps(a, b)) }},
				{"a read and its validation", 1, 1, 2, func(ctx context.Context, c *client.Client, _ int) error {
					tx := c.Begin()
					return errors.Join(inSteps(a)(ctx, tx), tx.Commit(ctx))
				}},
				{"Put", 1, 1, 1, put},
				{"Put", 1, 8, 1, put},
				{"Put", 24, 1, 1, put}, // each can have two unapplied commands, see fastpath.Full
				{"rmw2", 1, 1, 2, func(ctx context.Context, c *client.Client, _ int) error {
					return c.Update(ctx, func(ctx context.Context, tx *client.Txn) error { return readAndWrite(ctx, tx, fresh(0), fresh(1)) })
				}},
			} {
				callers := d.callers(row.clients, row.each)
				if got := mostly(d.run(callers, 24*len(callers), row.call).calls); got != row.trips {
					t.Errorf("%s, %d x %d callers at %v: %.1f round trips, want %v", row.name, row.clients, row.each, trip, got, row.trips)
				}
			}
		})
	}
}

// gets reads a key of shard 0 n times, and returns how many of them took more than some round
// trips.
func (d *distant) gets(c *client.Client, n int, trips time.Duration) (late int) {
	for range n {
		began := time.Now()
		_, err := c.Get(d.t.Context(), d.keyAt(0, "~"))
		if d.must(err); time.Since(began) > trips*d.trip {
			late++
		}
	}
	return late
}

// isNode reports whether an address is of the node with that index. Node 0 leads shard 0.
func isNode(a wire.Addr, i int) bool { return a.Addr().String() == fmt.Sprint("10.0.0.", i+1) }

func TestAGetIsTwoPacketsAtTheLeader(t *testing.T) {
	for _, replicas := range []int{3, 7} {
		synctest.Test(t, func(t *testing.T) {
			d := newDistant(t, 1, replicas, 200*time.Microsecond)
			c := d.open()
			d.gets(c, 2, 1)
			synctest.Wait()
			var atLeader, questions atomic.Int64
			d.tap.Store(new(func(from wire.Addr, p transport.Datagram) {
				switch kind := wire.KindOf(p.Data); {
				case kind == wire.KindHeartbeat, kind == wire.KindEcho:
				case isNode(from, 0), isNode(p.Addr, 0):
					atLeader.Add(1)
				case kind == wire.KindConfirm:
					questions.Add(1)
				}
			}))
			const n = 20
			d.gets(c, n, 1)
			if s := c.Stats(); atLeader.Load() != 2*n || questions.Load() != int64(replicas/2*n) || s.ShortReads != n+1 || s.LongReads != 1 {
				t.Errorf("%d replicas: %d packets at the leader, %d questions, %+v", replicas, atLeader.Load(), questions.Load(), s)
			}
		})
	}
}

func TestSilentFollowersCostOneLateRead(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := newDistant(t, 1, 3, 2*time.Millisecond)
		c := d.open()
		d.gets(c, 5, 1)
		var silent sync.Map
		var nextFails atomic.Bool
		d.tap.Store(new(func(_ wire.Addr, p transport.Datagram) {
			if wire.KindOf(p.Data) != wire.KindConfirm {
				return
			}
			if _, failed := silent.Load(p.Addr); failed || nextFails.Swap(false) {
				silent.Store(p.Addr, true)
				clear(p.Data)
			}
		}))
		for followers := range time.Duration(2) { // without any, the slow path is left
			nextFails.Store(true)
			if late := d.gets(c, 120, 1+followers); late != 1 {
				t.Errorf("%d silent followers: %d late reads", 1+followers, late)
			}
		}
		silent.Clear()
		if d.gets(c, 30, 1); d.gets(c, 10, 1) > 0 {
			t.Error("the followers are back, and reads take the long way")
		}
	})
}

// mixesTimestamps lets two keys change together between the two reads of a transaction. Its client
// learns of that before the second one.
func mixesTimestamps(t *testing.T) (wrong string) {
	synctest.Test(t, func(t *testing.T) {
		d := newDistant(t, 2, 3, time.Millisecond)
		c, ctx, a, b := d.open(), t.Context(), d.keyAt(0, "a"), d.keyAt(1, "b")
		change := func(to string) {
			d.must(c.Update(ctx, func(ctx context.Context, tx *client.Txn) error {
				return errors.Join(tx.Put(ctx, a, []byte(to)), tx.Put(ctx, b, []byte(to)))
			}))
			_, err := c.GetMulti(ctx, a, b)
			d.must(err)
		}
		read := func(tx *client.Txn, key string, scans bool) string {
			if scans {
				for pair, err := range tx.Scan(ctx, client.ScanOptions{Prefix: key}) {
					d.must(err)
					return string(pair.Value)
				}
			}
			value, err := tx.Get(ctx, key)
			d.must(err)
			return string(value)
		}
		for i := range 8 {
			run := c.View
			if i&4 != 0 {
				run = c.Update
			}
			change("old")
			var seen []string
			d.must(run(ctx, func(_ context.Context, tx *client.Txn) error {
				extra.Of(tx).SetUnobserved() // so only the last validation can notice it
				if seen = append(seen, read(tx, a, i&1 != 0)); len(seen) == 1 {
					change("new")
				}
				seen = append(seen, read(tx, b, i&2 != 0))
				return nil
			}))
			if got := strings.Join(seen, " "); got != "old new new new" {
				wrong = fmt.Sprintf("case %d has read %s", i, got)
			}
		}
		tx := c.Begin()
		read(tx, a, false)
		if change("newer"); !errors.Is(tx.Commit(ctx), client.ErrConflict) {
			wrong = "Commit does not validate"
		}
	})
	return wrong
}

func TestStepsShowOneTimestamp(t *testing.T) {
	if wrong := mixesTimestamps(t); wrong != "" {
		t.Error(wrong)
	}
}

// keepsAReservation lets Updates without a write read a contended key, one after the other.
func keepsAReservation(t *testing.T) (wrong string) {
	synctest.Test(t, func(t *testing.T) {
		d := newDistant(t, 1, 3, 200*time.Microsecond)
		c, other, ctx, key := d.open(), d.open(), t.Context(), d.keyAt(0, "~")
		tx := other.Begin()
		d.must(errors.Join(inSteps(key)(ctx, tx), tx.Put(ctx, key, nil), c.Put(ctx, key, nil)))
		if d.gets(c, 2, 1); !errors.Is(tx.Commit(ctx), client.ErrConflict) {
			t.Fatal("the key is not contended")
		}
		time.Sleep(2 * d.trip)
		began := time.Now()
		d.must(errors.Join(c.Update(ctx, inSteps(key)), c.Update(ctx, inSteps(key))))
		if took := time.Since(began); took > 4*d.trip {
			wrong = fmt.Sprint("two readers take ", took)
		}
	})
	return wrong
}

func TestAReaderEndsItsReservation(t *testing.T) {
	if wrong := keepsAReservation(t); wrong != "" {
		t.Error(wrong)
	}
}
