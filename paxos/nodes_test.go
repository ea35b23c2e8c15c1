package paxos

import (
	"fmt"
	"slices"
	"strconv"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn/metadata"
)

// A group whose members change runs on named hosts. The name of a host is its number, which need
// not be that of its replica. Each host has its own metadata, which can be far behind.

// entries is what the metadata of a host says about the group.
type entries struct {
	served  bool
	epoch   Epoch
	members []string
	// plan counts the plans, of which the last one wants these members and this leader.
	plan   int
	wanted []string
	leader string
}

// merge takes the later version of each entry of the metadata, and reports whether one is new.
func (f *entries) merge(other *entries) (news bool) {
	if other.served && (!f.served || other.epoch > f.epoch) {
		f.served, f.epoch, f.members, news = true, other.epoch, other.members, true
	}
	if other.plan > f.plan {
		f.plan, f.wanted, f.leader, news = other.plan, other.wanted, other.leader, true
	}
	return news
}

// told returns what a node tells its replica.
func (f *entries) told() (Past, Metadata) {
	return Past{Served: f.served, Epoch: f.epoch},
		Metadata{Members: f.members, Next: metadata.Step(f.members, f.wanted, nil), Wanted: f.wanted, Leader: f.leader}
}

// newNamedGroup returns hosts of which the first ones are the members.
func newNamedGroup(hosts, members int, seed int64, timing Timing, limits Limits) *group {
	g := newGroup(hosts, seed, timing, limits)
	g.nameHosts(members)
	return g
}

func (g *group) nameHosts(members int) {
	g.named = true
	for _, h := range g.hosts {
		h.entries.members = namesOf(g.hosts[:members])
	}
}

func namesOf(hosts []*host) (names []string) {
	for _, h := range hosts {
		names = append(names, h.name())
	}
	return names
}

func (h *host) name() string { return strconv.Itoa(int(h.id)) }

// number returns the replica number of a host that runs.
func (h *host) number() ReplicaID { return h.core.cfg.Self }

func (g *group) hostNamed(name string) *host {
	id, _ := strconv.Atoi(name)
	return g.hosts[id]
}

// addressed reports whether a host gets an envelope of another one.
func (g *group) addressed(from *host, e *Envelope, to *host) bool {
	if e.To == Everyone {
		return !g.named || slices.Contains(from.core.conf.names, to.name())
	}
	return g.receiver(from, e) == to.id
}

// receiver returns the host that gets an envelope, or Everyone.
func (g *group) receiver(from *host, e *Envelope) ReplicaID {
	switch {
	case !g.named || e.To == Everyone:
		return e.To
	case e.To == Guest:
		return g.hostNamed(e.Node).id
	}
	return g.hostNamed(from.core.conf.names[e.To]).id
}

// fromMember reports whether a packet comes from the address of its sender. An offload checks that.
func (g *group) fromMember(h *host, p packet) bool {
	return !g.named || slices.Index(h.core.conf.names, g.hosts[p.from].name()) == int(p.frame.Sender)
}

// tend starts the replica of a host, if its node would.
func (g *group) tend(h *host) {
	f, name := &h.entries, h.name()
	if h.core == nil && (h.disk.Formation.DiskID != 0 || slices.Contains(f.members, name) ||
		f.served && slices.Contains(metadata.Learners(f.members, f.wanted), name)) {
		g.start(h)
	}
}

// inform gives metadata to a host, which tells its replica.
func (g *group) inform(h *host, news *entries) {
	if h.entries.merge(news) && h.core != nil {
		h.core.SetMetadata(h.entries.told())
		g.carryOut(h)
	}
}

// newestEntries returns what all hosts know together.
func (g *group) newestEntries() entries {
	all := g.hosts[0].entries
	for _, h := range g.hosts {
		all.merge(&h.entries)
	}
	return all
}

// carryOutMembers publishes members, or deletes a replica. It reports whether the core has ended.
func (g *group) carryOutMembers(h *host, r *Ready) bool {
	if r.Left {
		g.auditor.left(h)
		g.say("%d deletes its replica", h.id)
		g.wipe(h)
		return true
	}
	if m := r.Members; m != nil && m.Publish && h.entries.merge(&entries{served: true, epoch: m.Epoch, members: m.Names}) {
		g.auditor.published(h, m)
		g.say("%d publishes configuration %s of %v", h.id, epochName(m.Epoch), m.Names)
		h.core.SetMetadata(h.entries.told())
	}
	return false
}

// journalIsComplete reports whether the journal of a host would count as complete after a kill. A
// journal knows nothing of promises and members.
func (g *group) journalIsComplete(h *host) bool {
	j := &h.journal
	if g.durability == journaled && slices.ContainsFunc(j.waiting, func(r written) bool { return r.Enter != nil }) {
		return !j.replaced()
	}
	return g.durability != inMemory && j.disk.begun && !j.disk.incomplete
}

// view returns that of the last enter record.
func (j *journal) view() View {
	for _, r := range slices.Backward(j.waiting) {
		if r.Enter != nil {
			return r.Enter.View
		}
	}
	return j.disk.entered
}

// losePower ends the process of a host, and what its disk did not hold. A replica that waits for
// its disk loses nothing by that.
func (g *group) losePower(h *host) {
	if g.durability == journalOnDisk {
		g.kill(h)
	} else {
		g.cutPower(h)
	}
}

// changeIn returns the change of members in an entry, or nil.
func changeIn(body []byte) *reconfigure {
	var b Batch
	r := new(reconfigure)
	if DecodeBatch(body, &b) != nil || len(b.Reconfigure) == 0 || wire.DecodeValue(b.Reconfigure, r) != nil {
		return nil
	}
	return r
}

// epochName formats an epoch: its configuration, and the generation unless it is the first.
func epochName(e Epoch) string {
	if g := e.Generation(); g > 0 {
		return fmt.Sprintf("%d.c%d", g, e.Configuration())
	}
	return fmt.Sprintf("c%d", e.Configuration())
}

// membership describes the members of a named host, and what their change waits for.
func (h *host) membership() (s string) {
	if names := h.core.conf.names; names != nil {
		s = fmt.Sprintf("; members %v", names)
	}
	if change := h.core.Change(); change.Waits != WaitsForNothing {
		s += fmt.Sprintf("; waits for %v", change.Waits)
	}
	return s
}
