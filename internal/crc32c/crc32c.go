// Package crc32c computes the CRC32C of large buffers that are in no cache.
//
// Its results are those of package hash/crc32. That package reads a long buffer at three distant
// places at once, which is fast only if the buffer is in a cache.
package crc32c

import (
	"hash/crc32"
	"slices"
)

const (
	// stride is how many bytes fold takes in one step.
	stride = 256
	// minFold is the size from which fold is faster.
	minFold = 4 * stride
	// piece is how much is passed to package crc32 at a time. Longer pieces take 1.4 times as long.
	piece = 1008
)

var table = crc32.MakeTable(crc32.Castagnoli)

// Update returns the checksum of the bytes whose checksum is sum, followed by p.
func Update(sum uint32, p []byte) uint32 {
	if canFold && len(p) >= minFold {
		var short [stride]byte
		n := len(p) - len(p)%stride
		fold(&short, ^sum, p[:n])
		// Package crc32 inverts its argument, and short includes sum already.
		sum, p = crc32.Update(^uint32(0), table, short[:]), p[n:]
	}
	for part := range slices.Chunk(p, piece) {
		sum = crc32.Update(sum, table, part)
	}
	return sum
}
