package sim

import (
	"math/rand"
	"net/netip"

	"github.com/anodekv/anode/internal/transport"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/twopc"
)

// strangerForged counts forged messages.
const strangerForged = "forged outcomes"

// stranger is a client that has the key and reads the requests of others. It forges outcomes of
// their transactions, with the secrets that it has read. None of that may change an outcome or
// raise an alarm. A nil stranger does nothing.
type stranger struct {
	s      *simulation
	port   *port
	rand   *rand.Rand
	ticket ticket
	// proofs are the address proofs that the replicas demand, by address.
	proofs map[wire.Addr]wire.Op
}

// strangerShare is the share of requests of transactions over several shards to which it reacts.
const strangerShare = 0.1

func newStranger(s *simulation, seed int64) *stranger {
	x := &stranger{s: s, rand: rand.New(rand.NewSource(seed ^ 0x6f74686572)), proofs: map[wire.Addr]wire.Op{}}
	x.ticket.c = s.c
	x.port = &port{
		addr: netip.MustParseAddrPort("10.0.2.1:9000"), host: len(s.c.hosts) + s.c.plan.Clients + strangerHost,
		receive: x.receive,
	}
	s.c.net.ports[x.port.addr] = x.port
	return x
}

// receive keeps the proof of its address that comes with each answer.
func (x *stranger) receive(d transport.Datagram) {
	x.ticket.each(d.Data, func(f wire.Frame) {
		x.checkReply(&f)
		x.proofs[d.Addr] = f.Chosen
	})
}

// overhear reads a request, and sometimes sends one that contradicts it.
func (x *stranger) overhear(m *wire.Frame) {
	if x == nil || x.s.healed || x.rand.Float64() >= strangerShare {
		return
	}
	if a := x.s.c.access; a != nil {
		if own := a.admin.current[x.s.plan().Clients]; x.ticket.cipher == nil || x.ticket.credential != own {
			x.ticket.credential = own
			x.ticket.renew()
		}
		x.impersonate(m)
	}
	switch m.Kind {
	case wire.KindPrepare:
		var p twopc.Prepare
		if twopc.PrepareBody.Decode(m.Body, &p) == nil {
			x.forge(p.ID, []twopc.Secret{{1}, twopc.Secret(p.Secrets.Commit), twopc.Secret(p.Secrets.Abort)})
		}
	case wire.KindResolve:
		var r twopc.Resolve
		if twopc.ResolveBody.Decode(m.Body, &r) == nil && r.Withdraw != (twopc.Secret{}) {
			x.forge(r.ID, []twopc.Secret{r.Withdraw}) // binding votes may have ignored the withdrawal
			x.send(m.Shard, m.Kind, append([]byte(nil), m.Body...))
		}
	case wire.KindCommit:
		var c twopc.Commit
		if twopc.CommitBody.Decode(m.Body, &c) == nil {
			x.send(x.shard(), wire.KindAbort, twopc.AbortBody.Append(nil, &twopc.Abort{ID: c.ID, Because: m.Shard, Secret: c.Secret, Credential: x.ticket.credential}))
			x.send(x.shard(), m.Kind, append([]byte(nil), m.Body...)) // a copy elsewhere says nothing new
		}
	case wire.KindAbort:
		var a twopc.Abort
		if twopc.AbortBody.Decode(m.Body, &a) == nil {
			x.send(x.shard(), wire.KindCommit, twopc.CommitBody.Append(nil, &twopc.Commit{ID: a.ID, Secret: a.Secret, Credential: x.ticket.credential}))
		}
	}
}

// forge sends a commit to one shard and an abort to another.
func (x *stranger) forge(id txn.ID, secrets []twopc.Secret) {
	secret := secrets[x.rand.Intn(len(secrets))]
	x.send(x.shard(), wire.KindCommit, twopc.CommitBody.Append(nil, &twopc.Commit{ID: id, Secret: secret, Credential: x.ticket.credential}))
	x.send(x.shard(), wire.KindAbort, twopc.AbortBody.Append(nil, &twopc.Abort{ID: id, Because: x.shard(), Secret: secret, Credential: x.ticket.credential}))
}

func (x *stranger) shard() wire.ShardID { return wire.ShardID(x.rand.Intn(len(x.s.c.shards))) }

// send sends a request to all replicas of a shard after a short random delay. It can arrive before
// or after the request that it contradicts.
func (x *stranger) send(g wire.ShardID, kind wire.Kind, body []byte) {
	x.s.c.situations[strangerForged]++
	x.s.w.after(wire.Duration(x.rand.Int63n(int64(3*wire.Millisecond))), func() {
		out := transport.NewOutbox(1400)
		for _, to := range x.s.c.peers(g) {
			f := wire.Frame{
				Header: wire.Header{
					Kind: kind, Cluster: x.s.c.clusterID(), Shard: g, Chosen: x.proofs[to], Sender: wire.ClientSender,
				},
				Body: body,
			}
			if err := x.ticket.put(out, to, &f); err != nil {
				x.s.w.fail("forger: %v", err)
			}
		}
		if err := out.Flush(sender{x.s.c.net, x.port}); err != nil {
			x.s.w.fail("forger: %v", err)
		}
	})
}
