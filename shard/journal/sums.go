package journal

import (
	"hash/crc32"
	"slices"
	"sync"

	"github.com/anodekv/anode/internal/nontemporal"
)

// sumPiece is how much of the ring is summed at a time. Package crc32 reads longer pieces at three
// distant places at once, which takes 1.4 times as long if they are in no cache.
const sumPiece = 1008

// blockSums has the checksums of those blocks of a ring that lie within large entries. They are
// computed during the copy into the ring, so that the writer need not read these blocks.
//
// Invariant: if ends[i] is a position in the window, sums[i] is the checksum of the block before
// it. This holds because each position of the stream is written once.
type blockSums struct {
	sums []uint32
	ends []uint64
}

// writeSummed copies p to a position and sums its whole blocks. It must not wrap around.
func (r *ring) writeSummed(position uint64, p []byte) {
	at := int(position % uint64(len(r.data)))
	head := wholeBlocks(at) - at
	first, n := (at+head)/block, (len(p)-head)/block
	tail := head + n*block
	copy(r.data[at:], p[:head])
	copy(r.data[at+tail:], p[tail:])
	nontemporal.CopyAndSum(r.data[at+head:], p[head:], r.sums[first:first+n])
	for i := range n {
		r.ends[first+i] = position + uint64(head+(i+1)*block)
	}
}

// addToSum continues a checksum with n bytes at a position. They are whole blocks in the window.
func (r *ring) addToSum(sum uint32, position uint64, n int) uint32 {
	shift := blockShift()
	for i := int(position%uint64(len(r.data))) / block; n > 0; i, n = i+1, n-block {
		if position += block; r.ends[i] == position {
			sum = shift.of(sum) ^ r.sums[i]
			continue
		}
		for piece := range slices.Chunk(r.data[i*block:][:block], sumPiece) {
			sum = crc32.Update(sum, castagnoli, piece)
		}
	}
	return sum
}

// shiftTable gives the share that the checksum of some bytes has in the checksum of these bytes and
// a further block. A CRC is linear, so the share is the sum of those of its four bytes.
type shiftTable [4][256]uint32

func (t *shiftTable) of(sum uint32) uint32 {
	return t[0][byte(sum)] ^ t[1][byte(sum>>8)] ^ t[2][byte(sum>>16)] ^ t[3][sum>>24]
}

var blockShift = sync.OnceValue(func() *shiftTable {
	t, empty := new(shiftTable), make([]byte, block)
	alone := crc32.Checksum(empty, castagnoli)
	for i := range t {
		for b := range t[i] {
			t[i][b] = crc32.Update(uint32(b)<<(8*i), castagnoli, empty) ^ alone
		}
	}
	return t
})
