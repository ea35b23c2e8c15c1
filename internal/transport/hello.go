package transport

import (
	"cmp"
	"crypto/rand"
	"encoding/binary"
	"fmt"
	"io"
	"net/netip"
	"time"

	"github.com/dchest/siphash"

	"github.com/anodekv/anode/internal/transport/times"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/internal/wire/seal"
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
	// identityBytes is the body of a hello, and of an invitation:
	//
	//	0             18             36
	//	| own address | address here |        of a replica
	//	| own address | time | MAC   |        an invitation: 8 bytes of time, 8 of MAC, 2 zero
	identityBytes = 36
	addrBytes     = 18 // IPv6, or IPv4 in its mapped form, and the port
	helloBytes    = wire.HeaderSize + identityBytes
)

// The View of a hello has a bit for each feature that the opener offers, and that of the welcome
// those that both ends have. A processor without the instructions for the hash offers none.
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

// seal encodes a frame under the key of its kind, or under its ticket. A client that has logged in
// uses its own ticket.
func (m *manager) seal(f *wire.Frame) []byte {
	secrets := m.secrets()
	if ticket := cmp.Or(f.Ticket, secrets.Ticket()); !ticket.Plaintext() {
		return secrets.Sign(f, ticket)
	}
	return sealWith(f, m.keys().For(f.Kind))
}

func sealWith(f *wire.Frame, key wire.Key) []byte {
	raw, err := f.Append(nil)
	if err != nil {
		panic(err) // ours are small
	}
	key.Seal(raw)
	return raw
}

// frame reads an encoded frame, and reports whether it is one, alone and under the right key.
func (m *manager) frame(raw []byte) (f wire.Frame, ok bool) {
	f, _, rest, err := wire.Parse(raw)
	switch {
	case err != nil || len(rest) > 0:
		return f, false
	case f.Flags&wire.FlagEncrypted != 0:
		ok = m.secrets().Verify(&f, raw)
		return f, ok
	}
	return f, m.keys().Verify(f.Kind, raw)
}

// challenge does the part of the end that accepted the connection, with about 100 bytes of buffer.
// identify tells who has sent an authentic hello from an address, or returns unauthenticated.
func (c *tcpConn) challenge(identify func(hello *wire.Frame, remote wire.Addr) (wire.Addr, connClass)) (from wire.Addr, class connClass, err error) {
	_ = c.conn.SetDeadline(time.Now().Add(c.m.timeouts.hello)) // fails only where reading does
	var b [helloBytes + seal.SignedOverhead]byte
	number := drawNumber()
	copy(b[:], challengeMagic[:])
	b[4] = helloVersion
	binary.LittleEndian.PutUint64(b[8:], number)
	if _, err := c.conn.Write(b[:challengeBytes]); err != nil {
		return from, class, timeoutError(err)
	}
	raw, err := readHello(c.conn, b[:])
	if err != nil {
		return from, class, timeoutError(err)
	}
	hello, ok := c.m.frame(raw)
	var user wire.Key
	if !ok {
		user, ok = c.m.provedUser(&hello)
	}
	if !ok || len(hello.Body) != identityBytes || hello.Op != wire.Op(number) {
		return from, class, errHello
	}
	if from, class = identify(&hello, c.addr); class == unauthenticated {
		return from, class, errHello
	}
	c.features = hello.View & c.m.features
	welcome := wire.Frame{Header: wire.Header{Kind: welcomeTo(hello.Kind), View: c.features, Op: hello.Chosen}, Ticket: hello.Ticket}
	if raw = c.m.seal(&welcome); !user.Zero() {
		raw = sealWith(&welcome, user)
	}
	if _, err := c.conn.Write(raw); err != nil {
		return from, class, timeoutError(err)
	}
	return from, class, c.conn.SetDeadline(time.Time{})
}

