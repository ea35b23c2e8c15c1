package client_test

import (
	"fmt"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/anodekv/anode/internal/transport"
)

// idleCounter counts the iterations of a client that begin without a datagram.
type idleCounter struct {
	transport.Conn
	turns atomic.Uint64
}

func (c *idleCounter) Recv(into []transport.Datagram, wait time.Duration) (int, error) {
	n, err := c.Conn.Recv(into, wait)
	if n == 0 {
		c.turns.Add(1)
	}
	return n, err
}

// pollsTooOften counts how often a single caller makes the coordinators look for work. A call needs
// one Ready for its requests and one for its result, however many answers it gets. Nothing is due
// in between, and there is nothing to share.
func pollsTooOften(t *testing.T) (wrong string) {
	for _, shards := range []int{1, 4} {
		synctest.Test(t, func(t *testing.T) {
			const calls, spare = 200, 10
			// The answers of a quorum arrive one by one.
			trips := func(a, b int) time.Duration { return time.Duration(100+20*min(a, b)) * time.Microsecond }
			d := newDistantAt(t, shards, 3, 100*time.Microsecond, sites{between: trips})
			idle := &idleCounter{Conn: d.listenAsClient()}
			db, ctx := d.openOn(idle), t.Context()
			for _, c := range []struct {
				name string
				call func(key string) error
			}{
				{"put", func(key string) error { return db.Put(ctx, key, nil) }},
				{"get", func(key string) error { return second(db.Get(ctx, key)) }},
			} {
				idle.turns.Store(0)
				before := db.Controls().Conn.Stats()
				for i := range calls {
					d.must(c.call(fmt.Sprint("key", i)))
				}
				after := db.Controls().Conn.Stats()
				readies := after.Coordinator.Readies - before.Coordinator.Readies
				ticks := after.Coordinator.Ticks - before.Coordinator.Ticks
				if readies > 2*calls+idle.turns.Load()+spare || ticks > idle.turns.Load()+spare {
					wrong = fmt.Sprintf("%d calls of %s at %d shards need %d Readies and %d Ticks", calls, c.name, shards, readies, ticks)
				}
			}
		})
	}
	return wrong
}

func TestASingleCallerPollsNothing(t *testing.T) {
	if wrong := pollsTooOften(t); wrong != "" {
		t.Error(wrong)
	}
}
