package nontemporal

import (
	"bytes"
	"crypto/rand"
	"testing"
)

// At every alignment, Copy changes the same bytes as the built-in copy, and no others.
func TestCopyIsLikeTheBuiltIn(t *testing.T) {
	src := make([]byte, minBytes+4*line)
	_, _ = rand.Read(src)
	lengths := []int{0, 1, line, minBytes - 1, minBytes, minBytes + 1, minBytes + line + 7}
	for at := range line + 1 {
		for _, room := range lengths {
			for _, n := range lengths {
				got, want := make([]byte, len(src)), make([]byte, len(src))
				from := src[at/2:][:n]
				if Copy(got[at:][:room], from) != copy(want[at:][:room], from) || !bytes.Equal(got, want) {
					t.Fatalf("%d bytes into %d at offset %d differ", n, room, at)
				}
			}
		}
	}
}

// The destination is much larger than the caches.
func BenchmarkCopy(b *testing.B) {
	src, dst := make([]byte, 30000), bytes.Repeat([]byte{1}, 256<<20)
	builtIn := func(dst, src []byte) int { return copy(dst, src) }
	for name, f := range map[string]func(dst, src []byte) int{"built-in": builtIn, "non-temporal": Copy} {
		b.Run(name, func(b *testing.B) {
			for at := 0; b.Loop(); at = (at + len(src)) % (len(dst) - len(src)) {
				f(dst[at:], src)
			}
		})
	}
}
