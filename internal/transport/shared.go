package transport

import (
	"net/netip"

	"github.com/anodekv/anode/internal/wire"
)

// Shared datagrams. The ports of a node's shards have consecutive numbers, and each of them takes
// the frames for all. The port through which the frames of other shards travel is their carrier.
// Between two nodes, a datagram leaves from the port of the same shard at which it arrives.

// PortBeside returns the address of another port of the same host.
func PortBeside(port wire.Addr, by int) wire.Addr {
	return netip.AddrPortFrom(port.Addr(), uint16(int(port.Port())+by))
}

// NodeOf returns an address that stands for a node, given its port of a shard.
func NodeOf(port wire.Addr, shard wire.ShardID) wire.Addr { return PortBeside(port, -int(shard)) }

// Sort takes apart a datagram that has arrived at the port of a shard. It calls deliver for each
// series of frames for one shard, and copies nothing. Frames of replicas get the address of the
// sender's port of that shard, so the receiver can check their source as it does any other.
//
// The port's own shard gets what is no frame, what has come by a stream, and frames from other
// shards, whose header names their sender's shard. Sort authenticates nothing.
func Sort(d Datagram, port wire.ShardID, deliver func(wire.ShardID, Datagram)) {
	if len(d.Data) == 0 || len(d.Data) > MaxDatagram {
		deliver(port, d)
		return
	}
	for rest := d.Data; len(rest) > 0; {
		first, n := firstFrame(rest, port)
		for n < len(rest) {
			next, size := firstFrame(rest[n:], port)
			if next != first {
				break
			}
			n += size
		}
		part := Datagram{Addr: d.Addr, Data: rest[:n:n], Detour: int(port) - int(first.shard)}
		if first.fromReplica {
			part.Addr = PortBeside(d.Addr, -part.Detour)
		}
		deliver(first.shard, part)
		rest = rest[n:]
	}
}

// addressee is the shard that gets a frame. fromReplica is set only if the frame has made a detour.
type addressee struct {
	shard       wire.ShardID
	fromReplica bool
}

// firstFrame returns the addressee and the size of the first frame of some data.
func firstFrame(data []byte, port wire.ShardID) (addressee, int) {
	switch kind, shard, size := wire.Peek(data); {
	case size == 0:
		return addressee{shard: port}, len(data)
	case shard == port || kind.AcrossShards():
		return addressee{shard: port}, size
	default:
		return addressee{shard, kind.FromReplica()}, size
	}
}

// Carriers chooses a carrier for each node. A port becomes one by answering for its own shard. It
// stays one while it answers, so that the frames of a shard keep their order. A port can close, be
// blocked, or belong to a replica that stands still. All shards then use their own ports again.
// One goroutine owns Carriers. Nodes are given by [NodeOf].
type Carriers struct {
	patience wire.Duration
	of       map[wire.Addr]*carrier
}

type carrier struct {
	shard wire.ShardID
	// silentFrom is when it counts as silent, or 0 while it owes no answer.
	silentFrom wire.Time
}

// NewCarriers returns Carriers that give up a port which owes an answer for some time.
func NewCarriers(patience wire.Duration) *Carriers {
	return &Carriers{patience: patience, of: map[wire.Addr]*carrier{}}
}

// Find returns the shard whose port is the carrier of a node, if there is one. With asks, the
// caller sends something there that the node's process answers.
func (c *Carriers) Find(now wire.Time, node wire.Addr, asks bool) (shard wire.ShardID, found bool) {
	k := c.of[node]
	switch {
	case k == nil:
		return 0, false
	case k.silentFrom != 0 && now >= k.silentFrom:
		delete(c.of, node)
		return 0, false
	case k.silentFrom == 0 && asks:
		k.silentFrom = now.Add(c.patience)
	}
	return k.shard, true
}

// Offer makes the port of a shard the carrier of a node that has none.
func (c *Carriers) Offer(node wire.Addr, shard wire.ShardID) {
	if c.of[node] == nil {
		c.of[node] = &carrier{shard: shard}
	}
}

// Answered records an answer of a node's process from the port of a shard. An answer of the kernel
// must not count, because it says nothing about the frames that the kernel passes up.
func (c *Carriers) Answered(node wire.Addr, shard wire.ShardID) {
	if k := c.of[node]; k != nil && k.shard == shard {
		k.silentFrom = 0
	}
}

// Reset forgets all carriers.
func (c *Carriers) Reset() { clear(c.of) }
