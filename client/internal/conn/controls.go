package conn

import (
	"context"
	"math"
	"net/netip"
	"time"

	"github.com/anodekv/anode/internal/wire"
)

// Controls let tests and measurements bring a connection into a certain state.
type Controls struct{ Conn *Conn }

// SleepFor sets how long the client's loop sleeps if nothing is due.
func (t Controls) SleepFor(d time.Duration) {
	t.Conn.mu.Lock()
	defer t.Conn.mu.Unlock()
	t.Conn.idle = d
}

// Sleeps reports whether the loop will sleep for at least d unless it is woken.
func (t Controls) Sleeps(d time.Duration) bool {
	t.Conn.mu.Lock()
	defer t.Conn.mu.Unlock()
	return t.Conn.sleepsUntil > t.Conn.Now().Add(wire.Duration(d))
}

// Parked reports whether the loop leaves the receiving to the callers.
func (t Controls) Parked() bool { return t.Conn.parked.Load() }

// WhileIterating runs start, and lets the loop make no iteration until n calls are queued.
func (t Controls) WhileIterating(n int, start func()) {
	t.Conn.turning.Lock()
	defer t.Conn.turning.Unlock()
	start()
	for t.Conn.queue.len() < n {
		t.Conn.env.Yield()
	}
}

// ResolveBy replaces the name service.
func (t Controls) ResolveBy(lookUp func(ctx context.Context, network, host string) ([]netip.Addr, error)) {
	t.Conn.mu.Lock()
	defer t.Conn.mu.Unlock()
	t.Conn.follower.lookUp = lookUp
}

// AskOnlyForTheCoordinator ends the polls, and the questions for the bootstrap number.
func (t Controls) AskOnlyForTheCoordinator() {
	t.Conn.mu.Lock()
	defer t.Conn.mu.Unlock()
	t.Conn.probe.lookAt = math.MaxInt64
}

// CommitApart lets the coordinator merge no transactions from now on.
func (t Controls) CommitApart() {
	t.Conn.mu.Lock()
	defer t.Conn.mu.Unlock()
	t.Conn.coord.CommitApart()
}

// Readers returns the number of transactions and snapshots for which old versions are kept.
func (t Controls) Readers() (n int) {
	t.Conn.needs.mu.Lock()
	defer t.Conn.needs.mu.Unlock()
	for _, r := range t.Conn.needs.readers {
		n += r.n
	}
	return n
}
