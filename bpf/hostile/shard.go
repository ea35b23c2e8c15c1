package hostile

import (
	"encoding/binary"
	"net/netip"

	"github.com/anodekv/anode/internal/wire"
)

// The shard has five replicas. Replica 0 leads, and replica 1 is the follower under attack. The
// follower has stored the ops up to Held, and the leader has sent those up to Last. The ops of
// their epoch begin after Base.
const (
	Members  = 5
	Leader   = wire.ReplicaID(0)
	Follower = wire.ReplicaID(1)
	Held     = Base + 6
	Last     = Base + 9

	Cluster = wire.ClusterID(0xc1)
	Shard   = wire.ShardID(7)
	View    = wire.View(1<<48 | 5)
	// Base is the base of the view's epoch; a test compares it.
	Base = wire.Op(1) << 48

	// maxBody is the largest body that one record of the programs holds; a test compares it.
	maxBody = 1400
	// proposalHead is the size of a proposal without a command.
	proposalHead = 40
)

// Key is the key of the shard, ClientKey the key of its clients, and otherKey the key of another
// shard.
var (
	Key       = [wire.KeySize]byte{1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12, 13, 14, 15, 16}
	ClientKey = [wire.KeySize]byte{2, 4, 6, 8, 10, 12, 14, 16, 1, 3, 5, 7, 9, 11, 13, 15}
	otherKey  = [wire.KeySize]byte{16, 15, 14, 13, 12, 11, 10, 9, 8, 7, 6, 5, 4, 3, 2, 1}
)

// Addr returns a member's address, on loopback.
func Addr(r wire.ReplicaID) wire.Addr {
	return netip.AddrPortFrom(netip.AddrFrom4([4]byte{127, 0, 0, byte(1 + r)}), 7100)
}

// Incarnation returns a member's current incarnation.
func Incarnation(r wire.ReplicaID) wire.Incarnation { return 10 + wire.Incarnation(r) }

// Accept returns the leader's Accept for an op.
func Accept(op wire.Op) wire.Frame {
	body := make([]byte, 8*int(op-Base))
	for i := range body {
		body[i] = byte(op)
	}
	return wire.Frame{Header: wire.Header{Kind: wire.KindAccept, Cluster: Cluster, Shard: Shard, View: View, Op: op, Chosen: op - 1,
		Sender: Leader, Incarnation: Incarnation(Leader)}, Body: body}
}

// Accepted returns a member's acknowledgement.
func Accepted(from wire.ReplicaID, op wire.Op) wire.Frame {
	return wire.Frame{Header: wire.Header{Kind: wire.KindAccepted, Cluster: Cluster, Shard: Shard, View: View, Op: op,
		Sender: from, Incarnation: Incarnation(from)}}
}

// ReadIndexProbe returns a read-index probe of the leader.
func ReadIndexProbe(nonce uint64) wire.Frame {
	return wire.Frame{Header: wire.Header{Kind: wire.KindReadIndexProbe, Cluster: Cluster, Shard: Shard, View: View, Chosen: wire.Op(nonce),
		Sender: Leader, Incarnation: Incarnation(Leader)}}
}

// ReadIndexReply returns the follower's reply to a read-index probe.
func ReadIndexReply(nonce uint64) wire.Frame {
	return wire.Frame{Header: wire.Header{Kind: wire.KindReadIndexReply, Cluster: Cluster, Shard: Shard, View: View, Chosen: wire.Op(nonce),
		Sender: Follower, Incarnation: Incarnation(Follower)}}
}

// Propose returns a client's proposal. Those with different numbers do not conflict.
func Propose(seq int) wire.Frame {
	p := wire.Proposal{ProposalID: wire.ProposalID{Client: 7, Seq: uint64(seq), Hash: 1 << 60}, Command: make([]byte, 1+seq%100)}
	for i := range p.Cells {
		p.Cells[i] = wire.Cell(len(p.Cells)*seq+i) & wire.CellMask
	}
	return wire.Frame{Header: wire.Header{Kind: wire.KindPropose, Cluster: Cluster, Shard: Shard, Chosen: 99, Sender: wire.ClientSender}, Body: p.Append(nil)}
}

// client is the address of a client.
var client = netip.MustParseAddrPort("127.0.0.77:5000")

// Seal encodes a frame with a valid MAC.
func Seal(f wire.Frame) []byte { return seal(f, KeyFor(f.Kind)) }

// KeyFor returns the key for frames of a kind.
func KeyFor(kind wire.Kind) [wire.KeySize]byte {
	if kind.FromReplica() {
		return Key
	}
	return ClientKey
}

