package paxos

import "github.com/anodekv/anode/paxos/wire"

// Batch is the content of a log entry: the commands of one op, in order. It is the body of an
// Accept.
type Batch struct {
	// Proposed is the time at which the leader made the batch, see [Core.Wall].
	Proposed int64
	Commands [][]byte
	// Stepped means that the wall clocks were set. Shift is the argument of [Core.LogStep].
	Stepped bool
	Shift   int64
}

func appendBatch(dst []byte, b *Batch) []byte {
	dst = wire.AppendStruct(dst, 4)
	dst = wire.AppendInt(dst, b.Proposed)
	dst = wire.AppendList(dst, b.Commands, wire.AppendElem)
	dst = wire.AppendBool(dst, b.Stepped)
	return wire.AppendInt(dst, b.Shift)
}

func decodeBatch(d *wire.Decoder, b *Batch) {
	n := d.Struct()
	if n > 0 {
		b.Proposed = d.Int()
	}
	if n > 1 {
		b.Commands = wire.DecodeList(d, b.Commands, wire.DecodeElem)
	}
	if n > 2 {
		b.Stepped = d.Bool()
	}
	if n > 3 {
		b.Shift = d.Int()
	}
	d.End(n, 4)
}

// DecodeBatch decodes the body of an entry into b, and reuses b.Commands. The commands point into
// the body, which must not change.
func DecodeBatch(body []byte, b *Batch) error {
	*b = Batch{Commands: b.Commands[:0]}
	return batchBody.DecodeShared(body, b)
}
