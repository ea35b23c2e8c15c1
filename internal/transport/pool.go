package transport

import (
	"math/bits"

	"github.com/anodekv/anode/internal/wire"
)

const (
	// The capacity of a buffer is a power of two, from 1<<minBufferBits, which holds a datagram of
	// the usual size, to 1<<maxBufferBits, which holds the largest packed one. Larger buffers come
	// from wire.GetBuffer.
	minBufferBits = 11
	maxBufferBits = 14
	// keptBytes bounds the free buffers of each size.
	keptBytes = 2 << 20
)

// buffers is a pool of byte slices. One goroutine owns it.
type buffers struct {
	free [maxBufferBits + 1][][]byte // by the logarithm of their size
}

// get returns an empty buffer with room for n bytes.
func (b *buffers) get(n int) []byte {
	if n > 1<<maxBufferBits {
		return wire.GetBuffer(n)
	}
	class := max(minBufferBits, bits.Len(uint(max(n, 1)-1)))
	free := b.free[class]
	if len(free) == 0 {
		return make([]byte, 0, 1<<class)
	}
	last := len(free) - 1
	buf := free[last]
	b.free[class] = free[:last]
	return buf[:0]
}

// put returns a buffer to the pool.
func (b *buffers) put(buf []byte) {
	class := bits.Len(uint(cap(buf) - 1))
	if class > maxBufferBits {
		wire.PutBuffer(buf)
		return
	}
	if len(b.free[class]) < keptBytes>>class {
		b.free[class] = append(b.free[class], buf)
	}
}
