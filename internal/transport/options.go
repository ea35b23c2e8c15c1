package transport

import (
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/internal/wire/seal"
)

const (
	// defaultBufferBytes holds some thousand datagrams, while the owner is busy or paused by the
	// garbage collector. The default of the system holds about a hundred.
	defaultBufferBytes = 4 << 20
	// maxBufferBytes limits the damage of a typing error in a configuration.
	maxBufferBytes = 256 << 20
	// minFragmentBytes is the size that every host must accept (RFC 1122).
	minFragmentBytes = 576
)

// Options are the options of [Listen], [Open] and [ListenUDP]. The zero value is valid for clusters
// without keys.
type Options struct {
	// DatagramBytes is the largest datagram of this network. [Listen] and [Open] send what is
	// larger than that, and larger than 16 KiB, over a stream.
	DatagramBytes int
	// PacketBytes, if set, bounds the payload of UDP packets, also of probes and on paths that
	// carry more. Larger datagrams travel in pieces, except to a peer that answers no probes.
	// [ListenUDP] ignores it.
	PacketBytes int
	// Keys returns the keys that authenticate streams. It is called for each stream, by any
	// goroutine. Nil is for clusters without keys.
	Keys func() wire.Keys
	// Secrets is like Keys, for the streams that clients open after a login. It may be nil.
	Secrets func() *seal.Keys
	// Blocked, if set, is called when a node answers by UDP and accepts no TCP connection, with the
	// error as the reason, and with nil when it accepts connections again. It runs in a goroutine
	// that may block for a while.
	Blocked func(node wire.Addr, why error)
	// PathChanged, if set, is called when the path to a peer turns out to be narrow, has another
	// size while it is, or no longer is. It must not block.
	PathChanged func(peer wire.Addr, now Path)
	// RecvBufferBytes and SendBufferBytes are the sizes of the socket's buffers. 0 means 4 MiB, and
	// 256 MiB is the maximum. Without CAP_NET_ADMIN the system grants at most net.core.rmem_max and
	// wmem_max; [Stats] reports the granted size.
	RecvBufferBytes int
	SendBufferBytes int
}

// fragmentBytes returns the size of a datagram with a part of a frame.
func (o *Options) fragmentBytes() int {
	if o.DatagramBytes <= 0 {
		return LimitBytes
	}
	return min(max(o.DatagramBytes, minFragmentBytes), maxPackedBytes)
}

// packetBytes returns the size of the largest datagram that any path gets whole.
func (o *Options) packetBytes() int {
	most := StreamedAbove(o.DatagramBytes)
	if o.PacketBytes <= 0 {
		return most
	}
	return min(max(o.PacketBytes, minFragmentBytes), most)
}

// bufferBytes returns the buffer size to request.
func bufferBytes(option int) int {
	if option <= 0 {
		return defaultBufferBytes
	}
	return min(option, maxBufferBytes)
}
