//go:build !race

package nontemporal

import "golang.org/x/sys/cpu"

// copyLines fills dst, which consists of whole cache lines, from src of the same length.
//
//go:noescape
func copyLines(dst, src []byte)

// copyAndSumFirst does the work of CopyAndSum for the first blocks, and returns their number.
func copyAndSumFirst(dst, src []byte, sums []uint32) int {
	n := len(sums) / 3
	if n == 0 || !cpu.X86.HasSSE42 {
		return 0
	}
	copyAndSumTriples(&dst[0], &src[0], &sums[0], n)
	return 3 * n
}

// copyAndSumTriples handles n times three blocks. One checksum would wait for its own results.
//
//go:noescape
func copyAndSumTriples(dst, src *byte, sums *uint32, n int)
