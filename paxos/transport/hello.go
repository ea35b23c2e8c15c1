package transport

import (
	"crypto/rand"
	"encoding/binary"
	"fmt"
	"io"
	"net"
	"net/netip"
	"time"

	"github.com/dchest/siphash"

	"github.com/anodekv/anode/paxos/wire"
)

// The handshake of a TCP connection. Both ends prove that they hold the replica key, or the client
// key if a client opened the connection:
//
//	node ── challenge: magic, version, a random number ──────────────────────► opener
//	node ◄── Hello or ClientHello: that number, another one, and who it is ── opener
//	node ── Welcome or ClientWelcome: the other number ──────────────────────► opener
//
// A replica names the address of its own UDP socket and the address that it dialled. The second one
// prevents a process in the middle from relaying the handshake to another node. A client does not
// know its own address as the node sees it, because there may be NAT on the way. It sends an
// invitation instead, which the node has sent to that address by UDP.
const (
	challengeBytes = 16
	helloVersion   = 2
	// statementBytes is the body of a hello, and of an invitation:
	//
	//	0             18             36
	//	| own address | address here |        of a replica
	//	| own address | time | code  |        an invitation: 8 bytes of time, 8 of code, 2 zero
	identityBytes = 36
	addrBytes     = 18 // IPv6, or IPv4 in its mapped form, and the port
	helloBytes    = wire.HeaderSize + identityBytes
	// invitationTime is how long an invitation is good.
	invitationTime = 10 * time.Second
)

// The View of a hello has a bit for each feature that the opener offers, and that of the welcome
// those that both ends have. Versions without features send 0 and ignore the field.
const featureHashed wire.View = 1 << 0 // frames may have wire.FlagHashed

var challengeMagic = [4]byte{'a', 'n', 's', 't'}

type identity = [identityBytes]byte

func putAddr(b []byte, a wire.Addr) {
	ip := a.Addr().As16()
	copy(b, ip[:])
	binary.LittleEndian.PutUint16(b[16:], a.Port())
}

func getAddr(b []byte) wire.Addr {
	return netip.AddrPortFrom(netip.AddrFrom16([16]byte(b[:16])).Unmap(), binary.LittleEndian.Uint16(b[16:]))
}

// drawNumber returns a random number that is not 0.
func drawNumber() uint64 {
	var b [8]byte
	_, _ = rand.Read(b[:]) // it never fails
	return max(1, binary.LittleEndian.Uint64(b[:]))
}

// ownFeatures returns the features that this process offers.
func ownFeatures() wire.View {
	if wire.CanHash() {
		return featureHashed
	}
	return 0
}

// greeter does the steps of a handshake, for streams and for tunnels.
type greeter struct {
	keys     wire.Keys
	features wire.View // that this end offers
	timeout  time.Duration
}

func (s *streams) greeter() *greeter { return &greeter{s.keys(), s.features, s.timeouts.hello} }

func (s *streams) seal(f *wire.Frame) []byte { return s.greeter().seal(f) }

func (s *streams) frame(raw []byte) (wire.Frame, bool) { return s.greeter().frame(raw) }

// seal encodes a frame under the key of its kind.
func (g *greeter) seal(f *wire.Frame) []byte {
	raw, err := f.Append(nil)
	if err != nil {
		panic(err) // ours are small
	}
	g.keys.For(f.Kind).Seal(raw)
	return raw
}

// frame reads an encoded frame, and reports whether it is one, alone and under the right key.
func (g *greeter) frame(raw []byte) (f wire.Frame, ok bool) {
	f, _, rest, err := wire.Parse(raw)
	return f, err == nil && len(rest) == 0 && g.keys.Verify(f.Kind, raw)
}

// challenge sends a challenge and returns the authentic answer. It costs about 100 bytes of buffer.
func (g *greeter) challenge(conn net.Conn) (hello wire.Frame, err error) {
	_ = conn.SetDeadline(time.Now().Add(g.timeout)) // fails only where reading does
	var b [helloBytes]byte
	number := drawNumber()
	copy(b[:], challengeMagic[:])
	b[4] = helloVersion
	binary.LittleEndian.PutUint64(b[8:], number)
	if _, err := conn.Write(b[:challengeBytes]); err != nil {
		return hello, timeoutError(err)
	}
	if _, err := io.ReadFull(conn, b[:]); err != nil {
		return hello, timeoutError(err)
	}
	f, ok := g.frame(b[:])
	if !ok || f.Op != wire.Op(number) {
		return hello, errHello
	}
	return f, nil
}

