package hostile

import (
	"bytes"
	"encoding/binary"
	"math/rand/v2"

	"github.com/anodekv/anode/internal/wire"
)

// Packet is one packet of the attack.
type Packet struct {
	// Kind names what is wrong with it.
	Kind  string
	Bytes []byte
	// Answer is the frame that may answer it: to an entry that the follower holds, or to a probe,
	// as they came and in packets to the follower. It is nil for everything else.
	Answer []byte
	// Again says that it is an acknowledgement that the leader knows, as it came: it may be thrown
	// away.
	Again bool
}

// Attacker generates packets, the same for the same seed. None of them may change the state of a
// replica.
type Attacker struct {
	rng     *rand.Rand
	genuine [][]byte
	caught  [][]byte
	drawn   int
	ipv6    bool
}

// New returns an attacker.
func New(seed uint64) *Attacker {
	return &Attacker{rng: rand.New(rand.NewPCG(seed, 0)), genuine: Genuine(), caught: Caught()}
}

type attack struct {
	kind string
	draw func(*Attacker) []byte
}

// attacks are all kinds of packets except replays. Each is valid but for the field that it is named
// after.
var attacks = []attack{
	{"forged", (*Attacker).forged},
	{"altered", (*Attacker).altered},
	{"misaddressed", (*Attacker).misaddressed},
	{"stale view", (*Attacker).staleView},
	{"stale incarnation", (*Attacker).staleIncarnation},
	{"unknown member", (*Attacker).unknownMember},
	{"wrong source", (*Attacker).wrongSource},
	{"another group", (*Attacker).anotherShard},
	{"another kind", (*Attacker).anotherKind},
	{"out of range", (*Attacker).outOfRange},
	{"oversized", (*Attacker).oversized},
	{"truncated", (*Attacker).truncated},
	{"extended", (*Attacker).extended},
	{"fragmented", (*Attacker).fragmented},
	{"reflected", (*Attacker).reflected},
	{"false proposal", (*Attacker).falseProposal},
	{"noise", (*Attacker).noise},
}

// Kinds returns the names of all kinds of packets.
func Kinds() []string {
	kinds := []string{"replay"}
	for _, a := range attacks {
		kinds = append(kinds, a.kind)
	}
	return kinds
}

// Next returns a packet. The kinds take turns.
func (a *Attacker) Next() Packet {
	if a.ipv6 {
		return a.translate(a.next())
	}
	return a.next()
}

func (a *Attacker) next() Packet {
	i := a.drawn % (len(attacks) + 1)
	a.drawn++
	if i == len(attacks) {
		return a.replay()
	}
	return Packet{Kind: attacks[i].kind, Bytes: attacks[i].draw(a)}
}

// heads returns true in half of the cases.
func (a *Attacker) heads() bool { return a.rng.IntN(2) == 0 }

func pick[T any](a *Attacker, from []T) T { return from[a.rng.IntN(len(from))] }

// some returns a recorded packet, sometimes one that has not arrived yet.
func (a *Attacker) some() []byte {
	if a.heads() {
		return bytes.Clone(pick(a, a.caught))
	}
	return bytes.Clone(pick(a, a.genuine))
}

// frame returns a frame that would be accepted from the member that it names.
func (a *Attacker) frame() (f wire.Frame, to wire.ReplicaID) {
	if a.rng.IntN(4) == 0 {
		return ReadIndexProbe(a.rng.Uint64()), Follower
	}
	return a.frameOfOp()
}

// frameOfOp returns a frame that has an op.
func (a *Attacker) frameOfOp() (f wire.Frame, to wire.ReplicaID) {
	if a.heads() {
		return Accept(Base + 1 + wire.Op(a.rng.IntN(int(Held-Base)+1))), Follower
	}
	from := 1 + wire.ReplicaID(a.rng.IntN(Members-1))
	return Accepted(from, Base+1+wire.Op(a.rng.IntN(int(Last-Base)))), Leader
}

// wrap returns a packet with the frame, from the address of the member that it names if there is
// one.
func (a *Attacker) wrap(f wire.Frame, to wire.ReplicaID) []byte {
	return Wrap(Addr(f.Sender%Members), Addr(to), Seal(f))
}

// forged has no MAC, a random one, one under another key, or that of another frame.
func (a *Attacker) forged() []byte {
	f, to := a.frame()
	b := Seal(f)
	right := binary.LittleEndian.Uint64(b[56:])
	var code uint64
	switch a.rng.IntN(5) {
	case 0:
	case 1:
		code = a.rng.Uint64()
	case 2:
		b = seal(f, otherKey)
		code = binary.LittleEndian.Uint64(b[56:])
	case 3:
		code = binary.LittleEndian.Uint64(a.some()[frameAt+56:])
	case 4:
		code = right ^ 1<<a.rng.IntN(64)
	}
	if code == right {
		code++
	}
	binary.LittleEndian.PutUint64(b[56:], code)
	return Wrap(Addr(f.Sender), Addr(to), b)
}

