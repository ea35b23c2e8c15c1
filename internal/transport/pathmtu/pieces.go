package pathmtu

import (
	"iter"
	"slices"

	"github.com/anodekv/anode/internal/transport/times"
	"github.com/anodekv/anode/internal/wire"
)

// A piece is a frame. Its header has the number of the datagram in Op, its size in View, the number
// of its pieces in Chosen, and the index of the piece in Incarnation. All pieces but the last have
// the same size. If one is lost, the datagram is, and the protocols retransmit what it carried.
const (
	// MaxCut is the size of the largest datagram that can be cut.
	MaxCut    = wire.HeaderSize + wire.MaxBody
	maxPieces = 256
	// maxJoining and maxJoiningBytes bound the datagrams that lack pieces. The oldest makes room.
	maxJoining      = 256
	maxJoiningBytes = 4 << 20
)

// Cut returns the pieces of a datagram, of at most limit bytes each. It appends them to memory.
func (ps *Paths) Cut(datagram []byte, limit int, memory *[]byte) iter.Seq[[]byte] {
	return func(yield func([]byte) bool) {
		count := ceil(len(datagram), limit-wire.HeaderSize)
		f := wire.Frame{Header: wire.Header{
			Kind: wire.KindPiece, Op: wire.Op(ps.cfg.Random()), View: wire.View(len(datagram)), Chosen: wire.Op(count),
		}}
		for f.Body = range slices.Chunk(datagram, ceil(len(datagram), count)) {
			begin := len(*memory)
			*memory = append(f.AppendHeader(*memory), f.Body...)
			if !yield((*memory)[begin:]) {
				return
			}
			f.Incarnation++
		}
	}
}

func ceil(a, b int) int { return (a + b - 1) / b }

// joiner joins pieces, which may arrive in any order and more than once.
type joiner struct {
	joining []joining // the oldest first
	bytes   int       // of joining
	joined  [][]byte  // to be released
}

// joining is a datagram that lacks pieces.
type joining struct {
	from           wire.Addr
	number         wire.Op
	beganAt        wire.Time
	count, missing int
	arrived        [maxPieces / 64]uint64
	data           []byte
}

// add adds a piece, and returns its datagram if that is complete.
func (j *joiner) add(now wire.Time, from wire.Addr, f *wire.Frame) []byte {
	if f.View > MaxCut || f.Chosen > maxPieces || uint64(f.Incarnation) >= uint64(f.Chosen) {
		return nil
	}
	size, count, index := int(f.View), int(f.Chosen), int(f.Incarnation)
	offset := index * ceil(size, count)
	// With exact sizes the pieces cover the datagram, whose memory has held other data before.
	if len(f.Body) == 0 || len(f.Body) != min(ceil(size, count), size-offset) {
		return nil
	}
	i := j.find(now, from, f.Op, size, count)
	d, bit := &j.joining[i], uint64(1)<<(index%64)
	if d.arrived[index/64]&bit != 0 {
		return nil
	}
	d.arrived[index/64] |= bit
	copy(d.data[offset:], f.Body)
	if d.missing--; d.missing > 0 {
		return nil
	}
	data := j.remove(i)
	j.joined = append(j.joined, data)
	return data
}

// find returns the index of a datagram. It adds one that is new.
func (j *joiner) find(now wire.Time, from wire.Addr, number wire.Op, size, count int) int {
	for i := len(j.joining) - 1; i >= 0; i-- {
		if d := &j.joining[i]; d.number == number && d.from == from && len(d.data) == size && d.count == count {
			return i
		}
	}
	for len(j.joining) > 0 && (len(j.joining) >= maxJoining || j.bytes+size > maxJoiningBytes || now.Sub(j.joining[0].beganAt) > times.Join) {
		wire.PutBuffer(j.remove(0))
	}
	j.bytes += size
	j.joining = append(j.joining, joining{from: from, number: number, beganAt: now, count: count, missing: count, data: wire.GetBuffer(size)[:size]})
	return len(j.joining) - 1
}

func (j *joiner) remove(i int) []byte {
	data := j.joining[i].data
	j.bytes -= len(data)
	j.joining = slices.Delete(j.joining, i, i+1)
	return data
}

func (j *joiner) release() {
	for _, data := range j.joined {
		wire.PutBuffer(data)
	}
	clear(j.joined)
	j.joined = j.joined[:0]
}
