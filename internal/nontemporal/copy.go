// Package nontemporal copies large values to memory that will not be read soon.
//
// An ordinary store first loads its cache line from memory, and so evicts another one. A
// non-temporal store does neither. That halves the time of a copy to memory that is in no cache.
package nontemporal

import "unsafe"

const (
	line = 64 // bytes of a cache line
	// minBytes is the size from which the gain exceeds the cost of waiting for the stores.
	minBytes = 8 << 10
)

// Copy is like the built-in copy, but the slices must not overlap. Other processors see the bytes
// before any later store of the caller.
func Copy(dst, src []byte) int {
	if len(src) < minBytes {
		return copy(dst, src)
	}
	return copyLarge(dst, src)
}

func copyLarge(dst, src []byte) int {
	n := min(len(dst), len(src))
	from := min(n, int(-uintptr(unsafe.Pointer(unsafe.SliceData(dst)))%line))
	to := n - (n-from)%line
	copy(dst[:from], src)
	copy(dst[to:n], src[to:])
	copyLines(dst[from:to], src[from:to])
	return n
}
