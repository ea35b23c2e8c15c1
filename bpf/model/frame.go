package model

import (
	"encoding/binary"

	"github.com/anodekv/anode/internal/wire"
)

// headers is the size of the headers: Ethernet, IPv4 without options, UDP and the frame header.
const (
	ethernetBytes = 14
	ipBytes       = 20
	ip6Bytes      = 40
	udpBytes      = 8
	headers       = ethernetBytes + ipBytes + udpBytes + wire.HeaderSize
)

// datagram is a parsed packet.
type datagram struct {
	hardware [6]byte // destination on the link
	from, to wire.Addr
	// exact reports whether all length fields match.
	exact bool
	// frame is the payload, which has at least a header.
	frame []byte
	header
	// offset is that of the frame's header in the payload of a GSO batch.
	offset int
}

// header is a frame header that has not been checked.
type header struct {
	version, kind   uint8
	flags, reserved uint16
	length          uint32
	wire.Header
}

const (
	accept, accepted = uint8(wire.KindAccept), uint8(wire.KindAccepted)
	probe, propose   = uint8(wire.KindReadIndexProbe), uint8(wire.KindPropose)
	question         = uint8(wire.KindConfirm)
	cachedRead       = uint8(wire.KindCachedRead)
)

const broadcast, silent, encrypted = uint16(wire.FlagBroadcast), uint16(wire.FlagSilent), uint16(wire.FlagEncrypted)

// validFlags can be valid in frames of any kind.
const validFlags = broadcast | uint16(wire.FlagHashed) | encrypted

// handledFlags returns the flags with which the programs handle an incoming frame of this kind.
func (h *header) handledFlags() uint16 {
	switch h.kind {
	case accept:
		return silent | encrypted
	case propose, question, cachedRead:
		return encrypted
	}
	return 0
}

func parseHeader(b []byte) header {
	le := binary.LittleEndian
	return header{
		version: b[4], kind: b[5], flags: le.Uint16(b[6:]), reserved: le.Uint16(b[50:]), length: le.Uint32(b[20:]),
		Header: wire.Header{
			Cluster: wire.ClusterID(le.Uint64(b[8:])), Shard: wire.ShardID(le.Uint32(b[16:])),
			View: wire.View(le.Uint64(b[24:])), Op: wire.Op(le.Uint64(b[32:])), Chosen: wire.Op(le.Uint64(b[40:])),
			Sender: wire.ReplicaID(le.Uint16(b[48:])), Incarnation: wire.Incarnation(le.Uint32(b[52:])),
		},
	}
}

// Datagram handles an incoming datagram, and returns the reply if there is one. It is for a
// simulator without packets: the headers of Ethernet and IP are taken to be valid.
func (m *Machine) Datagram(from, to wire.Addr, payload []byte) (v Verdict, answer []byte) {
	d := datagram{from: from, to: to, exact: true, frame: payload}
	if len(payload) < wire.HeaderSize || binary.LittleEndian.Uint32(payload) != wire.Magic {
		m.Elsewhere[ReasonForeign]++
		return Pass, nil
	}
	d.header = parseHeader(payload)
	d.openGSOBatch()
	if s := m.find(Key{to, d.Shard}); s != nil {
		d.hardware = s.hardwareFor(&d)
	}
	return m.handle(&d)
}

// hardwareFor returns the hardware address that the checks of the datagram will expect.
func (s *Slot) hardwareFor(d *datagram) [6]byte {
	if d.kind == accepted {
		return s.lead[s.LeadState.Generation()&1].Hardware
	}
	if d.kind == cachedRead {
		return s.reader.config.Hardware
	}
	return s.follow[s.State.Generation()&1].Hardware
}

// handle handles a datagram, and counts it.
func (m *Machine) handle(d *datagram) (Verdict, []byte) {
	s := m.find(Key{d.to, d.Shard})
	if s == nil {
		m.Elsewhere[ReasonNoSlot]++
		return Pass, nil
	}
	reason, answer := s.decide(d)
	s.Counts[reason]++
	if reason == ReasonAcked && answer == nil {
		return Consume, nil // a silent entry
	}
	return reason.verdict(), answer
}

func (s *Slot) decide(d *datagram) (Reason, []byte) {
	switch {
	case !d.exact || uint64(d.length) != uint64(len(d.frame)-wire.HeaderSize):
		return ReasonLength, nil
	case d.version != wire.Version || d.reserved != 0, d.flags&^(d.handledFlags()|validFlags) != 0:
		return ReasonMalformed, nil
	case d.flags&^d.handledFlags() != 0:
		return ReasonOtherKind, nil
	case d.kind == accept:
		return s.followed(d)
	case d.kind == accepted:
		return s.led(d), nil
	case d.kind == probe:
		return s.probed(d)
	case d.kind == question:
		return s.asked(d)
	case d.kind == propose:
		return s.proposed(d)
	case d.kind == cachedRead:
		return s.read(d)
	}
	return ReasonOtherKind, nil
}

func (c *Config) isOurs(d *datagram, key Key) bool {
	return d.hardware == c.Hardware && d.to == c.Members[c.Self].Addr && d.Shard == key.Shard
}

// identity checks sender and destination against the configuration.
func (c *Config) identity(d *datagram, key Key) Reason {
	switch {
	case d.Cluster != c.Cluster:
		return ReasonWrongCluster
	case !c.isOurs(d, key):
		return ReasonWrongDestination
	case d.View != c.View:
		return ReasonWrongView
	case int(d.Sender) >= len(c.Members) || d.Sender == c.Self:
		return ReasonWrongSender
	case d.from != c.Members[d.Sender].Addr:
		return ReasonWrongSource
	case d.Incarnation != c.Members[d.Sender].Incarnation:
		return ReasonWrongIncarnation
	}
	return ReasonNone
}
