package paxos

import "github.com/anodekv/anode/internal/wire/codec"

// Batch is the content of a log entry: the commands of one op, in order. It is the body of an
// Accept.
type Batch struct {
	// Proposed is the time at which the leader made the batch, see [Core.Wall].
	Proposed int64
	Commands [][]byte
	// Stepped means that the wall clocks were set. Shift is the argument of [Core.LogStep].
	Stepped bool
	Shift   int64
	// Reconfigure, if not empty, names the next members, see reconfigure.go. Such a batch has no
	// commands.
	Reconfigure []byte
	// Backdated means that Proposed is when followers recorded the command, which a new leader has
	// merged. Earlier entries can have later times, although no clock was set back.
	Backdated bool
}

func (b *Batch) fields(c codec.Coder) []byte {
	optional := c.StructWithOptional(4, len(b.Reconfigure) > 0, b.Backdated)
	codec.Int(&c, &b.Proposed)
	c.BytesList(&b.Commands)
	c.Bool(&b.Stepped)
	codec.Int(&c, &b.Shift)
	if optional > 0 {
		c.Bytes(&b.Reconfigure)
	}
	if optional > 1 {
		c.Bool(&b.Backdated)
	}
	return c.End()
}

// DecodeBatch decodes the body of an entry into b, and reuses b.Commands. The commands point into
// the body, which must not change.
func DecodeBatch(body []byte, b *Batch) error {
	*b = Batch{Commands: b.Commands[:0]}
	return batchBody.DecodeShared(body, b)
}
