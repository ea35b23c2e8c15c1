package sim

import (
	"context"
	"slices"

	"github.com/anodekv/anode/internal/auth/perm"
	"github.com/anodekv/anode/internal/transport"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/internal/wire/seal"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/coordinator"
	"github.com/anodekv/anode/txn/fastpath"
)

// Situations of reads on the fast path.
const (
	readByClient = "read that its client confirms"
	readDeposed  = "outdated answer of a deposed leader"
)

// A deposal is a fault that offers a client a stale read. Chance alone hardly ever does, because a
// busy client finds the next leader as soon as the others.
//
// One client reads a register, and rests. The leader is paused and cut off from the other servers.
// When another client has written the register at the next leader, the first one reads again, and
// the old leader goes on. The reader also gets confirmations that must not count. A witness does
// the same with the SDK, and gets only true answers.
type deposal struct {
	n       *nemesis
	key     string
	reader  *driver
	reads   int
	witness *caller // or nil
	// leader is nil until it is paused. view and incarnations are its last ones.
	leader       *hosted
	slept        wire.Duration // before the stale read; until then, the least
	view         wire.View
	incarnations []wire.Incarnation
	written      bool
	// old is the reader's last question before the pause. nonce is that of the stale read.
	old   wire.Confirmation
	stale bool
	nonce uint64
	// deaf means that the reader gets no true confirmations.
	deaf bool
}

func (n *nemesis) depose() func() {
	if n.deposal != nil {
		return nil
	}
	d := &deposal{n: n, key: n.c.anyRegister()}
	if n.c.access != nil && n.c.w.chance(0.5) { // for longer than it may rely on its table of users
		d.slept = perm.ConfirmedFor * 6 / 5
	}
	n.deposal = d
	return d.end
}

func (d *deposal) end() {
	if d.n.deposal != d {
		return
	}
	if d.n.deposal = nil; d.leader != nil {
		d.n.resume(d.leader.host)
		d.n.c.net.heal()
	}
}

// needsWrite reports whether the next transaction of a client should write the register.
func (d *deposal) needsWrite() bool { return d != nil && !d.n.over && d.leader != nil && !d.written }

// needsWitness reports whether a caller should be the witness. Other callers of its program would
// find the next leader.
func (d *deposal) needsWitness(c *caller) bool {
	return d != nil && !d.n.over && d.witness == nil && d.leader == nil && len(c.callers) == 1
}

func (d *deposal) bearWitness(ctx context.Context, c *caller) {
	d.witness = c
	for d.n.deposal == d && !d.n.over && (!d.stale || d.leader.host.paused) {
		c.pause(wire.Millisecond)
	}
	c.Inspect(ctx, d.key)
}

// readAround lets a reader get an entry of the register, and rest. As soon as the register is
// written at the next leader, it reads again. The kernel of the paused leader may still answer.
func (d *deposal) readAround(ctx context.Context, c *caller) {
	lasts := func() bool { return d.n.deposal == d && !d.n.over }
	for lasts() && d.leader == nil {
		c.Get(ctx, d.key)
		c.pause(wire.Millisecond)
	}
	for lasts() && !d.written {
		c.pause(wire.Millisecond)
	}
	c.Get(ctx, d.key)
}

// directs gives the idle reader its part, and reports whether it has one.
func (d *deposal) directs(c *oldClient) bool {
	if d == nil || d.n.over || d.stale {
		return false
	}
	d.reader = c.driver
	switch w := c.s.w; {
	case d.reads < 2: // the first one learns that there is a fast path
		d.reads++
		c.view(d.key, true, func() { w.after(c.s.drawPause(), c.next) })
	case d.leader == nil && !d.pause():
		d.end()
		return false
	case !d.written, w.now.Sub(d.leader.turnedAt) < d.slept:
		w.after(wire.Millisecond, c.next)
	default:
		d.stale, d.deaf, d.slept = true, w.chance(0.8), w.now.Sub(d.leader.turnedAt)
		d.reader.deaf = d.deaf
		c.view(d.key, w.chance(0.7), func() {
			d.reader.deaf = false
			c.rest()
		})
		w.after(c.s.c.distance(c.port.host, d.leader.host.id)+c.s.c.net.base+3*c.s.c.net.jitter, func() { d.n.resume(d.leader.host) })
		w.after(30*wire.Millisecond+2*c.s.plan().distance, d.end)
	}
	return true
}

// pause stops the leader of the key, and reports whether there is one.
func (d *deposal) pause() bool {
	c := d.n.c
	g, owned := d.reader.coord.Layout().Of([]byte(d.key))
	if !owned || int(g) >= len(c.shards) {
		return false
	}
	for _, s := range running(c.shards[g]) {
		if view, incarnations, _ := s.engine.Core().Followed(); incarnations != nil && !s.host.paused {
			d.leader, d.view, d.incarnations = s, view, slices.Clone(incarnations)
			s.host.paused = true
			c.net.isolate(map[int]bool{s.host.id: true}, len(c.hosts), true, true)
			return true
		}
	}
	return false
}

