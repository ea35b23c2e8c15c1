package server

import (
	"cmp"
	"context"
	"slices"

	"github.com/anodekv/anode/internal/auth/audit"
	"github.com/anodekv/anode/internal/auth/login"
	"github.com/anodekv/anode/internal/auth/perm"
	"github.com/anodekv/anode/internal/transport"
	"github.com/anodekv/anode/internal/wait"
	"github.com/anodekv/anode/internal/wire"
)

// loginService answers logins, in every mode: a client that has logged in never goes back. An
// answer takes three multiplications on the curve, so a goroutine of its own makes them. The base
// port passes on only requests that prove their address and their pre-shared key.
type loginService struct {
	node *Node
	// clientKeys are those of the key file, by the IDs of their credentials.
	clientKeys map[wire.CredentialID]clientKey
	queue      login.Queue
	pushed     chan struct{}           // has room for one signal
	replies    chan transport.Datagram // for the base port, which alone may send
}

type clientKey struct {
	key    wire.Key
	record perm.Record
}

func newLoginService(n *Node) *loginService {
	s := &loginService{node: n, clientKeys: map[wire.CredentialID]clientKey{}, pushed: make(chan struct{}, 1), replies: make(chan transport.Datagram, 64)}
	for _, key := range slices.DeleteFunc([]wire.Key{n.cfg.Keys.Client, n.cfg.Keys.AcceptOnly.Client}, wire.Key.Zero) {
		c := login.NewCredential(key.Bytes())
		s.clientKeys[c.ID] = clientKey{key, c.Record(perm.DefaultUser, perm.All)}
	}
	return s
}

// find returns the record of a credential or nil, and its key if that is one of the key file.
func (s *loginService) find(id wire.CredentialID) (*perm.Record, wire.Key) {
	if c, ok := s.clientKeys[id]; ok {
		return &c.record, c.key
	}
	r := s.node.users.Table().Get(id)
	if r == nil || r.PSK == [32]byte{} { // everybody could show the keys of a record that has none
		return nil, wire.Key{}
	}
	return r, wire.Key{}
}

// admit queues a request from a proved address. It reports whether the credential is known. The
// sender of a wrong one learns nothing.
func (s *loginService) admit(from wire.Addr, r *login.Request) (known bool) {
	record, shown := s.find(r.ID)
	switch {
	case record == nil:
		s.node.audit.LoginFailed(audit.Who{ID: r.ID, Addr: from}, "unknown credential")
	case !r.Verify(record):
		s.node.audit.LoginFailed(audit.Who{ID: r.ID, Addr: from}, "wrong key")
	default:
		s.queue.Push(&login.Waiting{Request: *r, From: from, Shown: shown})
		wait.Wake(s.pushed)
	}
	return record != nil
}

// run answers requests until the context ends. wake tells the base port of a reply.
func (s *loginService) run(run context.Context, wake func()) {
	for run.Err() == nil {
		w := s.queue.Pop()
		if w == nil {
			wait.For(run, s.pushed)
		} else if data, ok := s.answer(w); ok {
			select {
			case s.replies <- transport.Datagram{Addr: w.From, Data: data}:
				wake()
			case <-run.Done():
			}
		}
	}
}

func (s *loginService) answer(w *login.Waiting) (datagram []byte, ok bool) {
	n, id := s.node, w.ID
	if !w.Shown.Zero() {
		id = 0
	}
	record := n.users.Table().Get(id) // records are never removed
	who := audit.Who{User: record.Name, ID: id, Addr: w.From}
	g := login.Grant{User: record.Name, Revoked: record.Revoked, Mode: n.cfg.Encryption, Bootstrap: n.view().Metadata.Bootstrap}
	if !g.Revoked {
		// The ticket of "default" must end with the key that it has shown.
		g.Login, _ = n.secrets.Issue(id, cmp.Or(w.Shown, n.cfg.Keys.Client), drawNumber()) // the node accepts both
	}
	switch datagram, ok = w.Answer(&g); {
	case !ok:
		n.audit.LoginFailed(who, "invalid public key")
	case g.Revoked:
		n.audit.LoginFailed(who, "revoked credential")
	default:
		n.audit.Login(who)
	}
	return datagram, ok
}

// flush sends the replies that are ready. The client retransmits a request whose reply is lost.
func (s *loginService) flush(conn transport.Sender) {
	for range len(s.replies) {
		_ = conn.Send([]transport.Datagram{<-s.replies})
	}
}
