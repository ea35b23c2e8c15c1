package redis

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/anodekv/anode/internal/auth/audit"
)

// tlsPiece is how much a client with TLS must read within writeTimeout.
const tlsPiece = 64 << 10

// secured is a connection with TLS. A write that times out breaks it, so [output] never writes to
// it with a short time limit.
type secured struct{ *tls.Conn }

// Write writes the first piece of b, so that each piece gets its own deadline.
func (s secured) Write(b []byte) (int, error) {
	n, err := s.Conn.Write(b[:min(len(b), tlsPiece)])
	if err != nil {
		return n, fmt.Errorf("the connection is broken: %v", err) // not wrapped: a timeout must not look temporary
	}
	return n, s.SetWriteDeadline(time.Time{}) // a read can write, too
}

// Close closes the connection without the last message of TLS, for which it might have to wait.
func (s secured) Close() error { return s.NetConn().Close() }

// handshake reports whether the connection is ready for commands.
func (c *conn) handshake() bool {
	sock, ok := c.sock.(secured)
	if !ok {
		return true
	}
	ctx, cancel := context.WithTimeout(c.s.ctx, c.s.authTimeout)
	defer cancel()
	err := sock.HandshakeContext(ctx)
	if err == nil || errors.Is(err, io.EOF) || c.ending.Load() { // load balancers connect and go
		return err == nil
	}
	c.s.failedHandshakes.Add(1)
	c.s.audit.LoginFailed(audit.Who{Addr: sock.RemoteAddr()}, "TLS handshake: "+audit.Text(err.Error()))
	if e, ok := errors.AsType[tls.RecordHeaderError](err); ok && e.Conn != nil {
		newOutput(e.Conn).refuse("ERR this port needs TLS")
	}
	return false
}
