package sim

import (
	"context"
	"errors"
	"time"

	"github.com/anodekv/anode/internal/env"
	"github.com/anodekv/anode/internal/wait"
)

// deadline is a context that ends at a virtual time. Unlike a real one, it lets a child from
// context.WithCancel end with Canceled. The cause of that child is right.
type deadline struct {
	context.Context
	at time.Time
}

func (d *deadline) Deadline() (time.Time, bool) { return d.at, true }

func (d *deadline) Err() error {
	err := d.Context.Err()
	if err != nil && errors.Is(context.Cause(d.Context), context.DeadlineExceeded) {
		return context.DeadlineExceeded
	}
	return err
}

func (s *scheduler) WithTimeout(parent context.Context, d time.Duration) (context.Context, context.CancelFunc) {
	at := s.Now().Add(d)
	if earlier, ok := parent.Deadline(); ok && earlier.Before(at) {
		at = earlier
	}
	ctx, cancel := context.WithCancelCause(parent)
	if d <= 0 {
		cancel(context.DeadlineExceeded)
	}
	s.later(d, func() {
		if ctx.Err() == nil {
			cancel(context.DeadlineExceeded)
			s.plan()
		}
	})
	return &deadline{ctx, at}, func() { cancel(nil) }
}

func (s *scheduler) AfterFunc(ctx context.Context, fn func()) (stop func() bool) {
	over := make(chan struct{})
	stop = func() bool {
		if wait.Closed(over) {
			return false
		}
		close(over)
		return true
	}
	s.Go(func() {
		s.Wait(ctx, over, env.Forever)
		if stop() {
			fn()
		}
	})
	return stop
}

func (s *scheduler) After(d time.Duration, fn func()) env.Timer {
	t := &timer{s: s, fn: fn}
	t.Reset(d)
	return t
}

// timer is an [env.Timer] in virtual time.
type timer struct {
	s      *scheduler
	fn     func()
	resets int
	active bool
}

func (t *timer) Stop() bool {
	was := t.active
	t.active = false
	return was
}

func (t *timer) Reset(d time.Duration) bool {
	was := t.active
	t.active = true
	t.resets++
	resets := t.resets
	t.s.later(d, func() {
		if resets == t.resets && t.Stop() {
			t.s.Go(t.fn)
		}
	})
	return was
}
