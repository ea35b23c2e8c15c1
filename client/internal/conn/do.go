package conn

import (
	"context"
	"errors"

	"github.com/anodekv/anode/internal/env"
)

// The errors of [Conn.Do].
var (
	ErrClosed = errors.New("the connection is closed")
	ErrUnsent = errors.New("nothing was sent")
)

// Do makes a call and waits for its result, or cancels it when the context ends. Afterwards the
// connection uses nothing that the call refers to. If Do fails, the call has no result, and nothing
// was sent.
func (c *Conn) Do(ctx context.Context, k *Call) error {
	err := c.do(ctx, k)
	if err == nil && k.Done.AnswerBytes > 0 { // a read belongs in a lane of larger calls
		return c.do(ctx, k)
	}
	return err
}

func (c *Conn) do(ctx context.Context, k *Call) error {
	if err := c.submit(ctx, k); err != nil {
		return err
	}
	if c.env.Wait(ctx, k.completed, env.Forever) {
		return nil
	}
	switch c.withdraw(k) {
	case queued:
		return ErrUnsent
	case answered:
		return nil
	}
	env.Await(c.env, k.completed) // the result has come first
	return nil
}

func (c *Conn) submit(ctx context.Context, k *Call) error {
	if c.Closed() {
		return ErrClosed
	}
	if ctx.Err() != nil {
		return ErrUnsent
	}
	k.stage, k.cancelled, k.retried, k.only = queued, false, false, false
	k.measure(c.Layout())
	if c.tryDirect(k) {
		c.awaitDirect(ctx, k)
		return nil
	}
	wake, ok := c.queue.put(k)
	if !ok {
		return ErrClosed
	}
	if wake {
		c.wake()
	}
	return nil
}

// withdraw cancels a call in its caller's goroutine, and so waits for no iteration. Requests have
// their own copies of keys and values. It returns the last stage of the call.
func (c *Conn) withdraw(k *Call) stage {
	defer c.wake()
	c.mu.Lock()
	defer c.mu.Unlock()
	if k.stage == waiting || k.stage == running {
		now := c.Now()
		c.cancel(now, k)
		c.complete(now, c.coord.Completions())
		c.iterationDue = true
	}
	switch k.stage {
	case queued:
		c.queue.remove(k)
	case answered:
		c.answered.remove(k)
	}
	return k.stage
}
