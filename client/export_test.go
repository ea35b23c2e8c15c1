package client

import (
	"context"
	"math"
	"net/netip"
	"runtime"
	"time"

	"github.com/anodekv/anode/paxos/wire"
)

// SleepFor sets how long the client's loop sleeps if nothing is due.
func (c *Client) SleepFor(d time.Duration) {
	c.loop.mu.Lock()
	defer c.loop.mu.Unlock()
	c.loop.idle = d
}

// Sleeps reports whether the loop will sleep for at least d unless it is woken.
func (c *Client) Sleeps(d time.Duration) bool {
	c.loop.mu.Lock()
	defer c.loop.mu.Unlock()
	return c.loop.sleepsUntil > c.loop.now().Add(wire.Duration(d))
}

// Parked reports whether the loop leaves the receiving to the callers.
func (c *Client) Parked() bool { return c.loop.parked.Load() }

// WhileInTurn runs start, and lets the loop make no turn until n calls are queued.
func (c *Client) WhileInTurn(n int, start func()) {
	c.loop.mu.Lock()
	defer c.loop.mu.Unlock()
	for start(); c.loop.queue.len() < n; {
		runtime.Gosched()
	}
}

// WindowCalls is the size of the window.
const WindowCalls = windowCalls

// ResolveBy replaces the name service.
func (c *Client) ResolveBy(lookUp func(ctx context.Context, network, host string) ([]netip.Addr, error)) {
	c.loop.mu.Lock()
	defer c.loop.mu.Unlock()
	c.loop.follower.lookUp = lookUp
}

// AskOnlyForTheCoordinator ends the polls, and the questions for the founding number.
func (c *Client) AskOnlyForTheCoordinator() {
	c.loop.mu.Lock()
	defer c.loop.mu.Unlock()
	c.loop.probe.lookAt = math.MaxInt64
}
