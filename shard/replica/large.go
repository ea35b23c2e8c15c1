package replica

import (
	"github.com/anodekv/anode/paxos"
	"github.com/anodekv/anode/paxos/transport"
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

// announcing is implemented by an engine that warns its group before it handles a large request.
type announcing interface {
	// Expect reports whether the engine needs a turn before it gets a request of so many bytes.
	Expect(t Instant, bytes int) bool
}

// announces reports whether the engine needs a turn before it gets these datagrams. Even the check
// of a large frame takes long, so it comes later. Such frames arrive on authenticated connections.
func (r *Replica) announces(t Instant, in []transport.Datagram) (needed bool) {
	for i := range in {
		if len(in[i].Data) <= transport.MaxDatagram || r.withheld != nil || r.members.left {
			continue
		}
		f, _, _, err := wire.Parse(in[i].Data)
		if e, ok := r.engine.(announcing); ok && err == nil && (f.Kind.FromClient() || f.Kind == wire.KindLoad) {
			needed = e.Expect(t, len(f.Body)) || needed
		}
	}
	return needed
}
