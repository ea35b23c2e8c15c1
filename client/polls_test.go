package client_test

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"
)

// pollsTooOften counts how often a single caller makes the coordinators look for work. A call needs
// one Ready for its requests and one for its result, however many answers it gets. Nothing is due
// in between, and there is nothing to share.
func pollsTooOften(t *testing.T) (wrong string) {
	for _, shards := range []int{1, 4} {
		synctest.Test(t, func(t *testing.T) {
			const calls, spare = 200, 20 // a few turns belong to no call
			// The answers of a quorum arrive one by one.
			trips := func(a, b int) time.Duration { return time.Duration(100+20*min(a, b)) * time.Microsecond }
			d := newDistantAt(t, shards, 3, 100*time.Microsecond, sites{between: trips})
			db, ctx := d.open(), t.Context()
			for _, c := range []struct {
				name string
				call func(key string) error
			}{
				{"put", func(key string) error { return db.Put(ctx, key, nil) }},
				{"get", func(key string) error { return second(db.Get(ctx, key)) }},
			} {
				before := db.Controls().Conn.Stats()
				for i := range calls {
					d.must(c.call(fmt.Sprint("key", i)))
				}
				after := db.Controls().Conn.Stats()
				readies := after.Coordinator.Readies - before.Coordinator.Readies
				ticks := after.Coordinator.Ticks - before.Coordinator.Ticks + after.Shared.Ticks - before.Shared.Ticks
				if readies > 2*calls+spare || ticks > spare {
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
