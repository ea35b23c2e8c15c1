package replica

import (
	"cmp"
	"sync/atomic"

	"github.com/anodekv/anode/internal/feature"
	"github.com/anodekv/anode/internal/transport"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/internal/wire/seal"
)

const (
	// broadcastFrom is the number of members from which a leader prefers the kernel's broadcast to
	// shared datagrams. docs/design/loops.md has the figures.
	broadcastFrom = 7
	// maxDetours bounds the peers whose answers leave from another port.
	maxDetours = 4096
)

// router chooses the port that each frame of a replica takes.
//
// A leader's heartbeats and entries go through the carrier of each member's node, together with
// those of the other leaders of its loop. An answer leaves from the port that was asked. So it
// passes NAT and firewalls, and only a peer that shares datagrams gets shared ones. All other
// frames travel between the ports of their own shard.
type router struct {
	cfg    *Config
	cipher *seal.Cipher
	// detours has the [transport.Datagram.Detour] of the last frames of each peer, unless it is 0.
	detours map[wire.Addr]int
	// outboxes are those of the current iteration, and own is that of the replica's own port.
	outboxes *Outboxes
	own      *outbox
	// failed is why the own port has failed. The loop that has flushed sets it, and the replica may
	// have left that loop since.
	failed atomic.Pointer[error]
}

// begin begins an iteration. conn is the replica's own port.
func (x *router) begin(out *Outboxes, conn transport.Sender) {
	x.outboxes, x.own = out, out.open(x, x.cfg.Shard, conn)
	x.own.owner = x
}

// failure returns the error with which the replica's port has failed, or nil.
func (x *router) failure() error {
	if err := x.failed.Load(); err != nil {
		return *err
	}
	return nil
}

// shares reports whether the port of a replica at some level may become a carrier. From that level
// on, no member can go back to a version that would reject the frames of other shards.
func (x *router) shares(level wire.Level) bool {
	return x.outboxes.ports != nil && level >= feature.Shared
}

// asked records a datagram with authentic frames.
func (x *router) asked(d *transport.Datagram) {
	if d.Detour == 0 {
		delete(x.detours, d.Addr)
		return
	}
	if len(x.detours) >= maxDetours {
		clear(x.detours) // most are gone, and the others ask again
	}
	x.detours[d.Addr] = d.Detour
}

// echoed records a datagram with an authentic Echo. It shows that the process of a member's node
// answers at a port. The kernel sends no echoes.
func (x *router) echoed(d *transport.Datagram, level wire.Level) {
	node, carriers := transport.NodeOf(d.Addr, x.cfg.Shard), x.outboxes.carriers
	if d.Detour == 0 && x.shares(level) {
		carriers.Offer(node, x.cfg.Shard)
	}
	carriers.Answered(node, x.shardAt(d.Detour))
}

// shardAt returns the shard whose port is at some distance from the replica's.
func (x *router) shardAt(detour int) wire.ShardID { return wire.ShardID(int(x.cfg.Shard) + detour) }

// outboxAt returns the outbox of the port at some distance, or else that of the own port. It also
// returns the distance of the result.
func (x *router) outboxAt(detour int) (*outbox, int) {
	if detour != 0 {
		if b := x.outboxes.of(x, x.shardAt(detour)); b != nil {
			return b, detour
		}
	}
	return x.own, 0
}

// forAnswer returns the outbox of the port that a peer has asked last.
func (x *router) forAnswer(to wire.Addr) *outbox {
	b, _ := x.outboxAt(x.detours[to])
	return b
}

// send queues a frame for some replicas of the shard. It is encoded once for each port from which
// it leaves. The error is as in [transport.Outbox.Put].
func (x *router) send(now wire.Time, f *wire.Frame, members ...wire.Addr) (err error) {
	var memory [wire.MaxReplicas]wire.Addr
	var from *outbox
	tos := memory[:0]
	for _, to := range members {
		b, detour := x.outboxAt(x.detourOf(now, f, to))
		if b != from && len(tos) > 0 {
			err, tos = cmp.Or(err, x.put(from, f, tos)), tos[:0]
		}
		from, tos = b, append(tos, transport.PortBeside(to, detour))
	}
	if len(tos) == 0 {
		return nil
	}
	return cmp.Or(err, x.put(from, f, tos))
}

func (x *router) put(b *outbox, f *wire.Frame, tos []wire.Addr) error {
	switch key := x.cfg.Keys.For(f.Kind); {
	case x.packs(f):
		return b.PackAll(tos, f, key)
	case len(tos) == 1:
		return b.Put(tos[0], f, key)
	default:
		return b.PutAll(tos, f, key)
	}
}

// packs reports whether a frame is an entry that may share a datagram. A kernel stores only entries
// that travel alone, between the ports of their shard. With [Sync] it stores none.
func (x *router) packs(f *wire.Frame) bool {
	return f.Kind == wire.KindAccept && x.cfg.Durability == Sync && f.Size() <= transport.MaxPackedFrame
}

// detourOf returns the distance of the port that a frame for a member takes.
func (x *router) detourOf(now wire.Time, f *wire.Frame, to wire.Addr) int {
	// A kernel answers a single probe faster than a process.
	probes := f.Kind == wire.KindReadIndexProbe && x.outboxes.stepping > 1
	switch heartbeat := f.Kind == wire.KindHeartbeat; {
	case f.Kind == wire.KindAccepted, f.Kind == wire.KindEcho, f.Kind == wire.KindGap, f.Kind == wire.KindReadIndexReply:
		return x.detours[to]
	case heartbeat, probes, x.packs(f):
		if carrier, ok := x.outboxes.carriers.Find(now, transport.NodeOf(to, x.cfg.Shard), heartbeat); ok {
			return int(carrier) - int(x.cfg.Shard)
		}
	}
	return 0
}

// prefersSharing reports whether an entry should join those of other shards, although the kernel
// could broadcast it.
func (x *router) prefersSharing(f *wire.Frame, level wire.Level) bool {
	return x.outboxes.replicas > 1 && len(x.cfg.Peers) < broadcastFrom && x.packs(f) && x.shares(level)
}
