package wire

import (
	"sync"
	"testing"
)

// A pool knows only the first byte of a buffer, so all of its buffers must have one size.
func TestEachPoolHasOneSize(t *testing.T) {
	sizes := map[*sync.Pool]int{}
	for at := 256; at <= 2<<maxBufferBits; at += 256 {
		for n := at - 1; n <= at+1; n++ {
			pool, size := buffersFor(n)
			if known := sizes[pool]; size < n || size > n+n/8 || pool != nil && known != 0 && known != size {
				t.Fatalf("%d bytes get %d, from the pool for %d", n, size, known)
			}
			sizes[pool] = size
		}
	}
}

func TestABufferOfAnotherSizeIsNotReused(t *testing.T) {
	short := make([]byte, 30_000)
	PutBuffer(short)
	if b := GetBuffer(30_001); len(b) != 0 || &b[:1][0] == &short[0] {
		t.Errorf("got it, or a buffer of length %d", len(b))
	}
}
