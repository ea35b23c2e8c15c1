//go:build linux

package bpf

import (
	"fmt"
	"net"
	"net/netip"

	"github.com/anodekv/anode/internal/hostnet"
	"github.com/anodekv/anode/internal/wire"
)

// neighbourKnown marks a known hardware address, see src/maps.h.
const neighbourKnown = 1 << 48

// SetInterface sets the interface of the slot, if it is another than the one with the slot's
// address, or has a new hardware address. From the next [Slot.Arm] or [Slot.Lead] on, the programs
// handle frames to that hardware address.
func (s *Slot) SetInterface(ifi *net.Interface) {
	s.ifindex, s.hardware = ifi.Index, [6]byte{}
	copy(s.hardware[:], ifi.HardwareAddr)
}

// SetNeighbour sets the hardware address to which the broadcast sends the copy for a member. Nil
// means unknown: no copy is made.
func (s *Slot) SetNeighbour(member wire.ReplicaID, hardware net.HardwareAddr) {
	var w stateWord
	if len(hardware) == 6 {
		w = neighbourKnown
		for i, b := range hardware {
			w |= stateWord(b) << (8 * i)
		}
	}
	storeWord(&s.control.Neighbours[member], w)
}

// RefreshNeighbours reads the hardware addresses of the members, or of the routers to them, from
// the neighbour table of the slot's interface, and returns the members that it lacks. While one is
// missing, user space must send to each member itself, without the broadcast flag; this also makes
// the system resolve the address. The system forgets a member to which only copies are sent, so
// user space must send something else from time to time.
func (s *Slot) RefreshNeighbours(c Config) (missing []wire.ReplicaID, err error) {
	out, err := hostnet.LinkAt(s.ifindex)
	if err != nil {
		return nil, fmt.Errorf("bpf: the interface of %v: %w", s.key, err)
	}
	routes := map[netip.Addr]hostnet.Route{}
	for _, m := range c.Members {
		if r, err := hostnet.RouteTo(s.key.Addr.Addr(), m.Addr.Addr()); err == nil {
			routes[m.Addr.Addr()] = r
		}
	}
	hops, err := hostnet.NextHops(out, routes)
	if err != nil {
		return nil, fmt.Errorf("bpf: %w", err)
	}
	for i, m := range c.Members {
		hardware := hops[m.Addr.Addr()]
		s.SetNeighbour(wire.ReplicaID(i), hardware)
		if hardware == nil && i != int(c.Self) {
			missing = append(missing, wire.ReplicaID(i))
		}
	}
	return missing, nil
}
