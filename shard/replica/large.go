package replica

import "github.com/anodekv/anode/paxos/wire"

// roomy is implemented by senders with queues.
type roomy interface {
	HasRoom(to wire.Addr, bytes int) bool
}

// hasRoom reports whether a large answer can be queued now.
func (r *Replica) hasRoom(to wire.Addr, bytes int) bool {
	conn, ok := r.conn.(roomy)
	return !ok || conn.HasRoom(to, bytes)
}
