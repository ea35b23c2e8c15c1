package conn

import (
	"context"
	"time"

	"github.com/anodekv/anode/internal/env"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn/coordinator/times"
)

// A single caller makes the iterations itself, while the loop is parked.

// tryDirect makes an iteration for one call in the caller's goroutine. It does so only if the
// client has nothing else to do, because the loop sleeps then, and waking it costs more than the
// iteration. Otherwise it returns false, and the call must be queued, so that it can share a
// datagram.
func (c *Conn) tryDirect(k *Call) bool {
	if !c.turning.TryLock() {
		return false
	}
	defer c.turning.Unlock()
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.over || c.closing.Load() || c.incomplete() > 0 || c.queue.len() > 0 {
		return false
	}
	now := c.Now()
	if c.coord.Busy(now) {
		return false
	}
	c.batcher = batcher{}
	c.single.Add(1)
	c.pace.called(now)
	k.only = true
	c.begin(now, k)
	if c.coord.HasCalls() || !c.coord.HasReady() { // it waits for a Tick to send something
		c.coord.Tick(now)
	}
	c.flush(now)
	if !c.parked.Load() && (c.nextDeadline() < c.sleepsUntil || len(c.doubts.calls) > 0) {
		c.socket.Wake()
	}
	return true
}

// awaitDirect receives the answer to a call in the caller's goroutine, if the loop is parked. When
// it returns, the call is complete or the loop receives.
func (c *Conn) awaitDirect(ctx context.Context, k *Call) {
	if c.parked.Load() && (k.kind != verdict || len(k.completed) == 0) && (!c.receiver.TryLock() || !c.receiveDirect(ctx, k)) {
		c.wake()
	}
}

// receiveDirect makes iterations until a call is complete. It returns false if the loop must take
// over: if the answer takes long, other calls have come, the context has ended, or something else
// is due before the loop looks.
func (c *Conn) receiveDirect(ctx context.Context, k *Call) bool {
	defer c.receiver.Unlock()
	for sleep := time.Duration(times.DirectWait); ; {
		n, err := c.socket.Recv(c.in, min(sleep, times.DirectWait))
		if err != nil {
			return false
		}
		next := c.iterate(c.in[:n])
		if len(k.completed) > 0 {
			return !next.early
		}
		sleep = next.sleep
		if n == 0 || c.single.Load() == 0 || ctx.Err() != nil {
			return false
		}
	}
}

// dueEarly reports whether something is due before the loop ends its sleep.
func (c *Conn) dueEarly() bool {
	return c.dueAt < c.sleepsUntil || c.coord.AwaitsVotes() && c.sleepsUntil > c.pace.votesDue() || c.iterationDue
}

// park leaves the receiving to the callers, if there is only one call at a time. It returns true
// when the loop must receive again: after a signal, or when something is due.
func (c *Conn) park(received bool) bool {
	if c.single.Load() < parkAfter {
		return false
	}
	// Callers look at parked after they have submitted. So a new call is either seen by parkTime,
	// or its goroutine sees that the loop is parked.
	c.parked.Store(true)
	defer c.parked.Store(false)
	longest := c.parkTime(false, received)
	if longest == 0 {
		return false
	}
	c.receiver.Unlock()
	for longest > 0 {
		calls := c.single.Load()
		if c.env.Wait(context.Background(), c.resume, longest) || c.single.Load() == calls {
			break
		}
		longest = c.parkTime(true, true) // callers have made the iterations meanwhile
	}
	env.Await(c.env, c.receiver)
	return true
}

// parkTime returns for how long the loop may be parked, or 0 if it must receive. Keys stay locked
// until the final votes are received. If the loop is parked already, a call that is under way has
// its own receiver, or wakes the loop.
func (c *Conn) parkTime(already, received bool) time.Duration {
	c.mu.Lock()
	defer c.mu.Unlock()
	now := c.Now()
	calling := c.incomplete() > 0
	if calling && !already || c.queue.len() > 0 || c.closing.Load() || c.probe.answered != nil || c.follower.listens(now) {
		return 0
	}
	// The deadline of the next request may be earlier than that of an open one.
	due := c.nextDeadline()
	active := received && due != wire.Time(never)
	// The callers' last iteration may be long ago, and a reminder must not wait for two sleeps.
	longest := min(c.sleepTime(now, due, active), time.Duration(c.needs.remindAt.Sub(now))+c.idle)
	switch {
	case !c.coord.AwaitsVotes():
	case calling:
		longest = min(longest, times.VoteWait)
	default:
		longest = min(longest, time.Duration(c.pace.votesDue().Sub(now)))
	}
	if longest <= 0 {
		return 0
	}
	c.sleepsUntil = now.Add(wire.Duration(longest))
	return longest
}
