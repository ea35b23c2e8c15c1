package replica

import (
	"github.com/anodekv/anode/paxos/transport"
	"github.com/anodekv/anode/paxos/wire"
)

// roomy is implemented by senders with queues.
type roomy interface {
	HasRoom(to wire.Addr, bytes int) bool
}

// hasRoom reports whether a large answer can be queued now.
func (r *Replica) hasRoom(to wire.Addr, bytes int) bool {
	conn, ok := r.conn.(roomy)
	return !ok || conn.HasRoom(to, bytes)
}

// adopt takes over the memory of a frame of this turn, or returns nil.
func (r *Replica) adopt(body []byte) []byte {
	if conn, ok := r.conn.(transport.Adopter); ok {
		return conn.Adopt(body)
	}
	return nil
}

// returnBorrowed sends the frames whose bodies the outbox has not copied.
//
// Invariant: the outbox has no borrowed body when the engine is asked for its next Ready, because
// the engine may reuse the memory then.
func (r *Replica) returnBorrowed() error {
	if !r.out.HasBorrowed() {
		return nil
	}
	r.updateOffload() // the kernel must expect the acknowledgements
	return r.flush()
}
