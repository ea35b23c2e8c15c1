package replica

import (
	"github.com/anodekv/anode/internal/transport"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/paxos"
)

// isLarge reports whether a frame leaves at once. The large frames of a whole iteration could
// exceed the limit of the outbox.
func isLarge(e paxos.Envelope) bool { return len(e.Frame.Body) > wire.HashedAbove }

// claimedBytes bounds the frames whose entries a follower with a journal claims from its offload.
// It is well below the smallest ring of a journal.
const claimedBytes = 3 << 19

// needsFence reports whether the offload must be fenced before the engine gets a frame of a member.
//
// A claim puts the entry into the journal at once, or drops it. An entry that is larger than the
// journal's ring can only pass in parts, while the replica waits for the disk. The offload is armed
// again when the journal has the entry.
func (o *offloadState) needsFence(cfg *Config, f *wire.Frame) bool {
	return len(f.Body) > claimedBytes && o.armed && cfg.Durability == Async
}

// roomy is implemented by senders with queues.
type roomy interface {
	HasRoom(to wire.Addr, bytes int) bool
}

// hasRoom reports whether a large answer can be queued now.
func (r *Replica) hasRoom(to wire.Addr, bytes int) bool {
	conn, ok := r.router.forAnswer(to).conn.(roomy)
	return !ok || conn.HasRoom(to, bytes)
}

// announces reports whether the engine needs an iteration before it gets these datagrams. Even the
// check of a large frame takes long, so it comes later. Such frames arrive on authenticated
// connections.
func (r *Replica) announces(t Instant, in []transport.Datagram) (needed bool) {
	for i := range in {
		if len(in[i].Data) <= transport.MaxDatagram || r.withheld != nil || r.members.left {
			continue
		}
		f, _, _, err := wire.Parse(in[i].Data)
		if err == nil && (f.Kind.FromClient() || f.Kind == wire.KindLoad) {
			needed = r.engine.Expect(t, len(f.Body)) || needed
		}
	}
	return needed
}
