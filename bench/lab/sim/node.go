package sim

import (
	"net/netip"
	"slices"

	"github.com/anodekv/anode/internal/directory"
	"github.com/anodekv/anode/internal/hosting"
	"github.com/anodekv/anode/paxos"
	"github.com/anodekv/anode/paxos/wire"
	"github.com/anodekv/anode/shard"
	"github.com/anodekv/anode/shard/replica"
	"github.com/anodekv/anode/txn"
)

// The times of shard/server.
const (
	askEvery, askSoon      = wire.Second, 50 * wire.Millisecond
	dutiesEvery, busyEvery = wire.Second, 20 * wire.Millisecond
	holderPatience         = wire.Second
	startingTime           = 10 * wire.Second
	silentAfter            = 2 * askEvery
)

// node is the process on a host in a run with changes. It stands for shard/server, and leaves all
// decisions to the packages directory and hosting, as that does. It does not agree on the founding
// number: the founders have it on their disks.
type node struct {
	c     *cluster
	host  *host
	claim directory.Claim
	// known has all facts, and stored those that are on disk. Replicas get only the latter, once it
	// says that the process has its name.
	known   directory.Directory
	stored  *directory.Directory
	saving  bool
	duties  directory.Host
	peers   map[string]peer
	holder  holder
	began   wire.Time
	first   wire.Time // when it first had the facts of another node
	askAt   wire.Time
	dutyAt  wire.Time
	repeats bool   // it asks once more soon, because it has had news
	disks   uint32 // the count of data directories with which it has taken the name
}

// peer is what a node remembers of the last message of another one.
type peer struct {
	disk  uint64
	heard wire.Time
}

// holder is the process that the directory has under the name of a node that starts.
type holder struct {
	fact    directory.Node
	since   wire.Time
	answers bool
}

// startNode starts the process of a host.
func (c *cluster) startNode(h *host) {
	if h.file == nil {
		h.file = &directory.File{Disk: c.w.rand.Uint64() | 1}
	}
	n := &node{c: c, host: h, known: h.file.Directory.Clone(), duties: directory.Host{Name: h.name}, peers: map[string]peer{}, began: c.w.now}
	n.claim = directory.Claim{Self: h.fact(), Held: h.file.Name != "", Reclaim: h.reclaims}
	h.node = n
	n.keepName()
	n.askIn(0)
}

