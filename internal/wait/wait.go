// Package wait has pauses that end with a context, and signals that never wait.
package wait

import (
	"context"
	"time"
)

// Sleep pauses for a time, or until the context ends. It reports whether the whole time has passed.
func Sleep(ctx context.Context, d time.Duration) bool { return For(ctx, time.After(d)) }

// For waits until a channel delivers or is closed. It returns false if the context ends before.
// With [time.Tick] it makes a loop that runs at intervals.
func For[T any](ctx context.Context, c <-chan T) bool {
	select {
	case <-ctx.Done():
		return false
	case <-c:
		return true
	}
}

// Wake sends a signal to a channel that has room for one, unless it has a signal already.
func Wake(c chan<- struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

// Closed reports whether a channel is closed to which nothing is ever sent.
func Closed(c <-chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}
