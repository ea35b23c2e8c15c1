package netns

import (
	"cmp"
	"fmt"
	"net/netip"
)

const (
	smallMTU    = 1280
	ethernetMTU = 1500
	jumboMTU    = 9000
	// firstNodeHost and clientsHost are the host numbers of the first node and of the clients.
	firstNodeHost = 10
	clientsHost   = 100
)

// routed reports whether the hub is a router. Otherwise it is a switch.
func (n Network) routed() bool { return n == Routed || n == AddressOnLo }

// pathMTU is the size above which the hub drops packets that hosts may send, or 0.
func (n Network) pathMTU() int {
	return map[Network]int{SmallMTU: smallMTU, SmallSwitch: ethernetMTU}[n]
}

// host describes how a member is connected.
type host struct {
	member string
	// addr is the address by which the others know the member. link is that of its device.
	addr netip.Addr
	link netip.Prefix
	// gateway is the address of the router's port, if there is a router.
	gateway netip.Addr
	mtu     int
}

// host returns the connection of the member with a host number.
func (n Network) host(member string, number int) host {
	h := host{member: member, mtu: ethernetMTU, link: netip.MustParsePrefix(fmt.Sprintf("10.77.0.%d/24", number))}
	switch {
	case n == IPv6, n == IPv6Cloud:
		h.link = netip.MustParsePrefix(fmt.Sprintf("fd77::%d/64", number))
	case n.routed():
		h.link = netip.MustParsePrefix(fmt.Sprintf("10.77.%d.2/24", number))
		h.gateway = h.link.Addr().Prev()
	case n == Jumbo, n == SmallSwitch, n == MixedMTU && number == firstNodeHost:
		h.mtu = jumboMTU
	}
	h.addr = h.link.Addr()
	if n == AddressOnLo && member != Clients {
		h.addr = netip.AddrFrom4([4]byte{10, 77, 0, byte(number)})
	}
	return h
}

// clients returns the connection of the clients.
func (n Network) clients() host { return n.host(Clients, clientsHost) }

// hosts returns the connections of all members: nodes by their index, then the clients.
func (s *state) hosts() (all []host) {
	for i, node := range s.Nodes {
		all = append(all, s.Config.Network.host(node.Name, s.number(i)))
	}
	return append(all, s.Config.Network.clients())
}

// number returns the host number of a node.
func (s *state) number(i int) int { return cmp.Or(s.Nodes[i].Number, firstNodeHost+i) }
