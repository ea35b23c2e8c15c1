package model

import (
	"encoding/binary"
	"slices"

	"github.com/anodekv/anode/internal/wire"
)

// maxPieces bounds the pieces of a GSO batch.
const maxPieces = 16

// openGSOBatch replaces the payload by an Accept, if it consists of exactly the pieces of one, in
// their order. The Accept still needs all its checks. See bpf/src/gso_batch.h.
func (d *datagram) openGSOBatch() {
	size, count, each := uint64(d.View), uint64(d.Chosen), uint64(d.length)
	if d.kind != uint8(wire.KindPiece) || !d.exact || count < 2 || count > maxPieces || size > wire.HeaderSize+MaxEntry ||
		each < wire.HeaderSize || each != (size+count-1)/count || uint64(len(d.frame)) != size+count*wire.HeaderSize {
		return
	}
	var frame []byte
	for i, piece := range slices.Collect(slices.Chunk(d.frame, wire.HeaderSize+int(each))) {
		h := parseHeader(piece)
		if !hasMagic(piece) || h.version != wire.Version || h.kind != d.kind || h.flags != 0 || h.reserved != 0 ||
			h.Op != d.Op || h.View != d.View || h.Chosen != d.Chosen || int(h.Incarnation) != i || int(h.length) != len(piece)-wire.HeaderSize {
			return
		}
		frame = append(frame, piece[wire.HeaderSize:]...)
	}
	if h := parseHeader(frame); hasMagic(frame) && h.kind == accept && uint64(h.length) == size-wire.HeaderSize {
		d.frame, d.header, d.offset = frame, h, wire.HeaderSize
	}
}

func hasMagic(frame []byte) bool { return binary.LittleEndian.Uint32(frame) == wire.Magic }
