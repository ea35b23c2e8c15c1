// Package env gives blocking code what it needs from its process: time, waiting, goroutines and
// random numbers. The SDK takes them from nowhere else, so the simulator can run it from a seed.
//
// In the simulator one goroutine runs at a time, until it calls [Env.Wait]. So code that uses an
// Env blocks in no other way, holds no sync.Mutex while it waits, and does nothing in the order of
// a map.
package env

import (
	"context"
	"math"
	"net/netip"
	"sync/atomic"
	"time"
)

// Forever is the limit of a wait that has none.
const Forever time.Duration = math.MaxInt64

// Env is a process: [System], or a simulated one.
type Env interface {
	Now() time.Time
	Since(t time.Time) time.Duration

	// Wait receives from signal, which may be nil. It returns false if the limit passes or the
	// context ends first.
	Wait(ctx context.Context, signal <-chan struct{}, limit time.Duration) bool
	// WithTimeout and AfterFunc are those of package context.
	WithTimeout(ctx context.Context, d time.Duration) (context.Context, context.CancelFunc)
	AfterFunc(ctx context.Context, fn func()) (stop func() bool)
	// After is [time.AfterFunc].
	After(d time.Duration, fn func()) Timer
	// Go runs fn in a new goroutine.
	Go(fn func())
	// Yield may let other goroutines run. The caller may hold a mutex.
	Yield()

	// Read and Random give bytes and numbers that are fit for secrets. Read never fails.
	Read(b []byte) (int, error)
	Random() uint64
	// Serial counts up from a random number.
	Serial() uint64

	// LookUp resolves the name of a host.
	LookUp(ctx context.Context, network, host string) ([]netip.Addr, error)
}

// Timer has the methods of a [time.Timer].
type Timer interface {
	Reset(d time.Duration) bool
	Stop() bool
}

// Of returns the process of a connection: the connection itself if it is an Env, or [System].
func Of(conn any) Env {
	if e, ok := conn.(Env); ok {
		return e
	}
	return System{}
}

// Await receives from signal, however long that takes.
func Await(e Env, signal <-chan struct{}) { e.Wait(context.Background(), signal, Forever) }

// Sleep pauses for a time. It returns false if the context has ended.
func Sleep(ctx context.Context, e Env, d time.Duration) bool {
	if d > 0 {
		e.Wait(ctx, nil, d)
	}
	return ctx.Err() == nil
}

// Until returns the time that is left until t.
func Until(e Env, t time.Time) time.Duration { return t.Sub(e.Now()) }

// Each calls fn with 0 to n-1, each in its own goroutine, and waits for all.
func Each(e Env, n int, fn func(i int)) {
	if n == 0 {
		return
	}
	var returned atomic.Int64
	done := make(chan struct{})
	for i := range n {
		e.Go(func() {
			fn(i)
			if returned.Add(1) == int64(n) {
				close(done)
			}
		})
	}
	Await(e, done)
}

// Fraction returns a random number that is at least 0, and less than 1.
func Fraction(e Env) float64 { return float64(e.Random()>>11) / (1 << 53) }

// Secret returns random bytes.
func Secret(e Env) (secret [32]byte) {
	_, _ = e.Read(secret[:])
	return secret
}
