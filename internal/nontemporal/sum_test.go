package nontemporal

import (
	"bytes"
	"crypto/rand"
	"hash/crc32"
	"slices"
	"testing"
)

func TestCopyAndSum(t *testing.T) {
	src := make([]byte, 9*Block)
	_, _ = rand.Read(src)
	for n := range 8 {
		dst, sums, from := make([]byte, 16*Block), make([]uint32, n+1), src[n:]
		CopyAndSum(dst, from, sums[:n])
		want, wantSums := make([]byte, len(dst)), make([]uint32, n+1)
		for i := range n {
			copy(want[i*Block:], from[i*Block:][:Block])
			wantSums[i] = crc32.Checksum(from[i*Block:][:Block], castagnoli)
		}
		if !bytes.Equal(dst, want) || !slices.Equal(sums, wantSums) {
			t.Errorf("%d blocks: sums %x, want %x; equal bytes: %v", n, sums, wantSums, bytes.Equal(dst, want))
		}
	}
}

// The destination is much larger than the caches. A journal sums what it has copied a while ago.
func BenchmarkCopyAndSum(b *testing.B) {
	src, dst := make([]byte, 100+29*Block)[100:], bytes.Repeat([]byte{1}, 256<<20)
	sums, half := make([]uint32, len(src)/Block), len(dst)/2
	b.Run("together", func(b *testing.B) {
		for at := 0; b.Loop(); at = (at + len(src)) % half {
			CopyAndSum(dst[at:], src, sums)
		}
	})
	b.Run("apart", func(b *testing.B) {
		for at := 0; b.Loop(); at = (at + len(src)) % half {
			Copy(dst[at:], src)
			for piece := range slices.Chunk(dst[(at+half/2)%half:][:len(src)], 1008) {
				crc32.Checksum(piece, castagnoli)
			}
		}
	})
}
