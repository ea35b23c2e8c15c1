package sim

import (
	"slices"

	"github.com/anodekv/anode/internal/paxos/seal"
	"github.com/anodekv/anode/paxos/transport"
	"github.com/anodekv/anode/paxos/wire"
	"github.com/anodekv/anode/txn/tapir"
)

// Situations of logins.
const (
	loginAgain = "login after a request that a node could not decrypt"
	loginLate  = "login of a client that has worked in clear"
)

// login has the keys of a client process. It takes them straight from a node, without a handshake.
type login struct {
	c          *cluster
	credential wire.CredentialID
	cipher     *seal.Cipher // nil while the process works in clear
	logins     []seal.Login // the current one, and the one before
	at         wire.Time
}

// renew logs in at any node. The user "default" may show either client key that the node accepts.
func (l *login) renew() {
	w := l.c.w
	node := l.c.hosts[w.rand.Intn(len(l.c.hosts))].setting
	shown := node.keys.Client
	if also := node.keys.AcceptOnly.Client; l.credential == 0 && !also.Zero() && w.chance(0.5) {
		shown = also
	}
	issued, _ := node.secrets.Issue(l.credential, shown, w.rand.Uint64())
	l.logins, l.at = slices.Insert(l.logins[:min(1, len(l.logins))], 0, issued), w.now
	l.cipher = seal.NewCipher(seal.ForClient(issued, l.logins[1:]...).Founded(founding), l.c.access.salts)
}

// each calls fn with the frames of a datagram. If a node cannot decrypt, it logs in again, at most
// once a second.
func (l *login) each(data []byte, fn func(wire.Frame)) {
	if wire.KindOf(data) != wire.KindUnreadable {
		_, _ = transport.EachWith(data, wire.Keys{Client: l.c.keys.Client}, l.cipher, fn)
	} else if f, _, _, _ := wire.Parse(data); uint64(f.Op) == l.cipher.Keys().Ticket().Random && l.c.w.now.Sub(l.at) >= wire.Second {
		l.c.situations[loginAgain]++
		l.renew()
	}
}

// put queues a request under the current login.
func (l *login) put(out *transport.Outbox, to wire.Addr, f *wire.Frame) error {
	out.SetCipher(l.cipher)
	return out.Put(to, f, l.c.keys.Client)
}

func (l *login) proposalKeys() tapir.Keys {
	return tapir.KeysOf(l.cipher.Keys(), l.cipher.Keys().Ticket())
}

// servesClear reports whether no node requires encryption, or is about to.
func (a *access) servesClear() bool {
	return !slices.ContainsFunc(a.settings[max(0, a.step-1):a.step+1], func(s *setting) bool { return s.mode == wire.EncryptionRequired })
}

// logIn gives a new process the present credential of its user. While nodes allow it, most
// processes of the user "default" work in clear.
func (c *client) logIn() {
	a := c.s.c.access
	c.login = login{c: c.s.c}
	if a == nil {
		return
	}
	if c.login.credential = a.admin.current[c.id]; c.login.credential == 0 && c.id < c.s.plan().Clients && a.servesClear() && c.s.w.chance(0.7) {
		a.tap.clear[c.port.addr] = true
		return
	}
	c.login.renew()
}

// keepLoggedIn logs in before nodes require it, and restarts a process whose user has a new
// credential. After the faults, a revoked credential must first end its transactions.
func (c *client) keepLoggedIn() {
	a := c.s.c.access
	switch {
	case a == nil:
	case c.login.cipher == nil && !a.servesClear():
		c.s.c.situations[loginLate]++
		c.login.renew()
	case c.login.credential == a.admin.current[c.id]:
	case c.s.healed && !c.working() && c.coord.Unfinished() == 0, !c.s.healed && c.s.w.chance(float64(c.tickEvery)/float64(300*wire.Millisecond)):
		c.crash()
	}
}
