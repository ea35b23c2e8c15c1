package transport

import (
	"net"
	"net/netip"

	"github.com/anodekv/anode/internal/wire"
)

const (
	// headroomBytes of the MTU are reserved for the IP and UDP headers and for tunnels.
	headroomBytes = 100
	// maxPackedBytes bounds the datagrams into which frames are packed, if the MTU is larger, as on
	// the loopback interface. Larger ones save nothing, and cost more if they are lost.
	maxPackedBytes = 16 << 10
)

// BytesAt returns the size of the largest datagram that the interface with this address sends
// in one packet. The path to a peer may carry less, see [PathFinder].
func BytesAt(local netip.Addr) int {
	interfaces, err := net.Interfaces()
	if err != nil {
		return LimitBytes
	}
	for _, i := range interfaces {
		if has(&i, local) {
			return min(max(i.MTU-headroomBytes, LimitBytes), maxPackedBytes)
		}
	}
	return LimitBytes
}

func has(i *net.Interface, addr netip.Addr) bool {
	addrs, err := i.Addrs()
	if err != nil {
		return false
	}
	for _, a := range addrs {
		prefix, err := netip.ParsePrefix(a.String())
		// The whole network 127.0.0.0/8 belongs to the loopback interface.
		if err == nil && (prefix.Addr() == addr || addr.IsLoopback() && prefix.Addr().IsLoopback()) {
			return true
		}
	}
	return false
}

// BytesTo returns the size of the largest datagram to use for all of the addresses. If all of them
// belong to this machine, it is what their interfaces carry, and otherwise [LimitBytes]: the path
// to another machine may have a smaller MTU than the local interface, and every large datagram
// would then travel in pieces.
func BytesTo(remote []wire.Addr) int {
	if len(remote) == 0 {
		return LimitBytes
	}
	least, known := maxPackedBytes, map[netip.Addr]bool{}
	for _, to := range remote {
		if addr := to.Addr().Unmap(); !known[addr] {
			known[addr] = true
			least = min(least, BytesAt(addr))
		}
	}
	return least
}
