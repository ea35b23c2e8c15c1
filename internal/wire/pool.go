package wire

import (
	"math/bits"
	"sync"
	"unsafe"

	"github.com/hashicorp/go-msgpack/v2/codec"
)

// keptScratchBytes is the size of the largest buffer that an idle encoder keeps. A part of a
// snapshot fits.
const keptScratchBytes = 128 << 10

// encoder is an encoder of the MessagePack library with an empty buffer.
type encoder struct {
	*codec.Encoder
	scratch []byte
}

var (
	encoders = sync.Pool{New: func() any {
		return &encoder{Encoder: codec.NewEncoderBytes(nil, handle), scratch: make([]byte, 0, 1024)}
	}}
	decoders = sync.Pool{New: func() any { return new(Decoder) }}
)

func getEncoder() *encoder { return encoders.Get().(*encoder) }

func putEncoder(e *encoder) {
	if cap(e.scratch) <= keptScratchBytes {
		e.scratch = e.scratch[:0]
		encoders.Put(e)
	}
}

// getDecoder returns a zero Decoder.
func getDecoder() *Decoder { return decoders.Get().(*Decoder) }

func putDecoder(d *Decoder) {
	*d = Decoder{}
	decoders.Put(d)
}

const (
	// Buffers of more than 1<<minBufferBits bytes are reused, up to 1<<maxBufferBits, which holds
	// the largest value. There are 1<<bufferStepBits sizes between two powers of two.
	minBufferBits  = 12
	maxBufferBits  = 21
	bufferStepBits = 3
)

// buffers has the first bytes of free buffers, by size. The garbage collector frees those that
// nobody takes.
var buffers [(maxBufferBits - minBufferBits) << bufferStepBits]sync.Pool

// buffersFor returns the pool for n bytes and the size of its buffers, or nil and n.
func buffersFor(n int) (pool *sync.Pool, size int) {
	if n <= 1<<minBufferBits || n > 1<<maxBufferBits {
		return nil, n
	}
	power := bits.Len(uint(n-1)) - 1
	shift := power - bufferStepBits
	step := (n - 1 - 1<<power) >> shift
	return &buffers[(power-minBufferBits)<<bufferStepBits+step], 1<<power + (step+1)<<shift
}

// GetBuffer returns an empty slice with room for n bytes. It is for large messages, for which new
// memory costs several times as much as to fill it. The room is not zeroed. Any goroutine may call
// it.
func GetBuffer(n int) []byte {
	pool, size := buffersFor(n)
	if pool != nil {
		if first, ok := pool.Get().(*byte); ok {
			return unsafe.Slice(first, size)[:0]
		}
	}
	return make([]byte, 0, size)
}

// PutBuffer frees a slice for [GetBuffer]. Nothing may refer to any part of its capacity any more.
func PutBuffer(b []byte) {
	if pool, size := buffersFor(cap(b)); pool != nil && size == cap(b) {
		pool.Put(unsafe.SliceData(b))
	}
}
