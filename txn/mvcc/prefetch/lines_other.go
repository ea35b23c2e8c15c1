//go:build !amd64 && !arm64

package prefetch

import "unsafe"

// lines does nothing on other processors.
func lines(unsafe.Pointer, uintptr) {}
