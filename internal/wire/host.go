package wire

import "net/netip"

// Host is the address of a machine, without a port.
type Host = netip.Addr

// HostOf returns the host of a client, for limits that hold for each host. It is the client's
// whole address, for IPv6 too, where all machines of a LAN share their first 64 bits. Clients
// behind one address translator (NAT) are one host.
func HostOf(a Addr) Host { return a.Addr().Unmap().WithZone("") }

// tunnelZone marks the addresses of tunnels. Addresses of datagrams have no zone.
const tunnelZone = "tcp"

// Tunneled returns the address of a client whose datagrams arrive over a TCP connection from a. It
// has the same host as a, and differs from every UDP address. The UDP port with the same number
// may belong to another program or, behind NAT, to another machine.
func Tunneled(a Addr) Addr {
	return netip.AddrPortFrom(netip.AddrFrom16(a.Addr().As16()).WithZone(tunnelZone), a.Port())
}

// IsTunneled reports whether an address was made by [Tunneled].
func IsTunneled(a Addr) bool { return a.Addr().Zone() == tunnelZone }
