package client_test

import (
	"fmt"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/anodekv/anode/internal/transport"
	"github.com/anodekv/anode/internal/wire"
)

// One call of one caller, with three replicas. Packets are those of all hosts until the call is
// finished everywhere, without what an idle cluster sends, too.
func TestPacketsAndEntriesOfCalls(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := newDistant(t, 2, 3, 200*time.Microsecond)
		db, ctx, keys := d.open(), t.Context(), 0
		fresh := func(shard int) string {
			keys++
			return d.keyAt(shard, fmt.Sprint(keys, "/"))
		}
		var packets, accepts atomic.Int64
		d.tap.Store(new(func(_ wire.Addr, p transport.Datagram) {
			switch wire.KindOf(p.Data) {
			case wire.KindHeartbeat, wire.KindEcho, wire.KindTopology:
				return
			case wire.KindAccept:
				accepts.Add(1)
			}
			packets.Add(1)
		}))
		for _, row := range []struct {
			name             string
			packets, entries int64
			call             func() error
		}{
			{"get", 4, 0, func() error { return second(db.GetMulti(ctx, fresh(0))) }},
			{"get of two shards", 8, 0, func() error { return second(db.GetMulti(ctx, fresh(0), fresh(1))) }},
			{"put", 11, 1, func() error { return db.Put(ctx, fresh(0), nil) }},
			{"add, through the log", 6, 1, func() error { return second(db.Add(ctx, fresh(0), 1)) }},
			{"rmw2", 13, 1, func() error { return inUpdate(readAndWrite)(ctx, db, fresh(0), fresh(0)) }},
			{"rmw2 of two shards", 40, 4, func() error { return inUpdate(readAndWrite)(ctx, db, fresh(0), fresh(1)) }},
		} {
			const calls = 80 // the median is that of a client which has learned its paths
			var sent, logged []int64
			for range calls {
				d.must(row.call())
				time.Sleep(20 * time.Millisecond)
				sent = append(sent, packets.Swap(0))
				logged = append(logged, accepts.Swap(0)/2)
			}
			slices.Sort(sent)
			slices.Sort(logged)
			if p, e := sent[calls/2], logged[calls/2]; p != row.packets || e != row.entries {
				t.Errorf("%s: %d packets and %d entries, want %d and %d", row.name, p, e, row.packets, row.entries)
			}
		}
	})
}

// leavesLocks lets a caller stop after many commits over two shards. Nobody but the loop is left to
// receive the last votes.
func leavesLocks(t *testing.T) (wrong string) {
	synctest.Test(t, func(t *testing.T) {
		d := newDistant(t, 2, 3, 100*time.Microsecond)
		db, other := d.open(), d.open()
		var last string
		for i := range 100 {
			last = d.keyAt(0, fmt.Sprint(i, "a"))
			d.must(inUpdate(overwrite)(t.Context(), db, last, d.keyAt(1, fmt.Sprint(i, "b"))))
			if i%20 != 19 {
				continue
			}
			if _, err := other.Get(within(t, 2*time.Millisecond), last); err != nil {
				wrong = fmt.Sprint("the last key stays locked: ", err)
			}
		}
	})
	return wrong
}

// keepsLocksInPauses has a caller whose commits follow its reads at once, and which then pauses.
func keepsLocksInPauses(t *testing.T) (wrong string) {
	synctest.Test(t, func(t *testing.T) {
		d := newDistant(t, 2, 3, 40*time.Microsecond)
		db, other := d.open(), d.open()
		for i := range 30 {
			time.Sleep(3 * time.Millisecond)
			key := d.keyAt(0, fmt.Sprint(i, "a"))
			d.must(inUpdate(readAndWrite)(t.Context(), db, key, d.keyAt(1, fmt.Sprint(i, "b"))))
			if _, err := other.Get(within(t, 20*d.trip), key); err != nil {
				wrong = fmt.Sprint("a key stays locked during a pause: ", err)
			}
		}
	})
	return wrong
}

func TestTheLoopReceivesTheLastVotes(t *testing.T) {
	if wrong := leavesLocks(t) + keepsLocksInPauses(t); wrong != "" {
		t.Error(wrong)
	}
}

// wakeCounter counts how often a client wakes its loop.
type wakeCounter struct {
	transport.Conn
	wakes atomic.Int64
}

func (c *wakeCounter) Wake() {
	c.wakes.Add(1)
	c.Conn.Wake()
}

// wakesTheLoop lets one caller commit over two shards without a pause. However long a round trip
// is, it receives all answers and votes itself.
func wakesTheLoop(t *testing.T) (wrong string) {
	for _, trip := range []time.Duration{70 * time.Microsecond, 730 * time.Microsecond} {
		synctest.Test(t, func(t *testing.T) {
			const calls = 100
			d := newDistant(t, 2, 3, trip)
			socket := &wakeCounter{Conn: d.listenAsClient()}
			db, awake := d.openOn(socket), 0
			for i := range calls {
				d.must(inUpdate(readAndWrite)(t.Context(), db, d.keyAt(0, fmt.Sprint(i, "a")), d.keyAt(1, fmt.Sprint(i, "b"))))
				if !db.Controls().Parked() {
					awake++
				}
			}
			if awake > calls/2 {
				wrong = fmt.Sprintf("the loop receives the answers of %d of %d calls, at a round trip of %v", awake, calls, trip)
			}
			if n := socket.wakes.Load(); n > calls/4 {
				wrong = fmt.Sprintf("%d calls wake the loop %d times, at a round trip of %v", calls, n, trip)
			}
		})
	}
	return wrong
}

func TestOneCallerLetsTheLoopSleep(t *testing.T) {
	if wrong := wakesTheLoop(t); wrong != "" {
		t.Error(wrong)
	}
}
