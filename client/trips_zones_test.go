package client_test

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/internal/transport"
	"github.com/anodekv/anode/internal/wire"
)

const near, far = 100 * time.Microsecond, 10 * time.Millisecond

// zoning gives the zones of the leader, of its two followers, and of the client.
type zoning struct {
	name, zones string
	inside      time.Duration // the round trip within a zone
}

var zonings = []zoning{
	{"beside the leader", "abca", near},
	{"beside a follower", "abcb", near},
	{"beside two near nodes", "aaba", near},
	{"beside the far node", "aabb", near},
	{"a far client", "aaab", near},
	{"a far client of spread nodes", "aaab", far / 7},
}

func (z zoning) between(a, b int) time.Duration {
	if z.zones[min(a, 3)] == z.zones[min(b, 3)] {
		return z.inside
	}
	return far
}

// wrongPath compares each kind of call with the better of its two paths.
func (z zoning) wrongPath(t *testing.T, disks []time.Duration) (wrong string) {
	synctest.Test(t, func(t *testing.T) {
		d := newDistantAt(t, 1, 3, far, sites{between: z.between, disks: disks})
		leader, one, other := z.between(clientHost, 0), z.between(clientHost, 1), z.between(clientHost, 2)
		long := leader + min(z.between(0, 1), z.between(0, 2))
		read, commit := min(long, max(leader, min(one, other))), min(long, max(leader, one, other))

		ctx, db, keys := t.Context(), d.open(), 0
		fresh := func() string {
			keys++
			return fmt.Sprint("k", keys)
		}
		ten := inSteps(strings.Split("0123456789", "")...)
		for _, row := range []struct {
			name string
			best time.Duration
			call func() error
		}{
			{"Get", read, func() error { return second(db.Get(ctx, d.keyAt(0, "~"))) }},
			{"Scan", read, func() error { return second(db.Scan(ctx, client.ScanOptions{Prefix: "~"})) }},
			{"a View with ten reads", 9*leader + read, func() error { return db.View(ctx, ten) }},
			{"a View with three pages", 2*leader + read, func() error {
				return db.View(ctx, func(ctx context.Context, tx *client.Txn) error {
					return errors.Join(scanPrefix(ctx, tx, "0"), scanPrefix(ctx, tx, "1"), scanPrefix(ctx, tx, "2"))
				})
			}},
			{"Put", commit, func() error { return db.Put(ctx, fresh(), nil) }},
			{"Add", long, func() error { return second(db.Add(ctx, fresh(), 1)) }},
			{"a read and a write", leader + commit, func() error { return inUpdate(readAndWrite)(ctx, db, fresh(), fresh()) }},
			{"an Update with ten reads", 10*leader + long, func() error { // too many keys for a proposal
				return db.Update(ctx, func(ctx context.Context, tx *client.Txn) error {
					return errors.Join(ten(ctx, tx), overwrite(ctx, tx, fresh()))
				})
			}},
		} {
			took := d.run([]*client.Client{db}, 16, func(context.Context, *client.Client, int) error { return row.call() })
			if got := time.Duration(mostly(took.calls) * float64(far)); got > row.best*11/10 {
				wrong += fmt.Sprintf("%s: %s takes %v, and %v on the better way\n", z.name, row.name, got, row.best)
			}
		}
	})
	return wrong
}

func TestCallsTakeTheBetterWay(t *testing.T) {
	t.Parallel()
	for _, z := range zonings {
		for durability, disks := range map[string][]time.Duration{"async": nil, "sync": {1, 1, 1}} {
			if wrong := z.wrongPath(t, disks); wrong != "" {
				t.Errorf("with %s:\n%s", durability, wrong)
			}
		}
	}
}

func TestRoundTripsWithSync(t *testing.T) {
	const trip, disk = 2 * time.Millisecond, 20 * time.Microsecond
	for _, row := range []struct {
		lastDisk  time.Duration // of a node that leads no shard
		put, rmw2 float64
	}{{disk, 1, 2}, {5 * trip, 2, 3}} {
		synctest.Test(t, func(t *testing.T) {
			d := newDistantAt(t, 2, 3, trip, sites{disks: []time.Duration{disk, disk, row.lastDisk}})
			put := d.run(d.callers(1, 1), 40, func(ctx context.Context, c *client.Client, i int) error {
				return c.Put(ctx, d.keyAt(0, fmt.Sprint(i, "p")), nil)
			})
			rmw2 := d.run(d.callers(1, 1), 40, func(ctx context.Context, c *client.Client, i int) error {
				return inUpdate(readAndWrite)(ctx, c, d.keyAt(0, fmt.Sprint(i, "a")), d.keyAt(1, fmt.Sprint(i, "b")))
			})
			if p, r := mostly(put.calls), mostly(rmw2.calls); math.Abs(p-row.put) > 0.05 || math.Abs(r-row.rmw2) > 0.05 {
				t.Errorf("%+v: a Put takes %.2f round trips, and rmw2 %.2f", row, p, r)
			}
		})
	}
}

// endsUnconfirmed cuts the followers off, which might then elect another leader. No call may end
// with what only the former one has said.
func endsUnconfirmed(t *testing.T) (wrong string) {
	errOwn := errors.New("the result of the function")
	for name, fn := range map[string]function{
		"a read":    inSteps("a"),
		"two reads": inSteps("a", "b"),
		"a page":    func(ctx context.Context, tx *client.Txn) error { return scanPrefix(ctx, tx, "a") },
		"an error":  func(ctx context.Context, tx *client.Txn) error { return cmp.Or(inSteps("a")(ctx, tx), errOwn) },
	} {
		for _, callers := range []int{1, 3} { // several share their requests
			synctest.Test(t, func(t *testing.T) {
				d := newDistantAt(t, 1, 3, far, sites{between: zonings[0].between})
				db, ctx := d.open(), within(t, 10*far)
				d.gets(db, 3, 1)
				d.tap.Store(new(func(_ wire.Addr, p transport.Datagram) {
					if isNode(p.Addr, 1) || isNode(p.Addr, 2) {
						clear(p.Data)
					}
				}))
				results := make(chan error)
				db.Controls().WhileIterating(callers, func() {
					for range callers {
						go func() { results <- db.View(ctx, fn) }()
					}
				})
				for range callers {
					if err := <-results; !errors.Is(err, client.ErrUnavailable) {
						wrong = fmt.Sprintf("%s of %d callers: %v", name, callers, err)
					}
				}
				d.tap.Store(nil)
			})
		}
	}
	return wrong
}

func TestNoTransactionEndsUnconfirmed(t *testing.T) {
	if wrong := endsUnconfirmed(t); wrong != "" {
		t.Error(wrong)
	}
}
