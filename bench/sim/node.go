package sim

import (
	"net/netip"
	"slices"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/shard/gossip"
	"github.com/anodekv/anode/shard/hosting"
	"github.com/anodekv/anode/shard/replica"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/metadata"
	"github.com/anodekv/anode/txn/topology"
)

// The times of shard/server.
const dutiesEvery, busyEvery = wire.Second, 20 * wire.Millisecond

// node is the process on a host in a run with changes. It stands for shard/server, and leaves all
// decisions to the packages gossip, metadata and hosting, as that does.
type node struct {
	c    *cluster
	host *host
	core *gossip.Core // nil while it asks for the metadata of the cluster to join
	view *gossip.View
	// stored has the entries of the view. It is nil until the process has its name, and that is on
	// disk.
	stored *metadata.Metadata
	// named: it has its name. saving: it writes its file. unsaved: it has to do that again.
	named, saving, unsaved bool
	duties                 metadata.Host
	leadership             hosting.Leadership
	tickAt, dutyAt         wire.Time
	disks                  uint32 // the count of data directories with which it has taken the name
}

// startNode starts the process of a host.
func (c *cluster) startNode(h *host) {
	n := &node{c: c, host: h, duties: metadata.Host{Name: h.name, PlacesFirstLeaders: c.plan.Shared}}
	n.leadership = hosting.Leadership{Name: h.name, Processor: new(hosting.Processor)}
	n.measure()
	h.node = n
	if h.file == nil {
		h.file, h.joins = &metadata.File{Disk: c.draw(), Metadata: metadata.New(&c.topology)}, c.needsJoin(h)
	}
	if h.joins && h.file.Name == "" {
		n.join()
	} else {
		n.begin(h.file.Metadata.Bootstrap != 0)
	}
}

func (c *cluster) draw() uint64 { return c.w.rand.Uint64() | 1 }

// join asks any machine for the metadata, as a command does, until one gives it. An operator adds
// nodes only to a cluster that has served.
func (n *node) join() {
	if n.core != nil {
		return
	}
	if n.c.changes.entries.Served() {
		n.askToJoin(netip.AddrPortFrom(n.c.anyHost().ip, basePort), 0)
	}
	n.after(busyEvery/2, n.join)
}

func (n *node) askToJoin(at wire.Addr, proof wire.Op) {
	n.send(basePort-1, gossip.Message{Addr: at, Header: wire.Header{Kind: wire.KindBootstrap, Chosen: proof}, News: &metadata.News{}})
}

// begin starts the core from the file. The configuration has the names of the present nodes as
// hosts, and entries have only addresses.
func (n *node) begin(recalled bool) {
	c, h := n.c, n.host
	cfg := gossip.Config{
		BootstrapWait: c.w.between(0, gossip.AskSoon), Recalled: recalled,
		Proofs: wire.NewAddressProofs(c.keys.Replica), Resolved: c.resolve, Draw: c.draw,
	}
	for _, other := range c.hosts {
		if other.name != "" && other.name != h.name {
			cfg.Seeds = append(cfg.Seeds, topology.Node{Name: other.name, Host: other.name, Port: basePort})
		}
	}
	cfg.Listed = cfg.Seeds
	cfg.Claim = metadata.Claim{Held: h.file.Name != "", Reclaim: h.reclaims, Self: metadata.Node{
		Name: h.name, Disk: h.file.Disk, Host: h.ip.String(), Port: basePort, Bootstraps: !h.joins && h.name == gossip.BootstrapNodeOf(c.topology.Nodes),
	}}
	n.core = gossip.New(cfg, *h.file)
	n.store(n.core.File())
	n.core.Start(h.clock.read(c.w.now).Now)
	n.tick()
}

// answers reports whether the host runs a process that has its name.
func (h *host) answers() bool { return h.node != nil && h.node.stored != nil && !h.paused }

