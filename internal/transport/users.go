package transport

import (
	"encoding/binary"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/internal/wire/seal"
)

// Handshakes of clients that lack the client key.
//
// Streams are opened after the login. Their handshakes name the ticket, and have MACs under its
// note key. A Conn learns the login from the datagrams that it sends, so a program may wrap it.
//
// A tunnel may have to carry the login. Until then a client does not know whether its secret is
// the client key or a user's credential, so its hello has a MAC for each case. The second one is in
// the body:
//
//	0               8                          16
//	| credential ID | MAC under the tunnel key | zero |

// learnLogin notes the login under which a client sends a datagram.
func (m *manager) learnLogin(d *Datagram) {
	if d.login != nil && d.login != m.login.Load() {
		m.login.Store(d.login)
	}
}

// ticketOf returns the ticket of an encoded frame, or zero.
func ticketOf(raw []byte) wire.Ticket {
	f, _, _, _ := wire.Parse(raw)
	e, _ := seal.EnvelopeOf(&f)
	return e.Ticket
}

// SetUsers lets users open tunnels. psk returns the pre-shared key of a credential, also of a
// revoked one, whose holder must get its refusal. Any goroutine may call psk.
func (g *Gateway) SetUsers(psk func(wire.CredentialID) (psk [32]byte, ok bool)) { g.users.Store(&psk) }

// userMAC returns the MAC for the body of a tunnel's hello.
func userMAC(hello *wire.Frame, key wire.Key) uint64 {
	f := wire.Frame{Header: hello.Header, Body: hello.Body[:8]}
	f, _, _, _ = wire.Parse(sealWith(&f, key))
	return f.MAC
}

// proveUser completes the hello of a tunnel. It returns the key under which a node welcomes a user,
// or the zero Key.
func (m *manager) proveUser(hello *wire.Frame) wire.Key {
	secret := m.keys().Client
	if m.format != tunnelFormat || secret.Zero() || seal.Usable() != nil {
		return wire.Key{}
	}
	id, psk := seal.Identity(secret.Bytes())
	key := seal.TunnelKey(psk)
	binary.LittleEndian.PutUint64(hello.Body, uint64(id))
	binary.LittleEndian.PutUint64(hello.Body[8:], userMAC(hello, key))
	return key
}

// provedUser returns the tunnel key of the user whose MAC is in a hello.
func (m *manager) provedUser(hello *wire.Frame) (key wire.Key, ok bool) {
	users := m.users.Load()
	if users == nil || hello.Kind != wire.KindClientHello || hello.Flags != 0 || len(hello.Body) != identityBytes {
		return key, false
	}
	psk, ok := (*users)(wire.CredentialID(binary.LittleEndian.Uint64(hello.Body)))
	key = seal.TunnelKey(psk)
	return key, ok && userMAC(hello, key) == binary.LittleEndian.Uint64(hello.Body[8:])
}
