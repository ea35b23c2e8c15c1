//go:build amd64 || arm64

package prefetch

import "unsafe"

// lines loads the cache lines of n bytes at p.
//
//go:noescape
func lines(p unsafe.Pointer, n uintptr)