// sent sees a request of a client.
func (d *deposal) sent(c *driver, m *coordinator.Outgoing) {
	if d == nil || c != d.reader {
		return
	}
	q, _ := wire.ParseConfirmation(m.Body)
	var r txn.ReadRequest
	switch {
	case m.Kind == wire.KindConfirm && d.leader == nil:
		d.old = q
	case !d.stale || d.nonce != 0 || m.To.Shard != d.leader.shard:
	case m.Kind == wire.KindRead && txn.ReadRequestBody.Decode(m.Body, &r) == nil:
		d.nonce = r.Nonce
	case m.Kind == wire.KindConfirm && d.deaf:
		c.s.w.after(wire.Microsecond, func() { d.mislead(q) })
	}
}

// mislead answers a question. f-1 followers, who may have been left behind, do so rightly and
// twice. The answers in the name of the others have a flaw each.
func (d *deposal) mislead(q wire.Confirmation) {
	c, n := d.reader, len(d.incarnations)
	for i := range n + 1 {
		r, a := (int(d.view%wire.View(n))+i)%n, q
		a.View, a.Incarnation = d.view, d.incarnations[r]
		switch flaw := c.s.w.rand.Intn(5); {
		case i < wire.MaxFailures(n): // the first is the leader itself
		case i == n: // a learner, or a former member
			r, a.Incarnation = n, 0
		case c.ticket.cipher != nil && c.s.w.chance(0.5):
			d.forge(wire.ReplicaID(r), &a)
			continue
		case flaw == 0: // it was sent before the pause
			a.Tag, a.Number = d.old.Tag, d.old.Number
		case flaw == 1: // to an earlier process at this address
			a.Tag++
		case flaw == 2: // from a process that was replaced
			a.Incarnation--
		case flaw == 3 && d.view.Epoch() > 0: // from an earlier epoch
			a.View -= wire.Epoch(1).First()
		default:
			continue
		}
		for range 2 {
			c.coord.Step(c.now(), coordinator.Target{Shard: d.leader.shard, Replica: wire.ReplicaID(r)}, wire.KindConfirmed, a.Append(nil))
		}
	}
	c.plan()
}

// forge lets another user confirm, with the reader's ticket and a key of its own.
func (d *deposal) forge(r wire.ReplicaID, a *wire.Confirmation) {
	ticket := d.reader.ticket.cipher.Keys().Ticket()
	own := wire.Ticket{Credential: ticket.Credential + 1, Random: ticket.Random}
	key := seal.NoteKey(seal.TicketKey(d.leader.host.setting.secrets.NoteMaster(), own), bootstrap)
	f := wire.Frame{Header: wire.Header{Kind: wire.KindConfirmed, Cluster: d.n.c.clusterID(), Shard: d.leader.shard, Sender: r}, Body: a.Append(nil)}
	d.reader.receive(transport.Datagram{Data: seal.AppendSigned(nil, &f, ticket, key)})
}

// hides sees a frame for a client, and reports whether the client must not get it.
func (d *deposal) hides(c *driver, from wire.Addr, f *wire.Frame) bool {
	if c.deaf && f.Kind == wire.KindConfirmed && from.IsValid() {
		return true
	}
	if d == nil || c != d.reader || !d.stale {
		return false
	}
	var r txn.ReadReply
	if f.Kind == wire.KindReadReply && txn.ReadReplyBody.Decode(f.Body, &r) == nil && r.Nonce == d.nonce && f.Shard == d.leader.shard {
		if t, _ := fastpath.ParseTerms(r.Terms); t.Unconfirmed && t.View == d.view && d.n.c.views[f.Shard] > d.view {
			d.n.c.situations[readDeposed]++
			if f.Ticket.Credential != 0 && d.slept > perm.ConfirmedFor*11/10 {
				c.s.w.fail("%v answers a user, and nobody has confirmed its rights for long", d.leader)
			}
		}
	}
	return d.deaf && f.Kind == wire.KindConfirmed && from.IsValid()
}

// confirmer is the sender of a port. It checks the answers to the questions of clients.
type confirmer struct {
	sender
	host *host
	s    *hosted // the port's replica, if it takes part in the iteration
}

func (c confirmer) Send(batch []transport.Datagram) error {
	for i := range batch {
		if wire.KindOf(batch[i].Data) != wire.KindConfirmed {
			continue
		}
		f, _, _, _ := wire.Parse(batch[i].Data)
		if f.Flags&wire.FlagEncrypted != 0 {
			f.Body = f.Body[:len(f.Body)-seal.SignedOverhead]
		}
		a, ok := wire.ParseConfirmation(f.Body)
		s := c.host.seats[f.Shard]
		if now := s.engine.State(); !ok {
			c.n.w.fail("%v: an answer has another size than its question", s)
		} else if a.Incarnation == now.Incarnation && a.View > now.LastNormal {
			c.n.w.fail("%v confirms view %d, which it has not entered", s, a.View)
		}
	}
	for i := range batch { // the kernel runs between any two datagrams
		if c.s != nil {
			c.s.between(true)
		}
		_ = c.sender.Send(batch[i : i+1]) // it never fails
	}
	return nil
}
