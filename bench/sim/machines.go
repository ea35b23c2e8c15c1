package sim

import (
	"fmt"
	"net/netip"
	"slices"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/paxos"
	"github.com/anodekv/anode/shard/gossip"
	"github.com/anodekv/anode/txn/metadata"
)

// Situations of machines that come and go.
const (
	bootstrapped   = "cluster that was bootstrapped"
	bootstrapWiped = "disk lost during the bootstrap"
	nodeEmptied    = "node with a new disk that found its cluster by gossip"
	nodeRejoined   = "node with a new disk that joined again"
	nodeJoined     = "node that joined"
	nodeMoved      = "node that started at another address"
	nodeDisplaced  = "node at the former address of another one"
	nodeTwins      = "two processes with one name"
	nodeInUse      = "process refused because the holder of its name answers"
	nodeReplaced   = "process that found its name taken"
	nodeReclaimed  = "process that took its name back"
	nodeRemoved    = "node that was removed"
)

// addSpares adds the machines that are no nodes yet. All disks are empty.
func (c *cluster) addSpares() {
	ch := &changes{c: c, entries: metadata.New(&c.topology), names: len(c.hosts)}
	c.changes = ch
	for _, shard := range c.topology.Groups {
		ch.addLineage(shard.Members)
	}
	ch.present.set(topologyReply(&ch.entries, &ch.entries))
	for range c.plan.Spares {
		h := c.addHost()
		h.down = true
	}
	for _, h := range c.hosts {
		for g, s := range h.seats {
			if s == nil { // it has the newest version of the program
				h.seats[g] = &hosted{c: c, host: h, shard: wire.ShardID(g), self: paxos.Guest, starts: 1}
				h.seats[g].journal.s = h.seats[g]
			}
		}
	}
}

// bootstrap checks that a new bootstrap number is the only one.
func (ch *changes) bootstrap(number uint64) {
	c := ch.c
	if ch.entries.Served() || slices.ContainsFunc(c.hosts, func(h *host) bool { return h.bootstrap() != 0 && h.bootstrap() != number }) {
		c.w.fail("a second cluster is bootstrapped")
	}
	ch.entries = metadata.New(&c.topology)
	ch.entries.Bootstrap = number
	c.situations[bootstrapped]++
}

// bootstrap returns the bootstrap number on the disk of a host, or 0.
func (h *host) bootstrap() uint64 {
	if h.file == nil {
		return 0
	}
	return h.file.Metadata.Bootstrap
}

// needsJoin decides whether a host with an empty disk starts with --join. One of the first nodes
// needs that only if no other one of them remembers the cluster: they could bootstrap a second one.
func (c *cluster) needsJoin(h *host) bool {
	first := func(h *host) bool {
		_, listed := c.topology.Node(h.name)
		return listed
	}
	remembered := slices.ContainsFunc(c.hosts, func(other *host) bool { return other.name != h.name && first(other) && other.bootstrap() != 0 })
	// If only its twin remembers, nobody can tell that from a disk that was lost in the bootstrap.
	onlyTwin := !remembered && slices.ContainsFunc(c.hosts, func(other *host) bool { return other != h && other.name == h.name && other.bootstrap() != 0 })
	return !first(h) || onlyTwin || c.changes.entries.Served() && (!remembered || c.w.chance(0.3))
}

// countNamed counts the way in which a data directory has got its name.
func (c *cluster) countNamed(h *host) {
	switch _, known := c.changes.entries.Node(h.name); {
	case h.file.Name != "" || h.node.known().BootstrapNode(h.file.Disk):
	case !known:
		c.situations[nodeJoined]++
	case h.joins:
		c.situations[nodeRejoined]++
	default:
		c.situations[nodeEmptied]++
	}
}

// resolve is the name service. The name of a node is also that of its machine.
func (c *cluster) resolve(name string) netip.Addr {
	if i := slices.IndexFunc(c.hosts, func(h *host) bool { return h.name == name }); i >= 0 {
		return c.hosts[i].ip
	}
	ip, _ := netip.ParseAddr(name) // the name of a node that has gone has no address
	return ip
}

// twinned reports whether two machines have a name.
func (c *cluster) twinned(name string) bool {
	is := func(h *host) bool { return h.name == name }
	return slices.ContainsFunc(c.hosts[slices.IndexFunc(c.hosts, is)+1:], is)
}

// spares returns the machines that are no nodes.
func (c *cluster) spares() []*host {
	return slices.DeleteFunc(slices.Clone(c.hosts), func(h *host) bool { return h.name != "" })
}

