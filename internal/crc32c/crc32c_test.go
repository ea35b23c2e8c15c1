package crc32c

import (
	"bytes"
	"hash/crc32"
	"math/rand/v2"
	"testing"
)

// eachMethod calls f with each method that this processor has.
func eachMethod(f func(name string)) {
	if canFold {
		f("fold")
		canFold = false
		defer func() { canFold = true }()
	}
	f("pieces")
}

func TestUpdateIsLikeTheStandardLibrary(t *testing.T) {
	data := make([]byte, 1<<20+64)
	_, _ = rand.NewChaCha8([32]byte{}).Read(data)
	lengths := []int{1<<20 - 1, 1 << 20}
	for n := range 3 * minFold {
		lengths = append(lengths, n)
	}
	eachMethod(func(name string) {
		for i, n := range lengths {
			for _, sum := range []uint32{0, ^uint32(0), uint32(n) * 0x9e3779b9} {
				p := data[i%63:][:n]
				if got, want := Update(sum, p), crc32.Update(sum, table, p); got != want {
					t.Fatalf("%s: %d bytes after %#x: got %#x, want %#x", name, n, sum, got, want)
				}
			}
		}
	})
}

// The data is much larger than the caches.
func BenchmarkUpdate(b *testing.B) {
	const size = 1 << 20
	data := bytes.Repeat([]byte{1}, 256*size)
	eachMethod(func(name string) {
		b.Run(name, func(b *testing.B) {
			b.SetBytes(size)
			for at := 0; b.Loop(); at = (at + size) % len(data) {
				Update(0, data[at:][:size])
			}
		})
	})
}
