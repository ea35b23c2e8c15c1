package redis

import (
	"errors"
	"net"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/anodekv/anode/redis/internal/budget"
)

const (
	// maxOutput bounds the bytes that wait for a client. Above it, the server runs no further
	// commands of the client, and disconnects a subscriber.
	maxOutput = 64 << 20
	// directWrite is how long the goroutine of a connection waits for a client that does not read.
	directWrite = 10 * time.Millisecond
	// writeTimeout is the time after which a client that reads nothing is disconnected.
	writeTimeout = time.Minute
	// outputStep is how many bytes count as progress of a client.
	outputStep = 256 << 10
)

// output sends bytes to a client, in the order of the calls. It is safe for concurrent use.
//
// A second goroutine writes what the socket does not take at once, so that the connection can go on
// reading. Any failure closes the socket.
type output struct {
	sock net.Conn
	tls  bool
	sent atomic.Int64 // bytes, for INFO

	mu      sync.Mutex
	waiting []piece
	memory  budget.Account // of the pieces that wait or are being written
	writing bool           // a goroutine writes, and will see waiting
	wake    func()         // see holdsMore
}

// piece is bytes to send, and the size of the buffer that they are in.
type piece struct {
	bytes []byte
	size  int
}

func newOutput(sock net.Conn) *output {
	o := &output{sock: sock}
	_, o.tls = sock.(secured)
	return o
}

// send sends replies, and returns the memory of what is unsent. The caller can reuse b afterwards,
// unless it gives b away.
func (o *output) send(b []byte, given bool) (held int) {
	o.mu.Lock()
	defer o.mu.Unlock()
	rest, at := b, len(o.waiting)
	direct := !o.writing && !o.tls
	if direct {
		o.writing = true
		o.mu.Unlock()
		rest = o.write(b, directWrite)
		o.mu.Lock()
		o.writing = false
	}
	switch { // at is before the messages that were pushed meanwhile
	case len(rest) == 0:
	case given:
		o.insert(at, piece{rest, cap(b)})
	case direct:
		o.insert(at, piece{slices.Clone(rest), len(rest)})
	default:
		o.appendCopy(rest)
	}
	o.start()
	return o.memory.Held()
}

// push is send for messages to subscribers. It disconnects a client whose messages find no room.
func (o *output) push(b []byte) {
	o.mu.Lock()
	defer o.mu.Unlock()
	held := o.memory.Held()
	if held > maxOutput || o.memory.Add(len(b)) != nil {
		_ = o.sock.Close()
		return
	}
	o.memory.Force(held)
	o.appendCopy(b)
	o.start()
}

// The caller of insert, appendCopy and start holds the mutex.

func (o *output) insert(at int, p piece) {
	o.waiting = slices.Insert(o.waiting, at, p)
	o.memory.Force(o.memory.Held() + p.size)
}

func (o *output) appendCopy(b []byte) {
	n := len(o.waiting)
	if n > 0 {
		if last := &o.waiting[n-1]; len(b) <= cap(last.bytes)-len(last.bytes) {
			last.bytes = append(last.bytes, b...)
			return
		}
	}
	size := max(len(b), min(2*o.memory.Held(), keptBuffer))
	o.insert(n, piece{append(make([]byte, 0, size), b...), size})
}

// start starts the second goroutine if it is needed.
func (o *output) start() {
	if !o.writing && len(o.waiting) > 0 {
		o.writing = true
		go o.writeWaiting()
	}
}

// refuse sends an error as the only reply of a connection. A new socket takes it at once. A short
// time limit could run out before the write begins, and the client would never learn the cause.
func (o *output) refuse(text string) {
	o.write([]byte("-"+text+"\r\n"), writeTimeout)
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
	for p, ok := o.advance(piece{}); ok; p, ok = o.advance(p) {
		step := p.bytes[:min(len(p.bytes), outputStep)]
		rest := o.write(step, writeTimeout)
		if len(rest) == len(step) {
			_ = o.sock.Close()
		}
		p.bytes = p.bytes[len(step)-len(rest):]
	}
}

// advance reports progress, and returns what to write next: the rest of p, or the next piece. If
// there is nothing, the caller must stop writing.
func (o *output) advance(p piece) (next piece, ok bool) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.wake != nil {
		o.wake()
		o.wake = nil
	}
	for len(p.bytes) == 0 {
		o.memory.Force(o.memory.Held() - p.size)
		if len(o.waiting) == 0 {
			o.waiting, o.writing = nil, false
			return piece{}, false
		}
		p, o.waiting[0] = o.waiting[0], piece{}
		o.waiting = o.waiting[1:]
	}
	return p, true
}

// holdsMore reports whether unsent bytes take more memory than a limit. If so, the output calls
// wake once after its next progress, with its mutex. Only one goroutine may wait in this way.
func (o *output) holdsMore(limit int, wake func()) bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.wake = nil; o.memory.Held() > limit {
		o.wake = wake
	}
	return o.wake != nil
}

// drain waits until everything is sent.
func (o *output) drain() {
	progress := make(chan struct{}, 1)
	for o.holdsMore(0, func() { progress <- struct{}{} }) {
		<-progress
	}
}

// close closes the socket when everything is sent.
func (o *output) close() {
	o.drain()
	if sock, ok := o.sock.(secured); ok {
		_ = sock.CloseWrite() // without it clients report a truncated connection
	}
	_ = o.sock.Close()
}
