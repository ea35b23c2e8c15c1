package sim

import (
	"bytes"
	"errors"
	"net/netip"
	"slices"

	"github.com/anodekv/anode/internal/auth/login"
	"github.com/anodekv/anode/internal/auth/perm"
	"github.com/anodekv/anode/internal/transport"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/internal/wire/seal"
	"github.com/anodekv/anode/txn"
)

// Situations of clients at base ports.
const (
	clientRelocated = "client that learned other members or addresses"
	loginAgain      = "login after a request that a node could not decrypt"
	loginLate       = "login of a client that has worked in clear"
	loginRevoked    = "login with a revoked credential"
)

// visit is a datagram of a process at the base port of a host. It stands in for the discovery
// endpoint of package server, and asks for no proof of the address.
type visit struct {
	c       *cluster
	host    *host
	process *process
}

func (p *process) askBasePort(d transport.Datagram) {
	c := p.program.s.c
	i := slices.IndexFunc(c.hosts, func(h *host) bool { return h.ip == d.Addr.Addr() })
	if i < 0 {
		return
	}
	h := c.hosts[i]
	data := bytes.Clone(d.Data)
	c.net.carry(p.program.port.host, h.id, func() {
		if h.ip == d.Addr.Addr() && !h.down && !h.paused && (c.changes == nil || h.answers()) {
			visit{c, h, p}.answer(data)
		}
	})
}

// Send sends answers.
func (v visit) Send(batch []transport.Datagram) error {
	for _, d := range batch {
		answer := transport.Datagram{Addr: netip.AddrPortFrom(v.host.ip, basePort), Data: bytes.Clone(d.Data)}
		port := v.process.program.port
		v.c.net.carry(v.host.id, port.host, func() { port.receive(answer) })
	}
	return nil
}

func (v visit) reply(data []byte) { _ = v.Send([]transport.Datagram{{Data: data}}) }

func (v visit) answer(data []byte) {
	f, _, _, err := wire.Parse(data)
	if err != nil {
		v.c.w.fail("client %d sends an invalid frame: %v", v.process.program.id, err)
		return
	}
	if f.Kind == wire.KindLogin {
		v.logIn(&f)
		return
	}
	node := v.host.setting
	e, encrypted := seal.EnvelopeOf(&f)
	if good, _ := transport.EachWith(data, node.file, node.base, v.answerTopology); good == 0 && (encrypted || node.mode != wire.EncryptionOff || v.process.credential != 0) {
		v.promptLogin(f.View, e.Ticket)
	}
}

// proof returns the proof of the client's address, which replicas accept, too.
func (v visit) proof() wire.Op {
	proofs := wire.NewAddressProofs(v.host.setting.proofKey())
	return proofs.For(v.process.Local(), v.host.clock.read(v.c.w.now).Wall)
}

func (v visit) promptLogin(nonce wire.View, t wire.Ticket) {
	f := wire.Frame{Header: wire.Header{Kind: wire.KindUnreadable, View: nonce, Op: wire.Op(t.Random), Chosen: v.proof()}}
	v.reply(f.AppendHeader(nil))
}

func (v visit) answerTopology(question wire.Frame) {
	node := v.host.setting
	if user := v.host.users.Table().Get(question.Ticket.Credential); user != nil && user.Revoked {
		v.promptLogin(question.View, question.Ticket) // the login tells it why
		return
	}
	f := wire.Frame{Header: wire.Header{Kind: wire.KindTopologyReply, Cluster: v.c.clusterID(), View: question.View, Chosen: v.proof()}}
	f.Ticket = question.Ticket
	login.SetMode(&f.Header, node.mode)
	if !f.Ticket.Plaintext() || node.mode != wire.EncryptionRequired {
		f.Op, f.Body = v.metadata(question.Body)
	}
	if a := v.c.access; a != nil && f.Ticket.Plaintext() && node.mode == wire.EncryptionOff {
		a.tap.clear[v.process.Local()] = true
	}
	out := v.c.baseOutbox
	out.SetCipher(node.base)
	if err := errors.Join(out.Put(v.process.Local(), &f, node.file.Client), out.Flush(v)); err != nil {
		v.c.w.fail("the base port of host %d: %v", v.host.id, err)
	}
}

// metadata returns the bootstrap number, and what the node knows unless the client knows that, too.
func (v visit) metadata(question []byte) (number wire.Op, body []byte) {
	reply := txn.TopologyReply{Topology: v.c.topology}
	if node := v.host.node; node != nil {
		if node.stored.Bootstrap == 0 {
			return 0, nil
		}
		reply = topologyReply(node.stored, node.known())
	}
	body = txn.TopologyReplyBody.Append(nil, &reply)
	var request txn.TopologyRequest
	switch err := txn.TopologyRequestBody.Decode(question, &request); {
	case err != nil:
		v.c.w.fail("client %d asks for the directory: %v", v.process.program.id, err)
	case request.Known == txn.TopologyDigest(body):
		return bootstrap, nil
	case request.Known != 0:
		v.c.situations[clientRelocated]++
	}
	return bootstrap, body
}

// logIn is the node's end of the handshake.
func (v visit) logIn(f *wire.Frame) {
	node := v.host.setting
	request, ok := login.ParseRequest(f)
	id, shown := request.ID, node.file.Client
	user := v.host.users.Table().Get(id)
	for _, key := range []wire.Key{node.file.Client, node.file.AcceptOnly.Client} {
		if !key.Zero() && login.IDOf(key.Bytes()) == request.ID {
			credential := login.NewCredential(key.Bytes())
			user = new(credential.Record(perm.DefaultUser, perm.All))
			id, shown = 0, key
		}
	}
	if !ok || user == nil || !request.Verify(user) {
		return
	}
	grant := login.Grant{User: user.Name, Revoked: user.Revoked, Mode: node.mode, Bootstrap: bootstrap}
	v.countLogin(user)
	if !user.Revoked {
		grant.Login, _ = node.secrets.Issue(id, shown, v.c.w.rand.Uint64())
		v.process.overheard.answers = seal.NewCipher(seal.ForClient(grant.Login).Bootstrapped(bootstrap), v.c.access.salts)
	}
	if data, ok := request.Answer(&grant); ok {
		v.reply(data)
	}
}

func (v visit) countLogin(user *perm.Record) {
	switch p := v.process; {
	case user.Revoked:
		v.c.situations[loginRevoked]++
	case p.db == nil:
	case p.overheard.answers == nil:
		v.c.situations[loginLate]++
	default:
		v.c.situations[loginAgain]++
	}
}