// fact describes the process of a host.
func (h *host) fact() directory.Node {
	return directory.Node{Name: h.name, Disk: h.file.Disk, Host: h.ip.String(), IP: h.ip, Port: basePort}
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

func (n *node) askIn(d wire.Duration) { n.within(d, &n.askAt, n.ask) }

func (n *node) workIn(d wire.Duration) { n.within(d, &n.dutyAt, n.work) }

// ask exchanges the facts with all other nodes. Their names resolve to their present addresses.
func (n *node) ask() {
	if n.keepName(); n.host.node != n {
		return
	}
	for _, other := range n.c.hosts {
		if other.name != "" && other.name != n.host.name {
			n.send(other, func(theirs *node) { theirs.send(n.host, func(*node) {}) })
		}
	}
	n.askHolder()
	if n.repeats || n.stored == nil {
		n.askIn(askSoon)
	}
	n.repeats = false
	n.askIn(askEvery)
}

// send sends the facts to the process of another host, which then calls then.
func (n *node) send(to *host, then func(*node)) {
	facts, self := n.known.Clone(), n.claim.Self
	n.c.net.carry(n.host.id, to.id, func() {
		if theirs := to.node; theirs != nil && !to.paused {
			if facts.Founding != 0 {
				theirs.peers[self.Name] = peer{self.Disk, n.c.w.now}
				theirs.merge(&facts)
			}
			if to.node == theirs {
				then(theirs)
			}
		}
	})
}

// merge takes the facts of another node, or of a command.
func (n *node) merge(facts *directory.Directory) {
	if n.known.Founding == 0 {
		n.known, n.first = facts.Clone(), n.c.w.now
	} else if !n.known.Merge(facts) && n.stored != nil {
		return
	}
	n.keepName()
	n.save()
}

// keepName takes the name, and ends the process if it cannot have it.
func (n *node) keepName() {
	now := n.c.w.now
	informed := n.claim.Held || 2*len(n.peers) >= len(n.known.Nodes)-1 || now.Sub(n.first) >= holderPatience
	if n.known.Founding == 0 || !informed {
		return
	}
	fact, _ := n.known.Node(n.host.name)
	state := directory.HolderUnknown
	switch h := &n.holder; {
	case h.fact != fact:
	case h.answers:
		state = directory.HolderAnswers
	case now.Sub(h.since) >= holderPatience:
		state = directory.HolderSilent
	}
	n.claim.Starting = n.stored == nil || now.Sub(n.began) < startingTime
	switch verdict, news := n.known.Take(n.claim, state); verdict {
	case directory.NameHeld:
		own, _ := n.known.Node(n.host.name)
		n.disks = own.Disks
		if n.claim.Held, n.holder = true, (holder{}); news || n.stored == nil {
			n.save()
		}
	case directory.AskHolder:
		if n.holder.fact != fact {
			n.holder = holder{fact: fact, since: now}
			n.askHolder()
		}
	default:
		n.c.refused(n.host, verdict, fact.Disks == n.disks && fact.Disk != n.claim.Self.Disk)
	}
}

// askHolder asks who has the address of the holder, if the process waits for that.
func (n *node) askHolder() {
	fact, net := n.holder.fact, n.c.net
	for _, other := range n.c.hosts {
		if other.ip != fact.IP || other == n.host {
			continue
		}
		net.carry(n.host.id, other.id, func() {
			if other.node != nil && !other.paused && other.name == fact.Name && other.ip == fact.IP {
				net.carry(other.id, n.host.id, func() { n.holder.answers = n.holder.answers || n.holder.fact == fact })
			}
		})
	}
}

// save writes the facts to the disk, which takes some time, and rarely long. Other nodes hear of
// them at once, so a crash can take a fact from its author and leave it with others.
func (n *node) save() {
	if n.host.node != n || n.saving {
		return
	}
	n.saving, n.repeats = true, true
	n.askIn(0)
	w := n.c.w
	delay := w.between(100*wire.Microsecond, 3*wire.Millisecond)
	if w.chance(0.05) {
		delay = w.between(0, 300*wire.Millisecond)
	}
	n.after(delay, func() {
		facts := n.known.Clone()
		n.saving, n.host.file.Directory = false, facts
		if fact, _ := facts.Node(n.host.name); n.claim.Held && fact.Disk == n.claim.Self.Disk && fact.IP == n.host.ip {
			n.stored, n.host.file.Name, n.host.reclaims = &facts, n.host.name, false
			n.c.changes.learn(&facts)
			n.askIn(0)
			n.workIn(0)
		}
	})
}

// publish adds the members of a group to the facts.
func (n *node) publish(g wire.GroupID, m paxos.Membership) {
	if n.known.AddShard(directory.Shard{ID: g, Epoch: m.Epoch, Served: true, Members: m.Names}) {
		n.save()
	}
}

// update lets a leader add facts about slots and shards.
func (n *node) update(add func(*directory.Directory) bool) {
	if add(&n.known) {
		n.save()
	}
}

// members returns the members of a group by the facts on the disk. A removed group has none.
func (n *node) members(g wire.GroupID) []string {
	if n.stored.Slots.Removed(g) {
		return nil
	}
	return n.stored.Shard(g).Members
}

// news returns what the replica of a group has to know.
func (n *node) news(g wire.GroupID) *hosting.News {
	d, now := n.stored, n.c.w.now
	news := &hosting.News{Name: n.host.name, Directory: d, Shard: g, Nodes: map[string]wire.Addr{}}
	addr := func(name string, g wire.GroupID) wire.Addr {
		if fact, _ := d.Node(name); fact.IP.IsValid() && !fact.Displaced {
			return netip.AddrPortFrom(fact.IP, fact.Node().ReplicaPort(shard.ID(g)))
		}
		return wire.Addr{}
	}
	for _, fact := range d.Nodes {
		if a := addr(fact.Name, g); a.IsValid() && !fact.Removed {
			news.Nodes[fact.Name] = a
		}
		if fact.Name != n.host.name && now.Sub(max(n.began, n.peers[fact.Name].heard)) > silentAfter {
			news.Silent = append(news.Silent, fact.Name)
		}
	}
	for _, s := range d.Shards {
		var addrs []wire.Addr
		for _, name := range n.members(s.ID) {
			addrs = append(addrs, addr(name, s.ID))
		}
		news.Groups = append(news.Groups, addrs)
	}
	disks := []uint64{n.claim.Self.Disk}
	for _, name := range d.Shard(g).Members {
		disks = append(disks, n.peers[name].disk)
	}
	news.MayHaveServed = d.MayHaveServed(g, disks)
	news.Leader = n.duties.Leader(n.host.clock.read(now).Now, d, g)
	return news
}

// work tells the replicas what the node knows, and starts and deletes replicas.
func (n *node) work() {
	h := n.host
	var held []directory.Held
	for _, s := range h.hosted {
		if s.replica != nil {
			held = append(held, hosting.Tell(s.replica, n.news(s.group)))
			s.plan(0)
		} else if _, written, _ := replica.Load(&s.disk); written {
			held = append(held, directory.Held{Shard: s.group, Stopped: true})
		}
	}
	now := h.clock.read(n.c.w.now).Now
	duties := n.duties.Duties(now, n.stored, held)
	for _, duty := range duties {
		if s := h.seats[duty.Shard]; duty.Action != directory.Delete {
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
	case n.duties.Busy(now) && n.c.plan.Moves && (n.c.calm || !n.c.plan.Changes): // it saves a tenth of the time
		n.workIn(10 * busyEvery)
	case n.duties.Busy(now):
		n.workIn(busyEvery)
	default:
		n.workIn(dutiesEvery)
	}
}

// appear adds a replica to those of its host and of its group, and opens its port.
func (s *hosted) appear() {
	if c, h := s.c, s.host; !slices.Contains(h.hosted, s) {
		h.hosted, c.groups[s.group] = append(slices.Clip(h.hosted), s), append(slices.Clip(c.groups[s.group]), s)
	}
	if s.port == nil || s.port.closed {
		s.listen()
	}
}

// vanish is the inverse of appear. Loops over the lists may be under way.
func (s *hosted) vanish() {
	is := func(other *hosted) bool { return other == s }
	c, h := s.c, s.host
	h.hosted, c.groups[s.group] = slices.DeleteFunc(slices.Clone(h.hosted), is), slices.DeleteFunc(slices.Clone(c.groups[s.group]), is)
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

// topologyReply returns what a node with some facts tells clients.
func topologyReply(d *directory.Directory) txn.TopologyReply {
	reply := txn.TopologyReply{Topology: d.Topology()}
	if d.Resharded() {
		reply.Founded, reply.Slots = d.Map.Shards, d.Slots
	}
	for _, s := range d.Shards {
		reply.Epochs = append(reply.Epochs, s.Epoch)
	}
	for _, n := range reply.Topology.Nodes {
		fact, _ := d.Node(n.Name)
		reply.Versions = append(reply.Versions, txn.NodeVersion{Disks: uint64(fact.Disks), Disk: fact.Disk, Starts: fact.Starts})
	}
	return reply
}
