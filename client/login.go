package client

import (
	"errors"
	"fmt"
	"time"

	"github.com/anodekv/anode/internal/login"
	"github.com/anodekv/anode/internal/seal"
	"github.com/anodekv/anode/paxos/transport"
	"github.com/anodekv/anode/paxos/wire"
	"github.com/anodekv/anode/txn/tapir"
)

// A client begins in clear, with a question that contains no data. It logs in when a node says that
// its encryption is not off, or that it cannot read a request. After a login it sends nothing in
// clear, and believes nothing in clear. A later login replaces only the keys: sessions and calls
// go on.

var errNoLogin = errors.New("the cluster encrypts, and no node has answered the login")

// prompts reports whether an authentic frame from a base port tells a client in clear to log in.
func prompts(f *wire.Frame) bool {
	says := f.Kind == wire.KindChallenge || f.Kind == wire.KindTopologyReply
	return says && f.Ticket.Clear() && login.ModeOf(&f.Header) != wire.EncryptionOff
}

// framesOf returns the valid frames of a datagram. A datagram can be decrypted only once.
func framesOf(in *transport.Datagram, keys wire.Keys, cipher *seal.Cipher) (all []wire.Frame) {
	transport.EachWith(in.Data, keys, cipher, func(f wire.Frame) { all = append(all, f) })
	return all
}

// outbox returns an Outbox for base ports.
func (d *discovery) outbox() *transport.Outbox {
	out := transport.NewOutbox(d.cfg.DatagramBytes)
	out.SetCipher(d.login.Cipher())
	return out
}

// readLogin takes a datagram about logins while the client is opened. The error says why that would
// fail now.
func (d *discovery) readLogin(in *transport.Datagram) error {
	switch a := d.login.Read(d.conn, time.Now(), in.Data); {
	case a.Grant != nil && a.Grant.Revoked:
		return a.Grant.Err()
	case a.Grant != nil:
		d.login.Use(a.Grant)
		d.proof = a.Proof
		_ = d.send([]wire.Addr{a.Port}) // it is repeated
		return errNoAnswer
	case a.Unreadable != nil && a.Unreadable.View == d.nonce && login.Outdates(a.Unreadable, d.login.Cipher()):
		d.login.Prompt(d.conn, time.Now(), in.Addr, a.Unreadable.Chosen)
		return d.login.Err()
	}
	return nil
}

// readLogin takes a datagram about logins. It reports whether the monitor has a new login.
func (m *Monitor) readLogin(in *transport.Datagram) bool {
	d := m.d
	switch a := d.login.Read(d.conn, time.Now(), in.Data); {
	case a.Grant != nil && (a.Grant.Founding == d.founding || d.founding == 0):
		if m.revoked = a.Grant.Err(); m.revoked == nil {
			d.login.Use(a.Grant)
		}
		return true
	case a.Unreadable != nil && login.Outdates(a.Unreadable, d.login.Cipher()):
		if _, asked := m.proofs[in.Addr]; asked {
			d.login.Prompt(d.conn, time.Now(), in.Addr, a.Unreadable.Chosen)
		}
	}
	return false
}

// readLogin takes a datagram about logins.
func (l *loop) readLogin(now wire.Time, in *transport.Datagram) {
	a := l.login.Read(l.conn, time.Now(), in.Data)
	if a.Grant != nil {
		l.granted(now, &a)
	} else if n := l.follower.ports.owner(in.Addr); a.Unreadable != nil && n != nil {
		cipher := l.cipher
		if n.addr == in.Addr {
			cipher = l.cipherFor(n)
		}
		if login.Outdates(a.Unreadable, cipher) {
			l.login.Prompt(l.conn, time.Now(), n.addr, n.proof)
		}
	}
}

// granted takes the answer to a login. A node of another founding may have other keys than the
// client's cluster. Its login serves only to ask that node, in case it is the successor.
func (l *loop) granted(now wire.Time, a *login.Answer) {
	g, f := a.Grant, &l.follower
	var foreign *seal.Cipher
	switch own := g.Founding == f.founding; {
	case g.Revoked:
		if own {
			l.endWith(ErrDenied, g.Err())
		}
		return
	case own:
		l.login.Use(g)
		l.useLogin()
		for group := range wire.GroupID(len(l.addrs)) {
			l.coord.Relocate(now, group)
		}
	default:
		foreign = g.Cipher()
	}
	for _, n := range f.ports {
		if n.addr == a.Port {
			n.foreign, n.proof = foreign, a.Proof
			l.ask(now, n)
		}
	}
}

// useLogin sends requests under the present login, if there is one.
func (l *loop) useLogin() {
	l.cipher = seal.NewCipher(l.login.Cipher().Keys().Founded(l.follower.founding), nil)
	l.out.SetCipher(l.cipher)
	l.coord.SetEncrypted(l.cipher != nil)
}

// proposalKeys returns the keys for proposals under the present login.
func (l *loop) proposalKeys() tapir.Keys {
	return tapir.KeysOf(l.cipher.Keys(), l.cipher.Keys().Ticket())
}

// loginFailure returns an error if a node asks for a login and does not answer it.
func (l *loop) loginFailure() error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if port, ok := l.login.Unanswered(time.Now()); ok {
		return fmt.Errorf("%v: %w", port, login.ErrUnknown)
	}
	return nil
}

// cipherFor returns the cipher for a base port.
func (l *loop) cipherFor(n *basePort) *seal.Cipher {
	if n.foreign != nil {
		return n.foreign
	}
	return l.login.Cipher()
}

// owner returns the base port of the node that has an address, or nil. The ports of its replicas
// follow the base port.
func (all basePorts) owner(addr wire.Addr) (nearest *basePort) {
	for _, n := range all {
		below := n.roles&roleMember != 0 && n.addr.Addr() == addr.Addr() && n.addr.Port() < addr.Port()
		if (below || n.addr == addr) && (nearest == nil || n.addr.Port() > nearest.addr.Port()) {
			nearest = n
		}
	}
	return nearest
}
