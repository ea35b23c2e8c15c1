package client_test

import (
	"context"
	"fmt"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/anodekv/anode/client"
)

// viewsOfTwoReads returns the round trips of most Views, which go to one shard after the other.
func viewsOfTwoReads(d *distant, db *client.Client, shards int) float64 {
	took := d.run([]*client.Client{db}, 120, func(ctx context.Context, c *client.Client, i int) error {
		return c.View(ctx, inSteps(d.keyAt(i%shards, "a"), d.keyAt(i%shards, "b")))
	})
	return mostly(took.calls)
}

// One leader is beside the client. The two others are far away, each beside a follower.
func TestRoundTripsToNearAndFarShards(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		z := zoning{zones: "abba", inside: near}
		d := newDistantAt(t, 3, 3, far, sites{between: z.between})
		if trips := viewsOfTwoReads(d, d.open(), 3); trips > 2.1 {
			t.Errorf("a View of two reads takes %.2f round trips", trips)
		}
	})
}

// putsAfterTheNetworkHasSlowed lets the nodes meet on a fast network, and then delays all packets.
// With sync, what the fast path saves is known from heartbeats, which go back to before the delay.
func putsAfterTheNetworkHasSlowed(t *testing.T) (wrong string) {
	synctest.Test(t, func(t *testing.T) {
		var trip atomic.Int64
		trip.Store(int64(near))
		between := func(int, int) time.Duration { return time.Duration(trip.Load()) }
		d := newDistantAt(t, 1, 3, far, sites{between: between, disks: []time.Duration{near, near, near}})
		trip.Store(int64(far))
		took := d.run(d.callers(1, 1), 100, func(ctx context.Context, c *client.Client, i int) error {
			return c.Put(ctx, fmt.Sprint("k", i), nil)
		})
		if trips := mostly(took.calls); trips > 1.1 {
			wrong = fmt.Sprintf("a Put takes %.2f round trips", trips)
		}
	})
	return wrong
}

func TestRoundTripsAfterTheNetworkHasSlowed(t *testing.T) {
	if wrong := putsAfterTheNetworkHasSlowed(t); wrong != "" {
		t.Error(wrong)
	}
}

func TestRoundTripsAfterARouteHasGrown(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var route atomic.Pointer[zoning]
		route.Store(&zoning{zones: "aaaa", inside: near})
		between := func(a, b int) time.Duration { return route.Load().between(a, b) }
		d := newDistantAt(t, 1, 3, far, sites{between: between})
		db := d.open()
		viewsOfTwoReads(d, db, 1)

		route.Store(&zoning{zones: "aaab", inside: near})
		for began := time.Now(); time.Since(began) < 5*time.Second; {
			d.gets(db, 1, 1)
		}
		if trips := viewsOfTwoReads(d, db, 1); trips > 2.1 {
			t.Errorf("a View of two reads takes %.2f round trips", trips)
		}
	})
}
