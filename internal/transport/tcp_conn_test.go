package transport

import (
	"bufio"
	"net"
	"os"
	"testing"
	"testing/synctest"
	"time"
)

// slowLink moves 2 MiB a second, and obeys deadlines.
type slowLink struct {
	net.Conn
	deadline time.Time
}

func (l *slowLink) SetReadDeadline(at time.Time) error  { l.deadline = at; return nil }
func (l *slowLink) SetWriteDeadline(at time.Time) error { l.deadline = at; return nil }
func (l *slowLink) Write(b []byte) (int, error)         { return l.Read(b) }

func (l *slowLink) Read(b []byte) (int, error) {
	if time.Sleep(time.Duration(len(b)) * time.Second / (2 << 20)); time.Now().After(l.deadline) {
		return 0, os.ErrDeadlineExceeded
	}
	return len(b), nil
}

func TestALargeEntryPassesASlowLink(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const size = 40 << 20
		link := new(slowLink)
		c := &tcpConn{m: &manager{timeouts: defaultTimeouts, ctx: t.Context()}, conn: link, in: bufio.NewReader(link)}
		r := &reception{size: size}
		if err := c.readInto(newInbox(func() {}), r, 0); err != nil {
			t.Fatal("read:", err)
		}
		if err := c.write(&net.Buffers{r.data}); err != nil {
			t.Error("write:", err)
		}
		if c.readInto(newInbox(func() {}), &reception{size: size, client: true}, 0) == nil {
			t.Error("a slow client keeps the others waiting")
		}
	})
}
