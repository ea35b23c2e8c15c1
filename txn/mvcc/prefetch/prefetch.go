// Package prefetch asks the processor to load memory into its caches, and does not wait for it.
// These are hints: they read and change nothing, and an invalid address is ignored.
package prefetch

import "unsafe"

// maxBytes is how much of a slice is loaded. The processor loads the rest by itself, when it sees
// that the slice is read in order.
const maxBytes = 256

// Object loads the variable that p points to.
func Object[T any](p *T) { lines(unsafe.Pointer(p), unsafe.Sizeof(*p)) }

// Bytes loads the beginning of b.
func Bytes(b []byte) { lines(unsafe.Pointer(unsafe.SliceData(b)), uintptr(min(len(b), maxBytes))) }