func seal(f wire.Frame, key [wire.KeySize]byte) []byte {
	b, err := f.Append(nil)
	if err != nil {
		panic(err) // no body here is that large
	}
	wire.NewKey(key).Seal(b)
	return b
}

// Genuine returns the packets that both replicas received before the attack. After them the
// follower has stored the ops up to Held and a proposal, and the leader has different
// acknowledgements of three members.
func Genuine() (all [][]byte) {
	for op := Base + 1; op <= Held; op++ {
		all = append(all, Wrap(Addr(Leader), Addr(Follower), Seal(Accept(op))))
	}
	all = append(all, Wrap(Addr(Leader), Addr(Follower), Seal(ReadIndexProbe(1))), Wrap(client, Addr(Follower), Seal(Propose(1))))
	for _, a := range acknowledged {
		all = append(all, Wrap(Addr(a.from), Addr(Leader), Seal(Accepted(a.from, a.op))))
	}
	return all
}

var acknowledged = []struct {
	from wire.ReplicaID
	op   wire.Op
}{{1, Base + 6}, {2, Base + 3}, {2, Base + 4}, {3, Base + 2}}

// Caught returns packets that were sent, but have not arrived. Each would change the state if it
// did.
func Caught() [][]byte {
	return [][]byte{
		Wrap(Addr(Leader), Addr(Follower), Seal(Accept(Held+1))),
		Wrap(Addr(3), Addr(Leader), Seal(Accepted(3, Base+8))),
		Wrap(Addr(4), Addr(Leader), Seal(Accepted(4, Last))),
	}
}

const (
	ethernetBytes = 14
	ipAt          = ethernetBytes
	udpAt         = ipAt + 20
	frameAt       = udpAt + 8
	opAt          = frameAt + 32
	chosenAt      = frameAt + 40
	bodyAt        = frameAt + wire.HeaderSize
)

// Wrap adds the headers of UDP, IP and Ethernet to a payload, with the hardware addresses of a
// loopback. Both addresses must be of one family.
func Wrap(from, to wire.Addr, payload []byte) []byte {
	be := binary.BigEndian
	p := make([]byte, 12, udp6At+8+len(payload))
	src, dst := from.Addr().Unmap(), to.Addr().Unmap()
	if src.Is4() {
		p = append(be.AppendUint16(p, etherIPv4), 0x45, 0, 0, 0, 0x12, 0x34, 0, 0, 64, udpProto, 0, 0)
	} else {
		p = append(be.AppendUint16(p, etherIPv6), 0x60, 0, 0x12, 0x34, 0, 0, udpProto, 64)
	}
	p = append(append(p, src.AsSlice()...), dst.AsSlice()...)
	p = be.AppendUint16(be.AppendUint16(p, from.Port()), to.Port())
	p = append(append(p, 0, 0, 0, 0), payload...)
	Mend(p)
	return p
}

// Mend corrects the lengths and checksums of IP and UDP.
func Mend(p []byte) {
	be := binary.BigEndian
	source, udp := ipAt+12, udpAt
	if be.Uint16(p[12:]) == etherIPv6 {
		source, udp = sourceAt, udp6At
		be.PutUint16(p[ipAt+4:], uint16(len(p)-udp))
	} else {
		be.PutUint16(p[ipAt+2:], uint16(len(p)-ipAt))
		be.PutUint16(p[ipAt+10:], 0)
		be.PutUint16(p[ipAt+10:], ^fold(sum(p[ipAt:udpAt])))
	}
	if len(p) < udp+8 {
		return // there is no UDP header
	}
	be.PutUint16(p[udp+4:], uint16(len(p)-udp))
	mendChecksum(p, source, udp)
}

// mendChecksum corrects the UDP checksum, given the offsets of the source address and of UDP.
func mendChecksum(p []byte, source, udp int) {
	binary.BigEndian.PutUint16(p[udp+6:], 0)
	check := ^fold(sum(p[source:]) + udpProto + uint32(len(p)-udp))
	if check == 0 {
		check = 0xffff
	}
	binary.BigEndian.PutUint16(p[udp+6:], check)
}

func sum(b []byte) (n uint32) {
	for i := range b {
		n += uint32(b[i]) << (8 * (1 - i&1))
	}
	return n
}

func fold(n uint32) uint16 {
	for n>>16 != 0 {
		n = n&0xffff + n>>16
	}
	return uint16(n)
}

func wireAddr(a wire.Addr, port uint16) wire.Addr { return netip.AddrPortFrom(a.Addr(), port) }
