package sim

import (
	"slices"

	"github.com/anodekv/anode/internal/transport"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/internal/wire/seal"
	"github.com/anodekv/anode/txn/tapir"
)

// ticket has the keys of a driver. It takes them straight from a node, without a handshake.
type ticket struct {
	c          *cluster
	credential wire.CredentialID
	cipher     *seal.Cipher // nil while the process works in plaintext
	logins     []seal.Login // the current one, and the one before
	at         wire.Time
}

// renew logs in at any node. The user "default" may show either client key that the node accepts.
func (t *ticket) renew() {
	w := t.c.w
	node := t.c.hosts[w.rand.Intn(len(t.c.hosts))].setting
	shown := node.file.Client
	if also := node.file.AcceptOnly.Client; t.credential == 0 && !also.Zero() && w.chance(0.5) {
		shown = also
	}
	issued, _ := node.secrets.Issue(t.credential, shown, w.rand.Uint64())
	t.logins, t.at = slices.Insert(t.logins[:min(1, len(t.logins))], 0, issued), w.now
	t.cipher = seal.NewCipher(seal.ForClient(issued, t.logins[1:]...).Bootstrapped(bootstrap), t.c.access.salts)
}

// each calls fn with the frames of a datagram. If a node cannot decrypt, it logs in again, at most
// once a second.
func (t *ticket) each(data []byte, fn func(wire.Frame)) {
	if wire.KindOf(data) != wire.KindUnreadable {
		_, _ = transport.EachWith(data, wire.Keys{Client: t.c.keys.Client}, t.cipher, fn)
	} else if f, _, _, _ := wire.Parse(data); uint64(f.Op) == t.cipher.Keys().Ticket().Random && t.c.w.now.Sub(t.at) >= wire.Second {
		t.renew()
	}
}

// put queues a request under the current login.
func (t *ticket) put(out *transport.Outbox, to wire.Addr, f *wire.Frame) error {
	out.SetCipher(t.cipher)
	return out.Put(to, f, t.c.keys.Client)
}

func (t *ticket) proposalKeys() tapir.Keys {
	return tapir.KeysOf(t.cipher.Keys(), t.cipher.Keys().Ticket())
}
