// Package logqueue writes a log without ever waiting for it.
//
// A write to standard error blocks while a pipe is full, a terminal is stopped or a file system is
// frozen. A server must go on then. So its lines wait in a queue. If that is full, or a write
// fails, lines are dropped, and a later line says how many.
package logqueue

import (
	"bytes"
	"errors"
	"io"
	"sync"
	"time"

	"github.com/anodekv/anode/internal/wait"
)

const (
	// maxBytes limits the lines that wait. The oldest are dropped first.
	maxBytes = 1 << 20
	// retryEvery is how often to try to report dropped lines while no others come.
	retryEvery = time.Second
)

var errBlocked = errors.New("the output was blocked")

// Writer queues lines for another writer. Any goroutine may use it. It is never closed.
type Writer struct {
	out  io.Writer
	note func(dropped int, why error) []byte
	wake chan struct{}
	torn bool // the last write has ended within a line; only run uses it

	mu      sync.Mutex
	lines   [][]byte
	bytes   int
	dropped int
	why     error
	flushed []chan struct{} // closed when the queue is empty
}

// New returns a writer. note returns the line that reports dropped ones.
func New(out io.Writer, note func(dropped int, why error) []byte) *Writer {
	w := &Writer{out: out, note: note, wake: make(chan struct{}, 1)}
	go w.run()
	return w
}

// Write queues a line. It neither waits nor fails.
func (w *Writer) Write(line []byte) (int, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.lines, w.bytes = append(w.lines, bytes.Clone(line)), w.bytes+len(line)
	for w.bytes > maxBytes && len(w.lines) > 1 {
		w.pop()
		w.dropped, w.why = w.dropped+1, errBlocked
	}
	wait.Wake(w.wake)
	return len(line), nil
}

// Flush waits until all lines are written or dropped, but not for longer than a limit.
func (w *Writer) Flush(limit time.Duration) {
	done := make(chan struct{})
	w.mu.Lock()
	w.flushed = append(w.flushed, done)
	w.mu.Unlock()
	wait.Wake(w.wake)
	select {
	case <-done:
	case <-time.After(limit):
	}
}

func (w *Writer) pop() []byte {
	line := w.lines[0]
	w.lines[0] = nil
	w.lines, w.bytes = w.lines[1:], w.bytes-len(line)
	return line
}

func (w *Writer) run() {
	var retry <-chan time.Time
	for {
		select {
		case <-w.wake:
		case <-retry:
		}
		if retry = nil; w.drain() {
			retry = time.After(retryEvery)
		}
	}
}

// drain empties the queue. It reports whether dropped lines are still to be reported.
func (w *Writer) drain() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	for {
		if n := w.dropped; n > 0 && w.write(w.note(n, w.why)) == nil {
			w.dropped -= n
		}
		if len(w.lines) == 0 {
			break
		}
		if err := w.write(w.pop()); err != nil {
			w.dropped, w.why = w.dropped+1, err
		}
	}
	for _, done := range w.flushed {
		close(done)
	}
	w.flushed = nil
	return w.dropped > 0
}

// write writes a line, and releases the lock meanwhile.
func (w *Writer) write(line []byte) error {
	w.mu.Unlock()
	defer w.mu.Lock()
	if w.torn {
		line = append([]byte{'\n'}, line...)
	}
	n, err := w.out.Write(line)
	if n > 0 {
		w.torn = err != nil && line[n-1] != '\n'
	}
	return err
}
