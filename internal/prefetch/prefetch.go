// Package prefetch asks the processor to load memory into its caches, and does not wait for it.
// These are hints: they read and change nothing, and an invalid address is ignored.
package prefetch

import "unsafe"

const (
	// maxBytes is how much of a slice is loaded. The processor loads the rest by itself, when it
	// sees that the slice is read in order.
	maxBytes = 256
	// chanBytes is the size of a channel in Go's runtime, and stackBytes that of about ten frames.
	chanBytes, stackBytes = 104, 1800
)

// Object loads the variable that p points to.
func Object[T any](p *T) { lines(unsafe.Pointer(p), unsafe.Sizeof(*p)) }

// Bytes loads the beginning of b.
func Bytes(b []byte) { lines(unsafe.Pointer(unsafe.SliceData(b)), uintptr(min(len(b), maxBytes))) }

// Chan loads the state of a channel.
func Chan[T any](c chan T) { lines(*(*unsafe.Pointer)(unsafe.Pointer(&c)), chanBytes) }

// Stack loads the frames to which the goroutine will return next.
func Stack() {
	var here byte
	lines(unsafe.Pointer(&here), stackBytes)
}
