package redis

import (
	"errors"
	"io"
	"os"
	"time"

	"github.com/anodekv/anode/internal/wait"
	"github.com/anodekv/anode/redis/internal/budget"
)

// backlog holds what a client has sent while its connection could not run commands.
type backlog struct {
	chunks [][]byte
	bytes  int
	memory budget.Account
}

// receive reads once from r. It returns a [*budget.Error] if there is no room.
func (b *backlog) receive(r io.Reader) error {
	if n := len(b.chunks); n == 0 || len(b.chunks[n-1]) == cap(b.chunks[n-1]) {
		size := min(max(b.bytes, firstBuffer), keptBuffer)
		if err := b.memory.Add(size); err != nil {
			return err
		}
		b.chunks = append(b.chunks, make([]byte, 0, size))
	}
	last := &b.chunks[len(b.chunks)-1]
	n, err := r.Read((*last)[len(*last):cap(*last)])
	*last, b.bytes = (*last)[:len(*last)+n], b.bytes+n
	return err
}

// Read takes the oldest bytes. There must be some.
func (b *backlog) Read(to []byte) (int, error) {
	n := copy(to, b.chunks[0])
	b.chunks[0], b.bytes = b.chunks[0][n:], b.bytes-n
	b.memory.Force(b.memory.Held() - n)
	if b.bytes == 0 {
		b.clear()
	} else if len(b.chunks[0]) == 0 {
		b.chunks[0] = nil
		b.chunks = b.chunks[1:]
	}
	return n, nil
}

func (b *backlog) clear() {
	b.chunks, b.bytes = nil, 0
	b.memory.Release()
}

// receiveDuring calls a function that waits, and reads from the socket meanwhile. It stops reading
// when maxUnread bytes wait to be parsed, or the budget has no room for more.
func (c *conn) receiveDuring(maxUnread int, waits func()) {
	done := make(chan struct{})
	go func() {
		waits()
		close(done)
		c.interrupt()
	}()
	for !wait.Closed(done) && !c.ending.Load() && c.in.unread() < maxUnread {
		err := c.in.ahead.receive(c.sock)
		if _, full := errors.AsType[*budget.Error](err); full {
			break
		}
		c.received(err)
	}
	<-done
	if c.in.ahead.bytes == 0 {
		c.in.ahead.clear()
	}
}

// outputLimit returns how much output may wait before the connection runs no more commands.
func (c *conn) outputLimit() int {
	switch {
	case !c.authenticated: // a client without the password must not take much memory
		return 0
	case c.s.budget.Tight():
		return keptBuffer
	}
	return maxOutput
}

// awaitRoom waits until the client has read enough of its replies.
//
// Many clients send a whole pipeline before they read a reply. If the server stopped reading, both
// would wait for ever. So it keeps the commands, which are usually smaller than their replies.
func (c *conn) awaitRoom() {
	if !c.authenticated {
		c.out.drain()
		return
	}
	defer c.interrupt() // for those that this has consumed
	progress := make(chan struct{}, 1)
	wake := func() {
		wait.Wake(progress)
		c.interrupt()
	}
	for stalled := false; !c.ending.Load() && c.out.holdsMore(c.outputLimit(), wake); {
		err := c.in.ahead.receive(c.sock)
		switch _, full := errors.AsType[*budget.Error](err); {
		case full && stalled:
			c.abandon(err)
		case full, errors.Is(err, io.EOF):
			select {
			case <-progress:
				stalled = false
			case <-time.After(c.s.stallTimeout):
				stalled = true
			}
		default:
			stalled = false
			c.received(err)
		}
	}
}

// abandon ends a connection whose commands find no room, and whose client reads nothing. No further
// command of it may run.
func (c *conn) abandon(why error) {
	c.s.Log.Warn("a Redis client is disconnected: its pipeline is too long for the memory of the server", "client", c.id, "error", why)
	c.in.ahead.clear()
	c.abandoned = why
	c.end()
}

// explainEnd sends the error of an abandoned connection, behind the replies of all commands that
// have had an effect. It lets the client finish its writing, so that it gets to read them.
func (c *conn) explainEnd() {
	c.w.Error(errorReply(c.abandoned) + ": the connection is closed; read replies before you send more commands")
	c.out.send(c.w.Buf, false)
	c.w.Buf = c.w.Buf[:0]
	for dropped := make([]byte, smallBuffer); c.out.holdsMore(0, c.interrupt); {
		if _, err := c.sock.Read(dropped); errors.Is(err, os.ErrDeadlineExceeded) {
			c.received(err)
		} else if err != nil {
			break
		}
	}
}
