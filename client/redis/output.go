package redis

import (
	"errors"
	"net"
	"os"
	"sync"
	"sync/atomic"
	"time"
)

const (
	// maxOutput bounds the bytes that wait for a client. Above it, the server takes no further
	// commands from the client, and disconnects a subscriber.
	maxOutput = 64 << 20
	// directWrite is how long the goroutine of a connection waits for a client that does not read.
	directWrite = 10 * time.Millisecond
	// writeTimeout is the time after which a client that reads nothing is disconnected.
	writeTimeout = time.Minute
)

// output sends bytes to a client, in the order of the calls. It is safe for concurrent use.
//
// Many clients send a whole pipeline before they read a reply. If the server stopped reading while
// it cannot write, both would wait for ever. So a second goroutine writes what the socket does not
// take at once. Any failure closes the socket.
type output struct {
	sock net.Conn
	tls  bool
	sent atomic.Int64 // bytes, for INFO

	mu      sync.Mutex
	waiting []byte
	// writing means that a goroutine writes, and will see waiting. progress reports its steps.
	writing  bool
	progress sync.Cond
}

func newOutput(sock net.Conn) *output {
	o := &output{sock: sock}
	_, o.tls = sock.(secured)
	o.progress.L = &o.mu
	return o
}

// send sends replies. It waits while more than limit bytes are unsent. The caller can reuse b
// afterwards.
func (o *output) send(b []byte, limit int) {
	o.mu.Lock()
	defer o.mu.Unlock()
	for len(o.waiting) > limit {
		o.progress.Wait()
	}
	if o.writing || o.tls {
		o.leave(b)
		return
	}
	o.writing = true
	o.mu.Unlock()
	rest := o.write(b, directWrite)
	o.mu.Lock()
	if len(rest) > 0 {
		o.waiting = append(append([]byte(nil), rest...), o.waiting...)
	}
	if o.writing = len(o.waiting) > 0; o.writing {
		go o.writeWaiting()
	}
}

// push is send for messages to subscribers. It never waits.
func (o *output) push(b []byte) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if len(o.waiting) > maxOutput {
		_ = o.sock.Close()
		return
	}
	o.leave(b)
}

// leave leaves bytes to the second goroutine. The caller holds the mutex.
func (o *output) leave(b []byte) {
	o.waiting = append(o.waiting, b...)
	if !o.writing {
		o.writing = true
		go o.writeWaiting()
	}
}

// write returns what it could not write in time.
func (o *output) write(b []byte, limit time.Duration) []byte {
	_ = o.sock.SetWriteDeadline(time.Now().Add(limit))
	n, err := o.sock.Write(b)
	o.sent.Add(int64(n))
	if err != nil && !errors.Is(err, os.ErrDeadlineExceeded) {
		_ = o.sock.Close()
		return nil
	}
	return b[n:]
}

func (o *output) writeWaiting() {
	for b := o.take(); len(b) > 0; b = o.take() {
		for len(b) > 0 {
			rest := o.write(b, writeTimeout)
			if len(rest) == len(b) {
				_ = o.sock.Close()
			}
			b = rest
		}
	}
}

// take returns the waiting bytes. If there are none, the caller must stop writing.
func (o *output) take() []byte {
	o.mu.Lock()
	defer o.mu.Unlock()
	b := o.waiting
	o.waiting, o.writing = nil, len(b) > 0
	o.progress.Broadcast()
	return b
}

// close closes the socket when everything is sent.
func (o *output) close() {
	o.mu.Lock()
	defer o.mu.Unlock()
	for o.writing {
		o.progress.Wait()
	}
	if sock, ok := o.sock.(secured); ok {
		_ = sock.CloseWrite() // without it clients report a truncated connection
	}
	_ = o.sock.Close()
}