// altered has a few flipped bits in the frame or the body.
func (a *Attacker) altered() []byte {
	p := a.some()
	at := frameAt + a.rng.IntN(len(p)-frameAt)
	p[at] ^= byte(1 + a.rng.IntN(255))
	if a.heads() {
		Mend(p)
	}
	return p
}

// checked are the bytes of the headers before the frame that the programs check. They ignore the
// others, for instance checksums, because the MAC is stronger.
var checked = []int{0, 1, 2, 3, 4, 5, 12, 13, 14, 16, 17, 23, 26, 27, 28, 29, 30, 31, 32, 33, 34, 35, 36, 37, 38, 39}

// misaddressed has one of these bytes changed.
func (a *Attacker) misaddressed() []byte {
	p := a.some()
	p[pick(a, checked)] ^= byte(1 + a.rng.IntN(255))
	return p
}

func (a *Attacker) staleView() []byte {
	f, to := a.frame()
	f.View = pick(a, []wire.View{View - 1, View - 2, View - 1<<48, View + 1, View + 1<<32, View + 1<<48, 0, wire.View(a.rng.Uint64())})
	if f.View == View {
		f.View--
	}
	return a.wrap(f, to)
}

func (a *Attacker) staleIncarnation() []byte {
	f, to := a.frame()
	by := pick(a, []wire.Incarnation{1, 2, 9, ^wire.Incarnation(0), 1 + wire.Incarnation(a.rng.Uint32()>>1)})
	f.Incarnation -= by
	return a.wrap(f, to)
}

// unknownMember names a sender that does not exist or does not send such a frame: an entry from a
// follower, or a frame of the receiver itself.
func (a *Attacker) unknownMember() []byte {
	f, to := a.frame()
	from := f.Sender
	f.Sender = pick(a, []wire.ReplicaID{Members, Members + 1, 8, 9, 15, 16, 255, 256, 0xffff, to})
	if to == Follower && a.heads() {
		f.Sender = 2 + wire.ReplicaID(a.rng.IntN(Members-2))
	}
	if int(f.Sender) < Members && a.heads() {
		f.Incarnation, from = Incarnation(f.Sender), f.Sender
	}
	return Wrap(Addr(from), Addr(to), Seal(f))
}

// wrongSource comes from an address or port that is not the sender's, sometimes another member's.
func (a *Attacker) wrongSource() []byte {
	f, to := a.frame()
	from := Addr(f.Sender)
	if a.heads() {
		from = Addr((f.Sender + 1 + wire.ReplicaID(a.rng.IntN(Members+3))) % (Members + 4))
	} else {
		from = wireAddr(from, from.Port()+1+uint16(a.rng.IntN(65000)))
	}
	return Wrap(from, Addr(to), Seal(f))
}

func (a *Attacker) anotherShard() []byte {
	f, to := a.frame()
	if a.heads() {
		f.Cluster ^= 1 << a.rng.IntN(64)
	} else {
		f.Shard ^= 1 << a.rng.IntN(32)
	}
	return a.wrap(f, to)
}

// anotherKind has a kind, a version or flags that the programs do not handle.
func (a *Attacker) anotherKind() []byte {
	f, to := a.frame()
	b := Seal(f)
	switch a.rng.IntN(4) {
	case 0:
		if b[5] = 3 + byte(a.rng.IntN(253)); b[5] == byte(wire.KindReadIndexProbe) {
			b[5] = byte(wire.KindReadIndexReply)
		}
	case 1:
		b[4] += 1 + byte(a.rng.IntN(255))
	case 2:
		b[6] = 1 + byte(a.rng.IntN(255)) // the MAC does not cover the flag of the broadcast
		if wire.Flags(b[6])&^(wire.FlagSilent|wire.FlagEncrypted) == 0 {
			b[7] = 1 // alone, these flags are valid in an entry
		}
	case 3:
		b[50] = 1 + byte(a.rng.IntN(255))
	}
	wire.NewKey(Key).Seal(b)
	return Wrap(Addr(f.Sender), Addr(to), b)
}

// outOfRange is a read-index probe with an op, or has an op that is too large, of another epoch or
// out of order.
func (a *Attacker) outOfRange() []byte {
	if a.rng.IntN(4) == 0 {
		f := ReadIndexProbe(a.rng.Uint64())
		f.Op = 1 + wire.Op(a.rng.Uint64()>>1)
		return a.wrap(f, Follower)
	}
	f, to := a.frameOfOp()
	beyond := Held + 2
	if to == Leader {
		beyond = Last + 1
	}
	here := f.Op
	f.Op = pick(a, []wire.Op{0, Base, beyond, beyond + wire.Op(a.rng.IntN(1000)), Base + 1<<44, Base + 1<<44 + here - Base, 1 << 63,
		1<<63 | here, ^wire.Op(0), beyond + wire.Op(a.rng.Uint64()>>1), here - Base, here + Base, here - 1<<44, 1 + wire.Op(a.rng.IntN(100))})
	return a.wrap(f, to)
}

