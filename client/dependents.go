package client

import (
	"context"
	"sync"
)

// dependents are what is built on a client and ends with it: its locks, and their waiters.
type dependents struct {
	mu sync.Mutex
	// closing ends when the client begins to close. It is nil until it is needed.
	closing context.Context
	end     context.CancelCauseFunc
	count   int
	// gone is closed while count is 0.
	gone chan struct{}
}

// Attach registers a lock or a waiter with the client. It returns a context that ends when the
// client begins to close, with the error of later calls as its cause. A closing client still
// accepts calls until detach, or for CloseWait. Calling detach twice has no effect.
func (c clientExtras) Attach() (closing context.Context, detach func()) {
	d := &c.dependents
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.closing == nil {
		d.closing, d.end = context.WithCancelCause(context.Background())
		c.env.AfterFunc(c.conn.Running(), func() { d.end(c.closed("lock", "")) })
	}
	if d.count == 0 {
		d.gone = make(chan struct{})
	}
	d.count++
	return d.closing, sync.OnceFunc(d.detach)
}

func (d *dependents) detach() {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.count--
	if d.count == 0 {
		close(d.gone)
	}
}

// close tells the dependents of a client that it closes, and waits for their last calls.
func (d *dependents) close(c *Client) {
	d.mu.Lock()
	end, gone := d.end, d.gone
	d.mu.Unlock()
	if end != nil {
		end(c.closed("lock", ""))
		c.env.Wait(context.Background(), gone, c.config.CloseWait)
	}
}

// mode changes how all calls of a [Client] wait. It is zero, except in the copies that locks use.
type mode struct{ keepsAlive, impatient bool }

// KeepAlive returns a copy of the client for the few calls that keep something alive, such as the
// renewals of locks. In the connection they wait only behind each other, and at the leaders they
// get their turns first.
func (c clientExtras) KeepAlive() *Client {
	m := c.mode
	m.keepsAlive = true
	return newClient(c.shared, m)
}

// Impatient returns a copy of the client for commits whose caller wants to learn soon which key is
// in their way. It resends the commit of an attempt only once, in a turn at all of its keys.
func (c clientExtras) Impatient() *Client {
	m := c.mode
	m.impatient = true
	return newClient(c.shared, m)
}

// Observe calls do, and reports it to the observer of the client as one operation.
func (c clientExtras) Observe(ctx context.Context, name, key string, do func(context.Context) error) error {
	_, err := observe(ctx, c.Client, Op{name, key}, func(ctx context.Context, _ *Result) (struct{}, error) { return struct{}{}, do(ctx) })
	return err
}
