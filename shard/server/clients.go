package server

import (
	"fmt"

	"github.com/anodekv/anode/internal/auth/audit"
	"github.com/anodekv/anode/internal/auth/login"
	"github.com/anodekv/anode/internal/auth/perm"
	"github.com/anodekv/anode/internal/transport"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/internal/wire/seal"
	"github.com/anodekv/anode/shard/gossip"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/metadata"
	"github.com/anodekv/anode/txn/topology"
)

// answerClient returns the answer to a request at the base port, in the form of the request. It
// returns the zero frame if there is none, or if it has sent the answer itself.
func (d *discovery) answerClient(from wire.Addr, f *wire.Frame, now int64) (reply wire.Frame) {
	user, proved := d.node.users.Table().Get(f.Ticket.Credential), d.proofs.Valid(from, now, f.Chosen)
	if proved && f.Ticket.Plaintext() && d.mode != wire.EncryptionOff {
		d.node.status.clearClients.saw(from)
	}
	unserved := f.Ticket.Plaintext() && (d.mode == wire.EncryptionRequired || f.Kind == wire.KindMetadata)
	switch {
	case !proved:
		d.counters.Challenged++
		reply = wire.Frame{Header: wire.Header{Kind: wire.KindChallenge}}
	case f.Kind == wire.KindTopology && f.Op == 0 && f.Incarnation < wire.FollowsSlots:
		reply = refuseOldClient(f)
	case unserved && f.Kind == wire.KindTopology: // the header tells the client to log in
		reply = wire.Frame{Header: wire.Header{Kind: wire.KindTopologyReply, View: f.View}}
	case unserved, user != nil && user.Revoked: // the login tells a revoked client why
		d.unreadable(from, f.View, f.Ticket, now)
	case f.Kind == wire.KindTopology:
		d.counters.Answered++
		// The ticket may be of an earlier bootstrap. Its holder learns only that.
		if reply = d.answerTopology(f); user == nil {
			reply.Body = nil
		}
	case user == nil:
	case f.Kind == wire.KindStatus:
		d.answerStatus(from, f, d.proofs.For(from, now), user)
	default:
		reply = d.answerAdmin(from, f, user)
	}
	d.records.missed = d.records.missed || user == nil
	reply.Cluster, reply.Ticket = d.cluster, f.Ticket
	login.SetMode(&reply.Header, d.mode)
	return reply
}

// refuseOldClient answers a client that is being opened, and is too old to follow slots. It knows
// no refusal. So it gets an invalid layout, and its error says what to do.
func refuseOldClient(question *wire.Frame) wire.Frame {
	advice := topology.Shard{Members: []string{"THIS CLIENT IS TOO OLD: rebuild the program with a newer version of anode"}}
	body := txn.TopologyReplyBody.Append(nil, &txn.TopologyReply{Topology: topology.Topology{
		Cluster: 1, Map: topology.NewMap(1), Nodes: []topology.Node{{Name: "-", Host: "-", Port: 1}}, Groups: []topology.Shard{advice},
	}})
	return wire.Frame{Header: wire.Header{Kind: wire.KindTopologyReply, View: question.View, Op: 1}, Body: body}
}

// answerAdmin takes the entries of a command about nodes, and returns the metadata. While
// encryption is off, that needs the replica key: holders of the client key gain nothing by an
// upgrade.
func (d *discovery) answerAdmin(from wire.Addr, question *wire.Frame, user *perm.Record) wire.Frame {
	reply := wire.Frame{Header: wire.Header{Kind: wire.KindMetadataReply, Op: question.Op}}
	if !user.IsAdmin() || d.mode == wire.EncryptionOff {
		d.node.audit.Denied(audit.Who{User: user.Name, ID: user.ID, Addr: from}, "directory", nil)
		return reply
	}
	var answer *metadata.News
	var news bool
	d.entries.use(func(c *gossip.Core) {
		answer, news = c.Command(d.entries.now(), new(metadata.ReadNews(question.Body)))
	})
	if news {
		d.auditCommand("user", audit.Text(user.Name), "id", user.ID.String(), "from", from.String())
	}
	reply.View, reply.Body = wire.View(d.entries.standing().Number), wire.AppendValue(nil, answer)
	return reply
}

// auditCommand logs who has changed the metadata, and the result.
func (d *discovery) auditCommand(who ...any) {
	file, _ := d.entries.file()
	known := &file.Metadata
	var removed []string
	for i := range known.Nodes {
		if known.Nodes[i].Removed {
			removed = append(removed, known.Nodes[i].Name)
		}
	}
	what := []any{"plan", fmt.Sprint(known.Plan.Members), "drained", fmt.Sprint(known.Plan.Drained), "removed", fmt.Sprint(removed)}
	if len(known.Plan.Slots) > 0 {
		what = append(what, "shards", len(known.Staying()))
	}
	d.node.audit.Command("change of nodes", append(who, what...)...)
}

// receiveLogin takes a datagram with a login. Only a proved address costs more than a hash.
func (d *discovery) receiveLogin(in *transport.Datagram, now int64) {
	f, _, _, err := wire.Parse(in.Data)
	r, ok := login.ParseRequest(&f)
	switch {
	case err != nil || !ok:
		d.badFrames[transport.RejectShort]++
	case !d.proofs.Valid(in.Addr, now, f.Chosen):
		d.counters.Challenged++
		d.unreadable(in.Addr, f.View, wire.Ticket{}, now)
	case !d.logins.admit(in.Addr, &r):
		d.records.missed = true
	}
}

// promptLogin answers a datagram for which the node has no key. It reports whether that is how the
// holder of a credential begins: it cannot know that its key is not the client key.
func (d *discovery) promptLogin(in *transport.Datagram, now int64) (usual bool) {
	f, _, _, _ := wire.Parse(in.Data) // only its MAC is wrong
	e, encrypted := seal.EnvelopeOf(&f)
	usual = !encrypted && f.Kind == wire.KindTopology && d.mode != wire.EncryptionOff
	if usual || encrypted && f.Kind.FromClient() {
		d.unreadable(in.Addr, f.View, e.Ticket, now)
	}
	return usual
}

// unreadable sends a bare header that asks for a login, with the proof that this needs. It is
// alone in its datagram, and goes only to the address that the proof is for.
func (d *discovery) unreadable(to wire.Addr, nonce wire.View, t wire.Ticket, now int64) {
	f := wire.Frame{Header: wire.Header{Kind: wire.KindUnreadable, View: nonce, Op: wire.Op(t.Random), Chosen: d.proofs.For(to, now)}}
	_ = d.conn.Send([]transport.Datagram{{Addr: to, Data: f.AppendHeader(nil)}}) // the question is retransmitted
}