// oversized is a large entry that is damaged at its end, or an acknowledgement with a body.
func (a *Attacker) oversized() []byte {
	f, to := a.frame()
	size := 1 + a.rng.IntN(200)
	if to == Follower {
		size += maxBody
	}
	f.Body = make([]byte, size)
	packet := a.wrap(f, to)
	if to == Follower {
		packet[len(packet)-1] ^= 1
	}
	return packet
}

// shortest is the size of an Ethernet and an IP header. The system passes no shorter packet to the
// programs.
const shortest = udpAt

// truncated ends early. The length fields may be adapted.
func (a *Attacker) truncated() []byte {
	p := a.some()
	p = p[:shortest+a.rng.IntN(len(p)-shortest)]
	if a.heads() {
		Mend(p)
	}
	if len(p) >= bodyAt && a.heads() {
		binary.LittleEndian.PutUint32(p[frameAt+20:], uint32(len(p)-bodyAt))
	}
	return p
}

// extended has additional bytes at the end. The length fields may be adapted.
func (a *Attacker) extended() []byte {
	p := append(a.some(), make([]byte, 1+a.rng.IntN(100))...)
	if a.heads() {
		Mend(p)
	}
	if a.heads() {
		binary.LittleEndian.PutUint32(p[frameAt+20:], uint32(len(p)-bodyAt))
	}
	return p
}

// fragmented is the first, a middle or the last fragment of a datagram, or has IP options.
func (a *Attacker) fragmented() []byte {
	p := a.some()
	switch a.rng.IntN(3) {
	case 0:
		p[ipAt+6] |= 0x20 // more are to come
	case 1:
		binary.BigEndian.PutUint16(p[ipAt+6:], 1+uint16(a.rng.IntN(1<<13-1))) // not the first
	case 2:
		p[ipAt] = 0x46 + byte(a.rng.IntN(10))
	}
	return p
}

// reflected is a recorded packet that is sent back to its sender or to the other replica.
func (a *Attacker) reflected() []byte {
	p := a.some()
	to := Leader
	if p[frameAt+5] == byte(wire.KindAccepted) {
		to = Follower
	}
	from := Addr(pick(a, []wire.ReplicaID{Leader, Follower, 2}))
	return Wrap(from, Addr(to), p[frameAt:])
}

// falseProposal has a wrong MAC or one of the replicas, the form of another frame, or another
// receiver than a follower.
func (a *Attacker) falseProposal() []byte {
	f, to, key := Propose(2+a.rng.IntN(1000)), Follower, ClientKey
	switch a.rng.IntN(9) {
	case 0:
		key = Key
	case 1:
		key = otherKey
	case 2:
		f.Sender = wire.ReplicaID(a.rng.IntN(Members))
	case 3:
		f.Op = 1 + wire.Op(a.rng.Uint64()>>1)
	case 4:
		f.Cluster ^= 1 << a.rng.IntN(64)
	case 5:
		f.Body = f.Body[:a.rng.IntN(proposalHead+1)] // without a command
	case 6:
		f.Body = append(f.Body, make([]byte, maxBody)...)
	case 7:
		to = Leader
	case 8: // with a ticket, for which the client key does not count
		f.Flags, f.Body = wire.FlagEncrypted, binary.LittleEndian.AppendUint64(f.Body[:proposalHead], a.rng.Uint64())
		f.Body = append(f.Body, make([]byte, a.rng.IntN(200))...)
	}
	return Wrap(client, Addr(to), seal(f, key))
}

// noise has random content, sometimes with the ports of the shard.
func (a *Attacker) noise() []byte {
	b := make([]byte, a.rng.IntN(1500))
	for i := range b {
		b[i] = byte(a.rng.Uint32())
	}
	if len(b) > 64 && a.heads() {
		binary.LittleEndian.PutUint32(b, wire.Magic)
	}
	p := Wrap(Addr(Leader), Addr(Follower), b)
	if a.heads() {
		for i := range p {
			p[i] = byte(a.rng.Uint32())
		}
	}
	return p
}

// replay is a frame that its receiver has accepted before. The unchecked header fields are random.
func (a *Attacker) replay() Packet {
	p := bytes.Clone(pick(a, a.genuine))
	r := Packet{Kind: "replay", Bytes: p}
	if a.heads() {
		for i := 6; i < 12; i++ { // whose hardware sent it
			p[i] = byte(a.rng.Uint32())
		}
		p[ipAt+1], p[ipAt+4], p[ipAt+5], p[ipAt+8] = byte(a.rng.Uint32()), byte(a.rng.Uint32()), byte(a.rng.Uint32()), byte(a.rng.Uint32())
		Mend(p)
	}
	switch le := binary.LittleEndian; wire.Kind(p[frameAt+5]) {
	case wire.KindAccepted:
		r.Again = true
	case wire.KindPropose: // it conflicts with itself
	case wire.KindReadIndexProbe:
		r.Answer = Seal(ReadIndexReply(le.Uint64(p[chosenAt:])))
	default:
		r.Answer = Seal(Accepted(Follower, wire.Op(le.Uint64(p[opAt:]))))
	}
	return r
}
