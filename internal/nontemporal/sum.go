package nontemporal

import "hash/crc32"

// Block is the number of bytes for which [CopyAndSum] returns one checksum.
const Block = 4096

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// CopyAndSum copies one block for each element of sums, and stores its CRC32C there. dst must begin
// at a cache line. The checksums cost little, because the processor computes them while it waits
// for the stores.
func CopyAndSum(dst, src []byte, sums []uint32) {
	n := len(sums) * Block
	dst, src = dst[:n], src[:n]
	done := copyAndSumFirst(dst, src, sums)
	for i := done; i < len(sums); i++ {
		sums[i] = crc32.Checksum(src[i*Block:][:Block], castagnoli)
	}
	copyLines(dst[done*Block:], src[done*Block:])
}