// welcome accepts a hello, and returns the features that both ends have.
func (g *greeter) welcome(conn net.Conn, hello *wire.Frame) (wire.View, error) {
	f := wire.Frame{Header: wire.Header{Kind: welcomeTo(hello.Kind), View: hello.View & g.features, Op: hello.Chosen}}
	if _, err := conn.Write(g.seal(&f)); err != nil {
		return 0, timeoutError(err)
	}
	return f.View, conn.SetDeadline(time.Time{})
}

// serverHandshake does the node's part of the handshake of a stream.
func (c *stream) serverHandshake() (client bool, err error) {
	g := c.s.greeter()
	f, err := g.challenge(c.conn)
	if err != nil {
		return false, err
	}
	var ok bool
	var from wire.Addr
	switch f.Kind {
	case wire.KindHello:
		from, ok = c.s.replicaAt(f.Body, c.addr.Addr())
	case wire.KindClientHello:
		client = true
		from, ok = c.s.invited((*identity)(f.Body))
	}
	if !ok {
		return false, errHello
	}
	if c.features, err = g.welcome(c.conn, &f); err != nil {
		return false, err
	}
	return client, c.s.promote(c, client, from)
}

// welcomeTo is the answer to a hello.
func welcomeTo(hello wire.Kind) wire.Kind {
	if hello == wire.KindHello {
		return wire.KindWelcome
	}
	return wire.KindClientWelcome
}

// replicaAt checks the two addresses in a replica's hello. Its UDP socket must be on the host that
// the connection comes from, and it must have dialled this node.
func (s *streams) replicaAt(said []byte, host netip.Addr) (from wire.Addr, ok bool) {
	from = getAddr(said)
	return from, from.Addr() == host && from.Port() != 0 && getAddr(said[addrBytes:]) == s.local
}

func (c *stream) clientHandshake(kind wire.Kind, who *identity) (err error) {
	c.features, err = c.s.greeter().hello(c.conn, kind, who)
	return err
}

// hello does the part of the end that opened the connection. It returns the features that both ends
// have.
func (g *greeter) hello(conn net.Conn, kind wire.Kind, who *identity) (wire.View, error) {
	_ = conn.SetDeadline(time.Now().Add(g.timeout)) // fails only where reading does
	var b [max(challengeBytes, wire.HeaderSize)]byte
	if _, err := io.ReadFull(conn, b[:challengeBytes]); err != nil {
		return 0, fmt.Errorf("no challenge: %w", err)
	}
	if [4]byte(b[:]) != challengeMagic || b[4] != helloVersion {
		return 0, errHello
	}
	number := wire.Op(drawNumber())
	hello := wire.Frame{Header: wire.Header{Kind: kind, View: g.features, Op: wire.Op(binary.LittleEndian.Uint64(b[8:])), Chosen: number}, Body: who[:]}
	if _, err := conn.Write(g.seal(&hello)); err != nil {
		return 0, err
	}
	if _, err := io.ReadFull(conn, b[:wire.HeaderSize]); err != nil {
		return 0, fmt.Errorf("no welcome, do both ends have the same keys? %w", err)
	}
	f, ok := g.frame(b[:wire.HeaderSize])
	if !ok || f.Kind != welcomeTo(kind) || f.Op != number {
		return 0, errHello
	}
	return f.View & g.features, conn.SetDeadline(time.Time{})
}

// invitation makes an invitation. For invitationTime it proves that its holder receives what is
// sent to an address.
func (s *streams) invitation(to wire.Addr) (b identity) {
	putAddr(b[:], to)
	binary.LittleEndian.PutUint64(b[addrBytes:], uint64(time.Since(s.began)))
	binary.LittleEndian.PutUint64(b[addrBytes+8:], s.code(&b))
	return b
}

// invited checks an invitation and returns its address.
func (s *streams) invited(b *identity) (wire.Addr, bool) {
	age := time.Since(s.began) - time.Duration(binary.LittleEndian.Uint64(b[addrBytes:]))
	good := s.code(b) == binary.LittleEndian.Uint64(b[addrBytes+8:])
	return getAddr(b[:]), good && age >= 0 && age < invitationTime
}

func (s *streams) code(b *identity) uint64 {
	return siphash.Hash(s.secret[0], s.secret[1], b[:addrBytes+8])
}
