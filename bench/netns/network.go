package netns

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
)

// Network is the kind of network between the members of a lab. The zero value is [Plain]. Every
// network carries TCP and small datagrams, and supports all faults.
type Network string

// The networks. Unless they say otherwise, they have one switch, IPv4 and an MTU of 1,500. Their
// links behave like NICs: they segment GSO batches, verify checksums, and receive with GRO.
// SmallMTU, MixedMTU, SmallSwitch and Reordering have no GRO.
const (
	// Plain carries everything that hosts send.
	Plain Network = "plain"
	// Routed gives each member a subnet of its own. A router connects them.
	Routed Network = "routed"
	// AddressOnLo is Routed with the address of each node on its loopback device.
	AddressOnLo Network = "address-on-lo"
	// SmallMTU drops packets above 1,280 bytes without ICMP, and clamps the MSS of TCP.
	SmallMTU Network = "small-mtu"
	// NoFragments drops IP fragments.
	NoFragments Network = "no-fragments"
	// MixedMTU gives the first node an MTU of 9,000. The other hosts lose its large packets.
	MixedMTU Network = "mixed-mtu"
	// SmallSwitch gives all members an MTU of 9,000. The switch drops packets above 1,500 bytes
	// without ICMP, and clamps the MSS of TCP.
	SmallSwitch Network = "small-switch"
	// Jumbo has an MTU of 9,000 everywhere.
	Jumbo Network = "jumbo"
	// Reordering sends some datagrams through a slow queue, so that others overtake them.
	Reordering Network = "reordering"
	// OtherTC has a tc program on each node's device, on ingress and egress. It is attached before
	// the node starts, passes all packets, and ends the chain of programs.
	OtherTC Network = "other-tc"
	// IPv6 has no IPv4 addresses.
	IPv6 Network = "ipv6"
	// InterruptDelay has NICs that wait 50 µs for more packets, so GRO joins more of them.
	InterruptDelay Network = "interrupt-delay"
	// NoTxChecksum has NICs that neither compute checksums nor segment GSO batches. The kernel
	// does.
	NoTxChecksum Network = "no-tx-checksum"
	// IPv6Cloud is IPv6, InterruptDelay and NoTxChecksum together.
	IPv6Cloud Network = "ipv6-cloud"
	// Veth has bare links, like containers on one host. GSO batches stay whole, and have no
	// checksums.
	Veth Network = "veth"
)

// Networks lists all networks.
func Networks() []Network {
	return []Network{Plain, Routed, AddressOnLo, SmallMTU, NoFragments, MixedMTU, SmallSwitch, Jumbo, Reordering, OtherTC, IPv6,
		InterruptDelay, NoTxChecksum, IPv6Cloud, Veth}
}

// String returns the name of the network.
func (n Network) String() string { return string(cmp.Or(n, Plain)) }

// Set parses a name. With String and Type it makes a Network the value of a flag.
func (n *Network) Set(name string) error {
	if !slices.Contains(Networks(), Network(name)) {
		return fmt.Errorf("network %q: choose one of %s", name, strings.Trim(fmt.Sprint(Networks()), "[]"))
	}
	*n = Network(name)
	return nil
}

// Type is what the help of a flag calls its value.
func (*Network) Type() string { return "name" }