// join starts a spare machine under a new name.
func (c *cluster) join(h *host) {
	h.name = fmt.Sprint("h", c.changes.names)
	c.changes.names++
	for _, s := range h.seats {
		s.lost, s.wiped = false, false
	}
	c.start(h)
}

// refused ends a process that cannot have its name. The operator empties its data directory. It
// starts again only if the node would have no machine.
//
// The only process with a name may have to stop in one case, a tie: it has taken the name before it
// heard of the data directory that had it last. No node can tell that one from a twin whose
// replicas have run. The operator then does what the message says.
func (c *cluster) refused(h *host, why metadata.Verdict, tie bool) {
	switch {
	case why == metadata.NameLost && tie && !c.twinned(h.name):
		c.situations[nodeReclaimed]++
		c.kill(h)
		h.reclaims = true
		c.w.after(busyEvery, func() { c.start(h) })
		return
	case why == metadata.NameRemoved:
		c.situations[nodeRemoved]++
	case !c.twinned(h.name):
		c.w.fail("host %d: the only process that is %s has to stop, with the verdict %d", h.id, h.name, why)
	case why == metadata.NameInUse:
		c.situations[nodeInUse]++
	default:
		c.situations[nodeReplaced]++
	}
	c.kill(h)
	c.release(h)
}

// release makes a machine that is down a spare.
func (c *cluster) release(h *host) {
	h.wipe()
	for _, s := range h.hosted {
		s.vanish()
	}
	h.name, h.dead = "", false
}

// readdress gives a host that is down an address that no other has now. There are few, so it is
// often one that another node has had.
func (c *cluster) readdress(h *host) {
	for {
		ip := hostIP(c.w.rand.Intn(len(c.hosts) + 2))
		if slices.ContainsFunc(c.hosts, func(other *host) bool { return other.ip == ip }) {
			continue
		}
		if slices.ContainsFunc(c.changes.entries.Nodes, func(n metadata.Node) bool { return n.IP == ip && n.Name != h.name }) {
			c.situations[nodeDisplaced]++
		}
		for _, s := range h.hosted {
			c.net.close(s.port)
		}
		h.ip = ip
		for _, other := range c.hosts {
			if n := other.node; n != nil && n.core != nil {
				n.after(c.w.between(0, 200*wire.Millisecond), n.save) // it resolves the names again
			}
		}
		c.situations[nodeMoved]++
		return
	}
}

func hostIP(i int) netip.Addr { return netip.AddrFrom4([4]byte{10, 0, 0, byte(i + 1)}) }

// move restarts a host at another address, and sometimes all hosts.
func (n *nemesis) move() func() {
	c := n.c
	victims := []*host{c.anyHost()}
	if c.plan.Journal && c.w.chance(0.2) {
		victims = slices.Clone(c.hosts)
	}
	victims = slices.DeleteFunc(victims, func(h *host) bool { return h.down || c.twinned(h.name) })
	if len(victims) == 0 || !c.mayKill(victims...) {
		return nil
	}
	for _, h := range victims {
		c.kill(h)
		c.readdress(h)
	}
	return func() {
		for _, h := range victims {
			c.start(h)
		}
	}
}

// replaceMachine starts a node with an empty disk at another address. The former machine is gone.
func (n *nemesis) replaceMachine() func() {
	h := n.c.expendable()
	if h == nil {
		return nil
	}
	n.c.kill(h)
	h.wipe()
	n.c.readdress(h)
	return func() { n.c.start(h) }
}

// twin starts a second process under the name of a node, or two under a new name. The first one is
// often cut off, so that the second does not find it.
func (n *nemesis) twin() func() {
	c, spares := n.c, n.c.spares()
	first := c.expendable()
	switch {
	case len(spares) > 1 && c.w.chance(0.3):
		first = spares[1]
		c.join(first)
	case len(spares) == 0 || first == nil || !first.answers():
		return nil
	case c.w.chance(0.7):
		inside := map[int]bool{first.id: true, c.anyHost().id: c.w.chance(0.5)}
		inside[spares[0].id] = false
		keep := c.w.between(gossip.HolderPatience, 2*gossip.HolderPatience)
		c.net.part(first.id, spares[0].id, keep)
		c.net.isolate(inside, len(c.hosts), true, true)
	}
	second := spares[0]
	second.name = first.name
	for _, s := range second.seats {
		s.lost, s.wiped = true, true
	}
	c.situations[nodeTwins]++
	c.start(second)
	return c.net.heal
}