// readHello reads a hello into b, and the ticket that follows if it announces one.
func readHello(r io.Reader, b []byte) ([]byte, error) {
	if _, err := io.ReadFull(r, b[:helloBytes]); err != nil {
		return nil, err
	}
	if f, _, rest, err := wire.Parse(b); err != nil || len(rest) > 0 || f.Flags&wire.FlagEncrypted == 0 {
		return b[:helloBytes], nil
	}
	_, err := io.ReadFull(r, b[helloBytes:])
	return b, err
}

// welcomeTo is the answer to a hello.
func welcomeTo(hello wire.Kind) wire.Kind {
	if hello == wire.KindHello {
		return wire.KindWelcome
	}
	return wire.KindClientWelcome
}

// identify checks the hello of a stream. A replica's UDP socket must be on the host that the
// connection comes from, and it must have dialled this node.
func (s *streams) identify(hello *wire.Frame, remote wire.Addr) (wire.Addr, connClass) {
	from := getAddr(hello.Body)
	switch {
	case hello.Kind == wire.KindHello && from.Addr() == remote.Addr() && from.Port() != 0 && getAddr(hello.Body[addrBytes:]) == s.local:
		return from, fromNode
	case hello.Kind == wire.KindClientHello && s.invited((*identity)(hello.Body), hello.Ticket.Credential):
		return from, fromClient
	}
	return remote, unauthenticated
}

// hello does the part of the end that opened the connection.
func (c *tcpConn) hello(kind wire.Kind, who *identity) error {
	_ = c.conn.SetDeadline(time.Now().Add(c.m.timeouts.hello)) // fails only where reading does
	var b [max(challengeBytes, wire.HeaderSize+seal.SignedOverhead)]byte
	if _, err := io.ReadFull(c.conn, b[:challengeBytes]); err != nil {
		return fmt.Errorf("no challenge: %w", err)
	}
	if [4]byte(b[:]) != challengeMagic || b[4] != helloVersion {
		return errHello
	}
	number := wire.Op(drawNumber())
	hello := wire.Frame{Header: wire.Header{Kind: kind, View: c.m.features, Op: wire.Op(binary.LittleEndian.Uint64(b[8:])), Chosen: number}, Body: who[:]}
	user := c.m.proveUser(&hello)
	raw := c.m.seal(&hello)
	if _, err := c.conn.Write(raw); err != nil {
		return err
	}
	welcome := b[:len(raw)-identityBytes] // with a ticket if the hello has one
	if _, err := io.ReadFull(c.conn, welcome); err != nil {
		return fmt.Errorf("no welcome, do both ends have the same keys? %w", err)
	}
	f, ok := c.m.frame(welcome)
	if ok = ok || !user.Zero() && user.Verify(welcome); !ok || f.Kind != welcomeTo(kind) || f.Op != number {
		return errHello
	}
	c.features = f.View & c.m.features
	return c.conn.SetDeadline(time.Time{})
}

// invitation makes an invitation. For [times.Invitation] it proves that its holder receives what is
// sent to an address. It travels in plaintext, so it is good for one credential only.
func (s *streams) invitation(to wire.Addr, id wire.CredentialID) (b identity) {
	putAddr(b[:], to)
	binary.LittleEndian.PutUint64(b[addrBytes:], uint64(time.Since(s.began)))
	binary.LittleEndian.PutUint64(b[addrBytes+8:], s.code(&b, id))
	return b
}

// invited reports whether an invitation is good.
func (s *streams) invited(b *identity, id wire.CredentialID) bool {
	age := time.Since(s.began) - time.Duration(binary.LittleEndian.Uint64(b[addrBytes:]))
	good := s.code(b, id) == binary.LittleEndian.Uint64(b[addrBytes+8:])
	return good && age >= 0 && age < times.Invitation
}

func (s *streams) code(b *identity, id wire.CredentialID) uint64 {
	return siphash.Hash(s.secret[0], s.secret[1], binary.LittleEndian.AppendUint64(b[:addrBytes+8:addrBytes+8], uint64(id)))
}