// after schedules work of the process. It waits while the process is paused, and ends with it.
func (n *node) after(d wire.Duration, do func()) {
	n.c.w.after(d, func() {
		switch {
		case n.host.node != n:
		case n.host.paused:
			n.after(busyEvery, do)
		default:
			do()
		}
	})
}

// within schedules work, unless it is due earlier already. at is when it is due, or 0.
func (n *node) within(d wire.Duration, at *wire.Time, do func()) {
	due := n.c.w.now.Add(d) + 1
	if *at != 0 && *at <= due {
		return
	}
	*at = due
	n.after(d+1, func() {
		if *at == due {
			*at = 0
			do()
		}
	})
}

func (n *node) workIn(d wire.Duration) { n.within(d, &n.dutyAt, n.work) }

// tick carries out what the core has ready.
func (n *node) tick() {
	h := n.host
	pause := n.core.Tick(h.clock.read(n.c.w.now).Now)
	n.within(wire.Duration(float64(pause)/h.clock.rate), &n.tickAt, n.tick)
	ready := n.core.Ready()
	for _, m := range ready.Send {
		n.send(basePort, m)
	}
	if ready.Named {
		n.named = true
		n.c.countNamed(h)
	}
	if r := ready.Refusal; r != nil {
		*h.file, _ = n.core.File()
		n.c.refused(h, r.Verdict, r.Holder.Disks == n.disks && r.Holder.Disk != r.Self.Disk)
	} else if ready.Save {
		if own, _ := n.known().Node(h.name); own.Disk == h.file.Disk {
			n.disks = own.Disks
		}
		n.save()
	}
}

// send sends a message from a port to whichever machine has its address.
func (n *node) send(port uint16, m gossip.Message) {
	c, to := n.c, m.Addr
	i := slices.IndexFunc(c.hosts, func(h *host) bool { return h.ip == to.Addr() })
	if i < 0 {
		return
	}
	m.Addr, m.Bytes = netip.AddrPortFrom(n.host.ip, port), wire.MaxBody
	for again := true; again; again = c.w.chance(c.net.duplicate) {
		c.net.carry(n.host.id, i, func() {
			if h := c.hosts[i]; h.node != nil && h.ip == to.Addr() {
				h.node.receive(to.Port(), &m)
			}
		})
	}
}

// receive takes a message. While the process joins, only the port from which it asks is open.
func (n *node) receive(port uint16, m *gossip.Message) {
	switch t := n.host.clock.read(n.c.w.now); {
	case n.host.paused:
		n.after(busyEvery, func() { n.receive(port, m) })
	case (port == basePort) != (n.core != nil):
	case n.core != nil:
		n.core.Step(t.Now, t.Wall, m)
		n.tick()
	case m.News.Proof != 0:
		n.askToJoin(m.Addr, m.News.Proof)
	case m.News.Metadata.Bootstrap != 0 && !m.News.Doubtful:
		n.host.file.Metadata = m.News.Metadata
		n.begin(false)
	}
}

// known returns all entries of the node, also those that are not on disk yet.
func (n *node) known() *metadata.Metadata {
	file, _ := n.core.File()
	return &file.Metadata
}

// command takes the entries of a command.
func (n *node) command(entries metadata.Metadata) {
	n.core.Command(n.host.clock.read(n.c.w.now).Now, &metadata.News{Metadata: entries})
	n.tick()
}

// update lets a replica add entries.
func (n *node) update(add func(*metadata.Metadata) bool) {
	if n.core.Update(add) {
		n.save()
		n.within(0, &n.tickAt, n.tick)
	}
}

// save writes the entries to the disk, which takes some time, and rarely long. Other nodes hear of
// them at once, so a crash can take an entry from its author and leave it with others.
func (n *node) save() {
	n.unsaved = n.saving
	if n.saving {
		return
	}
	n.saving = true
	w, named := n.c.w, n.named
	delay := w.between(100*wire.Microsecond, 3*wire.Millisecond)
	if w.chance(0.05) {
		delay = w.between(0, 300*wire.Millisecond)
	}
	file, digest := n.core.File()
	n.after(delay, func() {
		n.store(file, digest)
		if named && n.stored != &n.view.Metadata {
			n.stored, n.host.reclaims = &n.view.Metadata, false
			n.c.changes.learn(n.stored)
			n.workIn(0)
		}
		n.saving = false
		if n.unsaved {
			n.save()
		}
		n.tick()
	})
}

