package replica

import (
	"github.com/anodekv/anode/paxos"
	"github.com/anodekv/anode/paxos/wire"
)

// isLarge reports whether a frame leaves at once. The large frames of a whole turn could exceed the
// limit of the outbox.
func isLarge(e paxos.Envelope) bool { return len(e.Frame.Body) > wire.HashedAbove }

// roomy is implemented by senders with queues.
type roomy interface {
	HasRoom(to wire.Addr, bytes int) bool
}

// hasRoom reports whether a large answer can be queued now.
func (r *Replica) hasRoom(to wire.Addr, bytes int) bool {
	conn, ok := r.conn.(roomy)
	return !ok || conn.HasRoom(to, bytes)
}
