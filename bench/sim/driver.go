package sim

import (
	"encoding/binary"
	"maps"
	"math/rand/v2"
	"slices"

	"github.com/anodekv/anode/internal/transport"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/coordinator"
)

// driver drives a bare coordinator, for what the SDK cannot be made to do: to keep its first
// layout as old releases did, to take forged answers, and to send one certain request.
type driver struct {
	s  *simulation
	id int
	// user is the client whose credential it has, in runs with access control.
	user   int
	port   *port
	clock  clock
	layout layout
	// follows means that it learns of changes, as soon as any node has them on disk.
	// misled means that it does not, and that a call has failed because of a move.
	follows, misled bool
	ticket          ticket

	coord *coordinator.Coordinator
	name  txn.ClientID // of coord
	token uint64
	calls map[uint64]func(coordinator.Completion)
	// record is that of its latest transaction, or nil.
	record *record

	inbox   []transport.Datagram
	out     *transport.Outbox
	planned bool
	// deaf means that its read gets invented confirmations, see [deposal.mislead]. They stand for
	// all followers that can be left behind, so it must get no true ones, even after the deposal.
	deaf bool
}

func (s *simulation) newDriver(host int, follows bool) *driver {
	id := s.plan().Clients + host
	d := &driver{s: s, id: id, user: id, follows: follows, clock: s.c.drawClock(), out: transport.NewOutbox(datagramBytes)}
	d.port = s.newClientPort(id, d.receive)
	d.layout.set(txn.TopologyReply{Topology: s.c.topology})
	d.restart()
	d.tick()
	return d
}

// restart begins with a new coordinator. The results of the calls of the last one are unknown.
func (d *driver) restart() {
	s := d.s
	d.ticket = ticket{c: s.c, credential: s.c.credentialOf(d.user)}
	if s.c.access != nil {
		d.ticket.renew()
	}
	salt := s.w.rand.Uint64()
	cfg := coordinator.Config{
		Client: txn.ClientID(salt), Map: s.c.topology.Map, Replicas: d.layout.replicas,
		Credential: d.ticket.credential, ProposalKeys: d.ticket.proposalKeys,
		Rand: rand.New(rand.NewPCG(salt, 1)), SessionIdle: s.plan().sessionIdle(), QueuedTrips: calmTrips,
		Secret: [32]byte(binary.LittleEndian.AppendUint64(make([]byte, 24), salt)), // the simulator does not guess secrets
	}
	if d.follows {
		cfg.Epoch = d.layout.known.Epoch
	}
	d.coord = coordinator.New(cfg)
	d.name = cfg.Client
	if cfg.Credential != 0 {
		d.name = txn.ClientOf(cfg.Credential, salt)
	}
	if s.plan().Moves && (d.follows || len(d.layout.known.Slots) > 0) { // the others know nothing of moves
		d.coord.SetLayout(d.now(), d.layout.known.Layout())
	}
	d.misled = false
	lost := d.calls
	d.calls = map[uint64]func(coordinator.Completion){}
	for _, token := range slices.Sorted(maps.Keys(lost)) {
		lost[token](coordinator.Completion{Result: coordinator.ResultUnknown})
	}
}

func (d *driver) now() wire.Time { return d.clock.read(d.s.w.now).Now }

func (d *driver) working() bool { return len(d.calls) > 0 || d.coord.Unfinished() > 0 }

// driverTick is the time between two iterations of a driver without messages.
const driverTick = 5 * wire.Millisecond

func (d *driver) tick() {
	d.keepUp()
	if at, ok := d.coord.NextDeadline(); ok && at <= d.now() {
		d.plan()
	}
	d.s.w.after(driverTick, d.tick)
}

func (d *driver) receive(in transport.Datagram) {
	d.inbox = append(d.inbox, in)
	d.plan()
}

func (d *driver) plan() {
	if !d.planned {
		d.planned = true
		d.s.w.after(d.s.w.between(2*wire.Microsecond, 20*wire.Microsecond), d.iterate)
	}
}

// iterate receives, sends, and completes calls.
func (d *driver) iterate() {
	d.planned = false
	for _, in := range d.inbox {
		d.ticket.each(in.Data, func(f wire.Frame) { d.step(in.Addr, &f) })
	}
	d.inbox = nil
	d.coord.Tick(d.now())
	d.s.checkEarly(d.coord)
	ready := d.coord.Ready()
	for i := range ready.Send {
		d.send(&ready.Send[i])
	}
	if err := d.out.Flush(sender{d.s.c.net, d.port}); err != nil {
		d.s.w.fail("client %d: %v", d.id, err)
	}
	for _, done := range ready.Done {
		then := d.calls[done.Token]
		delete(d.calls, done.Token)
		then(done)
	}
}

func (d *driver) step(addr wire.Addr, f *wire.Frame) {
	if d.s.nemesis.deposal.hides(d, addr, f) {
		return
	}
	if d.follows {
		d.coord.Saw(d.now(), f.Shard, f.View)
	} else if int(f.Sender) >= d.layout.replicas(f.Shard) {
		return
	}
	from := coordinator.Target{Shard: f.Shard, Replica: f.Sender}
	d.coord.Proved(d.now(), from, f.Kind, f.Chosen)
	d.coord.Step(d.now(), from, f.Kind, f.Body)
}

func (d *driver) send(m *coordinator.Outgoing) {
	c, g := d.s.c, m.To.Shard
	if int(m.To.Replica) >= d.layout.replicas(g) || !d.layout.addrs[g][m.To.Replica].IsValid() {
		return // the shard has become smaller, or the node has no address
	}
	if c.changes != nil && !d.follows && d.layout.differs(&c.changes.present, g) {
		c.situations[clientOutdated]++
	}
	d.s.nemesis.deposal.sent(d, m)
	header := wire.Header{Kind: m.Kind, Cluster: c.clusterID(), Shard: g, View: m.View, Chosen: m.Proof, Sender: wire.ClientSender}
	if err := d.ticket.put(d.out, d.layout.addrs[g][m.To.Replica], &wire.Frame{Header: header, Body: m.Body}); err != nil {
		c.w.fail("client %d: %v", d.id, err)
	}
}

// await returns the token for a call that is about to be made. It cancels the call after some time.
func (d *driver) await(then func(coordinator.Completion)) uint64 {
	d.token++
	token := d.token
	d.calls[token] = then
	d.s.w.after(wire.Duration(d.s.patience()), func() {
		if d.calls[token] != nil {
			d.coord.Cancel(d.now(), token)
			d.plan()
		}
	})
	d.plan()
	return token
}