func (n *node) store(file metadata.File, digest uint64) {
	*n.host.file, n.view = file, n.core.Stored(file.Metadata, digest)
}

// news returns what the replica of a shard has to know.
func (n *node) news(g wire.ShardID) *hosting.News {
	news := hosting.NewsOf(n.core, n.view, g)
	n.leadership.Inform(&news)
	return &news
}

// work tells the replicas what the node knows, and starts and deletes replicas.
func (n *node) work() {
	h := n.host
	var held []metadata.Held
	var led []*hosting.Led
	for _, s := range h.hosted {
		if s.replica != nil {
			held = append(held, hosting.Tell(s.replica, n.news(s.shard)))
			led = s.appendLed(led)
			s.plan(0)
		} else if _, written, _ := replica.Load(&s.disk); written {
			held = append(held, metadata.Held{Shard: s.shard, Stopped: true})
		}
	}
	now := h.clock.read(n.c.w.now).Now
	duties := n.duties.Duties(now, n.stored, held)
	n.decideLeaders(now, led)
	for _, duty := range duties {
		if s := h.seats[duty.Shard]; duty.Action != metadata.Delete {
			s.appear()
			s.boot()
		} else if !s.delete() {
			return
		}
	}
	for _, s := range h.hosted {
		if s.replica == nil { // its disk is new, and it is not needed
			s.vanish()
		}
	}
	switch {
	case len(duties) > 0:
		n.workIn(0)
	case n.leadership.Busy():
		n.workIn(busyEvery)
	case n.duties.Busy(now) && n.c.plan.Moves && (n.c.calm || !n.c.plan.Changes): // it saves a tenth of the time
		n.workIn(10 * busyEvery)
	case n.duties.Busy(now):
		n.workIn(busyEvery)
	default:
		n.workIn(dutiesEvery)
	}
}

// appear adds a replica to those of its host and of its shard, and opens its port.
func (s *hosted) appear() {
	if c, h := s.c, s.host; !slices.Contains(h.hosted, s) {
		h.hosted, c.shards[s.shard] = append(slices.Clip(h.hosted), s), append(slices.Clip(c.shards[s.shard]), s)
	}
	if s.port == nil || s.port.closed {
		s.listen()
	}
}

// vanish is the inverse of appear. Loops over the lists may be under way.
func (s *hosted) vanish() {
	is := func(other *hosted) bool { return other == s }
	c, h := s.c, s.host
	h.hosted, c.shards[s.shard] = slices.DeleteFunc(slices.Clone(h.hosted), is), slices.DeleteFunc(slices.Clone(c.shards[s.shard]), is)
	c.net.close(s.port)
}

// delete deletes a replica that has left. It returns false if the process has crashed between the
// journal and the promise.
func (s *hosted) delete() bool {
	c := s.c
	c.changes.checkDeletion(s)
	s.kill()
	s.journal = journal{s: s}
	if s.lost = true; !c.calm && c.w.chance(0.05) && c.mayKill(s.host) && c.changes.faults {
		c.situations[deletedHalf]++
		c.kill(s.host)
		c.w.after(c.w.between(0, 100*wire.Millisecond), func() { c.start(s.host) })
		return false
	}
	s.disk, s.lost, s.wiped, s.killed = disk{}, false, false, nil
	s.vanish()
	return true
}

// topologyReply returns what a node with some entries tells clients, with addresses as hosts.
func topologyReply(stored, known *metadata.Metadata) txn.TopologyReply {
	return (&gossip.View{Metadata: *stored, Topology: stored.Topology()}).TopologyReply(known.Slots)
}
