// Package wait has pauses that end with a context.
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
