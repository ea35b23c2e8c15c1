// Package spool lets a command read from a cluster faster than its output is read. Shards keep a
// snapshot for a limited time, so the command must not wait for a pager or a slow network.
package spool

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"sync"
	"time"

	"github.com/anodekv/anode/internal/wait"
)

// DefaultLimit is how many bytes may wait in memory.
const DefaultLimit = 256 << 20

// Writer passes writes on in the background. One goroutine may use it.
type Writer struct {
	ctx   context.Context
	limit int
	// more says that chunks or closed has changed, and less that size or err has.
	more, less chan struct{}
	waited     time.Duration

	mu     sync.Mutex
	chunks [][]byte
	size   int // of chunks, and of the one that is being written
	closed bool
	err    error
}

// New returns a writer to out that keeps about limit bytes. Its methods wait no longer than until
// ctx ends. The caller must call [Writer.Close] or [Writer.Discard].
func New(ctx context.Context, out io.Writer, limit int) *Writer {
	w := &Writer{ctx: ctx, limit: limit, more: make(chan struct{}, 1), less: make(chan struct{}, 1)}
	go w.pass(out)
	return w
}

// Write keeps a copy of p. It first waits until there is room.
func (w *Writer) Write(p []byte) (int, error) {
	if err := w.await(w.limit); err != nil {
		return 0, err
	}
	w.change(w.more, func() { w.chunks, w.size = append(w.chunks, bytes.Clone(p)), w.size+len(p) })
	return len(p), nil
}

// Close waits until everything is written.
func (w *Writer) Close() error {
	defer w.Discard()
	return w.await(0)
}

// Discard drops what is not written yet.
func (w *Writer) Discard() { w.change(w.more, func() { w.chunks, w.closed = nil, true }) }

// Waited returns how long the writer has waited for its output.
func (w *Writer) Waited() time.Duration { return w.waited }

// await waits until at most size bytes are left.
func (w *Writer) await(size int) error {
	for {
		w.mu.Lock()
		left, err := w.size, w.err
		w.mu.Unlock()
		if err != nil || left <= size {
			return err
		}
		began := time.Now()
		select {
		case <-w.less:
			w.waited += time.Since(began)
		case <-w.ctx.Done():
			return fmt.Errorf("wait for the reader of the output: %w", context.Cause(w.ctx))
		}
	}
}

func (w *Writer) pass(out io.Writer) {
	for {
		w.mu.Lock()
		var chunk []byte
		idle, done := len(w.chunks) == 0, w.closed || w.err != nil
		if !idle {
			chunk, w.chunks[0], w.chunks = w.chunks[0], nil, w.chunks[1:]
		}
		w.mu.Unlock()
		switch {
		case done:
			return
		case idle:
			<-w.more
		default:
			_, err := out.Write(chunk)
			w.change(w.less, func() { w.size, w.err = w.size-len(chunk), err })
		}
	}
}

// change changes the state, and wakes the other goroutine.
func (w *Writer) change(wake chan struct{}, fn func()) {
	w.mu.Lock()
	fn()
	w.mu.Unlock()
	wait.Wake(wake)
}
