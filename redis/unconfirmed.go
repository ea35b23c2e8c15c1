package redis

import (
	"context"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/anodekv/anode/internal/wait"
)

// Several libraries send SUBSCRIBE and return without its confirmation. If the program then
// publishes on another connection, Redis has all but always run SUBSCRIBE first. Here it takes
// round trips, so commands that depend on subscriptions wait for the changes that arrived earlier.

const (
	// confirmationWait bounds that wait, because a change may need a shard that is down.
	confirmationWait = 500 * time.Millisecond
	// awaitedChanges is how many successive changes of a connection others wait for. A client that
	// sends thousands must not hold up those who publish.
	awaitedChanges = 8
	// seriesLookahead is how many bytes a change receives while it is written. One is enough to
	// know that the series may go on.
	seriesLookahead = 1
)

// unconfirmed has the series of changes that are under way at a server.
type unconfirmed struct {
	limit time.Duration // confirmationWait, except in tests
	count atomic.Int64  // of series, so that writers seldom need the mutex

	mu     sync.Mutex
	series map[chan struct{}]bool // each channel is closed at the end of its series
	// stalled means that somebody has waited in vain, and no series has ended in time since.
	stalled bool
}

func (u *unconfirmed) init() {
	u.limit = confirmationWait
	u.series = map[chan struct{}]bool{}
}

// begin adds a series, and returns the function that ends it.
func (u *unconfirmed) begin() (end func()) {
	over, began := make(chan struct{}), time.Now()
	u.mu.Lock()
	defer u.mu.Unlock()
	u.series[over] = true
	u.count.Store(int64(len(u.series)))
	return func() {
		u.mu.Lock()
		defer u.mu.Unlock()
		delete(u.series, over)
		u.count.Store(int64(len(u.series)))
		if time.Since(began) < u.limit {
			u.stalled = false
		}
		close(over)
	}
}

// await waits for the series that have begun before the call.
func (u *unconfirmed) await(ctx context.Context) {
	if u.count.Load() == 0 {
		return
	}
	u.mu.Lock()
	if u.stalled {
		u.mu.Unlock()
		return
	}
	earlier := slices.Collect(maps.Keys(u.series))
	waiting, cancel := context.WithTimeout(ctx, u.limit)
	defer cancel()
	u.mu.Unlock()

	for _, over := range earlier {
		if !wait.For(waiting, over) {
			if ctx.Err() == nil {
				u.giveUp(earlier)
			}
			return
		}
	}
}

// giveUp notes a wait in vain. Nobody waits for these series again, even after others get on.
func (u *unconfirmed) giveUp(series []chan struct{}) {
	u.mu.Lock()
	defer u.mu.Unlock()
	for _, over := range series {
		delete(u.series, over)
	}
	u.count.Store(int64(len(u.series)))
	u.stalled = true
}

// changeSeries is the changes of subscriptions that a connection runs without a pause. The next one
// has arrived before the previous one was confirmed.
type changeSeries struct {
	changes int
	among   *unconfirmed // nil while nobody waits for it
	end     func()
}

// add counts a change. Those who wait for u then wait for the series.
func (s *changeSeries) add(u *unconfirmed) {
	s.changes++
	switch {
	case s.changes > awaitedChanges:
		s.release()
	case s.among != u:
		end := u.begin()
		s.release()
		s.among, s.end = u, end
	}
}

// release lets the commands go on that wait for the series.
func (s *changeSeries) release() {
	if s.among != nil {
		s.end()
		s.among, s.end = nil, nil
	}
}

// finish ends the series, if there is one.
func (s *changeSeries) finish() {
	s.release()
	s.changes = 0
}
