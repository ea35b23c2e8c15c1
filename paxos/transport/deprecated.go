package transport

import "github.com/anodekv/anode/paxos/wire"

// Adopter is implemented by a Conn whose Adopt returns nil: no Conn gives away its memory.
//
// Deprecated: Copy the frame.
type Adopter interface {
	Adopt(body []byte) (frame []byte)
}

func (*dualConn) Adopt([]byte) []byte    { return nil }
func (*gatewayPort) Adopt([]byte) []byte { return nil }

// Borrow copies the frame.
//
// Deprecated: Use [Outbox.PutAll].
func (o *Outbox) Borrow(tos []wire.Addr, f *wire.Frame, key wire.Key) error {
	return o.PutAll(tos, f, key)
}

// HasBorrowed returns false.
//
// Deprecated: An Outbox copies all frames.
func (o *Outbox) HasBorrowed() bool { return false }
