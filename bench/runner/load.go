package runner

import (
	"context"
	"errors"
	"fmt"
	"io"
	"sync"
	"sync/atomic"
	"time"

	"github.com/anodekv/anode/bench/workload"
	"github.com/anodekv/anode/internal/wait"
)

const (
	// loadTries is how often an insert is tried. It suffices for several elections.
	loadTries = 10
	// pauseAfterError limits the rate of requests to a store that fails at once.
	pauseAfterError = 10 * time.Millisecond
)

// Load inserts the initial keys of the workload in order. Each store inserts one key at a time. A
// failed insert is retried several times, each for up to timeout.
func Load(ctx context.Context, w *workload.Workload, stores []Store, timeout time.Duration, progress io.Writer) error {
	outer := ctx
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	keys := uint64(w.Config().Keys)
	var next, done atomic.Uint64
	var all sync.WaitGroup
	for i, s := range stores {
		all.Go(func() {
			d := w.Generator(-1 - i) // different from the generators of the run
			limit := limit{parent: ctx, timeout: timeout}
			defer limit.end()
			for n := next.Add(1) - 1; n < keys && ctx.Err() == nil; n = next.Add(1) - 1 {
				op := d.Load(n)
				if err := insert(ctx, s, &op, &limit); err != nil {
					cancel(fmt.Errorf("load key %d of %d: %w", n+1, keys, err))
					return
				}
				done.Add(1)
			}
		})
	}
	stop := every(progress, func(int) string { return fmt.Sprintf("loaded %d of %d keys", min(done.Load(), keys), keys) })
	all.Wait()
	stop()
	if outer.Err() != nil {
		return fmt.Errorf("interrupted after %d of %d keys: %w", min(done.Load(), keys), keys, context.Cause(outer))
	}
	return context.Cause(ctx)
}

func insert(ctx context.Context, s Store, op *workload.Op, l *limit) error {
	for try := 1; ; try++ {
		err := s.Do(l.context(time.Now()), op).Err
		if err == nil || ctx.Err() != nil || try == loadTries {
			return err
		}
		wait.Sleep(ctx, pauseAfterError)
	}
}

// limit makes contexts with a deadline. A context is used for many operations, because creating one
// costs as much as some stores need for an operation. Each operation has at least the timeout, and
// at most 1/[limitShare] more.
type limit struct {
	parent  context.Context
	timeout time.Duration

	current context.Context
	cancel  context.CancelFunc
	until   time.Time // later operations need a new context
}

// limitShare is the part of the timeout for which a context is reused.
const limitShare = 8

// context returns a context for an operation that starts now.
func (l *limit) context(now time.Time) context.Context {
	if l.current == nil || now.After(l.until) {
		l.end()
		l.until = now.Add(l.timeout / limitShare)
		l.current, l.cancel = context.WithDeadline(l.parent, l.until.Add(l.timeout))
	}
	return l.current
}

// end releases the last context.
func (l *limit) end() {
	if l.cancel != nil {
		l.cancel()
	}
}

// every writes a line each second, replacing the one before, until stop is called. A nil writer is
// allowed. Seconds are counted from 1.
func every(w io.Writer, line func(second int) string) (stop func()) {
	if w == nil {
		return func() {}
	}
	ctx, cancel := context.WithCancel(context.Background())
	var writing sync.WaitGroup
	writing.Go(func() {
		for n, second := 1, time.Tick(time.Second); wait.For(ctx, second); n++ {
			_, _ = fmt.Fprintf(w, "\r\x1b[K%s", line(n))
		}
		_, _ = io.WriteString(w, "\r\x1b[K") // clear the line
	})
	return func() { cancel(); writing.Wait() }
}

// errNothing says that a run has no result.
var errNothing = errors.New("no operation succeeded in the time measured")
