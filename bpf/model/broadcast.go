package model

import (
	"slices"

	"github.com/anodekv/anode/internal/wire"
)

// Egress returns the packets that leave the machine in place of an outgoing one. The last is the
// original packet.
func (m *Machine) Egress(packet []byte) [][]byte {
	d, reason := parsePacket(packet)
	d.openGSOBatch()
	if reason != ReasonNone || d.flags&^(silent|encrypted) != broadcast {
		return [][]byte{packet}
	}
	s := m.find(Key{d.from, d.Shard})
	if s == nil {
		m.Elsewhere[ReasonNoSlot]++
		return [][]byte{packet}
	}
	c := &s.lead[s.LeadState.Generation()&1]
	if reason = s.checkOwn(&d, c); reason != ReasonNone {
		s.Counts[reason]++
		return [][]byte{packet}
	}
	return s.spread(packet, d.offset, c)
}

func (s *Slot) checkOwn(d *datagram, c *Config) Reason {
	switch {
	case !d.exact || uint64(d.length) != uint64(len(d.frame)-wire.HeaderSize):
		return ReasonLength
	case !s.LeadState.armed():
		return ReasonFenced
	case d.Sender != c.Self:
		return ReasonWrongSender
	case d.from != c.Members[c.Self].Addr:
		return ReasonWrongSource
	case d.Cluster != c.Cluster:
		return ReasonWrongCluster
	case d.View != c.View:
		return ReasonWrongView
	case d.kind != accept:
		return ReasonOtherKind
	}
	return ReasonNone
}

// spread returns one copy for each member whose hardware address is known.
func (s *Slot) spread(packet []byte, offset int, c *Config) (out [][]byte) {
	var missing int
	for i := range c.Members {
		switch {
		case i == int(c.Self):
		case s.Neighbours[i] == nil:
			missing++
		default:
			out = append(out, headedFor(packet, offset, c.Members[i].Addr, *s.Neighbours[i]))
		}
	}
	if len(out) == 0 {
		s.Counts[ReasonNoNeighbour]++
		return [][]byte{packet}
	}
	s.Counts[ReasonNoNeighbour] += uint64(missing)
	s.Counts[ReasonCloned] += uint64(len(out) - 1)
	s.Counts[ReasonBroadcast]++
	return out
}

// headedFor returns the packet addressed to a member, with the broadcast flag clear. Checksums are
// updated by the difference, so a wrong one stays wrong and a missing one stays missing. A GSO
// batch has only the sum of its pseudo header there.
func headedFor(packet []byte, offset int, to wire.Addr, hardware Hardware) []byte {
	p, l := slices.Clone(packet), layoutOf(packet)
	var d differences
	flags := p[l.frame()+offset+6:]
	d.put(flags, []byte{flags[0] &^ byte(broadcast), 0})
	d.put(p[l.udp+2:], be.AppendUint16(nil, to.Port()))
	ports := d
	d.put(l.to(p), to.Addr().AsSlice())
	copy(p, hardware[:])
	if l == ipv4 {
		be.PutUint16(p[24:], ^fold(uint32(^be.Uint16(p[24:]))+d.n-ports.n))
	}
	if check := be.Uint16(p[l.udp+6:]); offset > 0 {
		be.PutUint16(p[l.udp+6:], fold(uint32(check)+d.n-ports.n))
	} else if check != 0 {
		be.PutUint16(p[l.udp+6:], neverZero(^fold(uint32(^check)+d.n)))
	}
	return p
}

// differences sums the changes of checksummed bytes.
type differences struct{ n uint32 }

func (d *differences) put(at, with []byte) {
	for i := 0; i < len(with); i += 2 {
		d.n += uint32(be.Uint16(with[i:])) + uint32(^be.Uint16(at[i:]))
	}
	copy(at, with)
}

// Broadcast is Egress for a simulator without packets. It returns the members to which a frame with
// the broadcast flag is sent, and the frame that each receives. Without a slot that leads there are
// none.
func (m *Machine) Broadcast(from wire.Addr, payload []byte) (to []wire.Addr, frame []byte) {
	if len(payload) < wire.HeaderSize {
		return nil, nil
	}
	d := datagram{from: from, exact: true, frame: payload, header: parseHeader(payload)}
	s := m.find(Key{from, d.Shard})
	if s == nil || d.flags&^(silent|encrypted) != broadcast {
		return nil, nil
	}
	c := &s.lead[s.LeadState.Generation()&1]
	if reason := s.checkOwn(&d, c); reason != ReasonNone {
		s.Counts[reason]++
		return nil, nil
	}
	for i, member := range c.Members {
		if i != int(c.Self) {
			to = append(to, member.Addr)
		}
	}
	s.Counts[ReasonBroadcast]++
	frame = slices.Clone(payload)
	frame[6] &^= byte(broadcast)
	return to, frame
}
