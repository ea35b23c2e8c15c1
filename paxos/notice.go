package paxos

import (
	"cmp"
	"slices"

	"github.com/anodekv/anode/internal/wire"
)

// Replica numbers mean something only within one configuration. So all that a change of members
// needs to know about others travels in notices, which go from name to name. A notice describes its
// sender, and binds it to nothing.

// notice is the body of [wire.KindNotice]. The header has the promised view and the chosen op.
type notice struct {
	// Ask: the receiver answers with a notice of its own.
	Ask bool
	// Names are the members of the sender's configuration. A learner has none.
	Names     []string
	Formation Formation
	Vector    []Incarnation
	Status    Status
	Level     wire.Level
	// HasLog: the log up to the chosen op can be copied. Source: it is also that of a member, whose
	// promised view is at least the one in which these ops were chosen.
	HasLog, Source bool
	// Established: the sender leads, and a majority holds the log with which its view began.
	Established bool
	// Ready: the sender is in step, and can be named for the next configuration.
	Ready bool
	// Withdraws is a nonce of a learner that is no longer wanted. A leader repeats it in Releases
	// if it has not named the learner, and does not want to.
	Withdraws, Releases uint64
	// Size is about that of the snapshot that the receiver copies from the sender, or 0.
	Size int64
	// Doubts is a nonce of a replica that does not know in which view its entries were chosen. A
	// member repeats it in Vouches if it has its state, and its log does not end with a change.
	Doubts, Vouches uint64
	// Name is that of the sender's node. The receiver may still know its address as another node's.
	Name string
}

var noticeBody = wire.Define[notice](wire.KindNotice)

// valid reports whether a notice can describe a replica on the node from.
func (n *notice) valid(from string) bool {
	if len(n.Names) == 0 {
		return n.Formation.Stage == Unformed
	}
	m, ok := membersNamed(n.Names, from)
	return ok && n.Formation.valid(&m) && len(n.Vector) == m.size()
}

// contact is what a replica knows about the replica on another node.
type contact struct {
	name string
	// notice is its last one, and view, chosen and incarnation are from its last header.
	notice
	view        View
	chosen      Op
	incarnation Incarnation
	// heard is when it last sent something, or 0. nudgeAt is when a frame of another configuration
	// may be answered again.
	heard, nudgeAt Time
}

// maxContacts bounds the nodes that a replica remembers.
const maxContacts = 4 * wire.MaxReplicas

// guests are the replicas that this one knows by name.
type guests struct {
	cfg    *Config
	strain *strain // lengthens the timeouts

	contacts []*contact
	pollAt   Time
	news     bool // a notice has arrived
	// readers copy the chosen entries. The tracker has them after the members, in the same order.
	readers []reader
	// publishedAt is when this replica learned of the published members, or 0 at its start.
	publishedAt Time
}

// reader is a replica that copies chosen entries from this one.
type reader struct {
	name        string
	incarnation Incarnation
	at          Time // of its last request
}

// takeNews reports whether a notice has arrived since the last call, or a poll is due.
func (g *guests) takeNews(now Time) bool {
	news := g.news
	g.news = false
	return news || now >= g.pollAt
}

// find returns the contact with a name, or nil.
func (g *guests) find(name string) *contact {
	for _, k := range g.contacts {
		if k.name == name {
			return k
		}
	}
	return nil
}

// add is like find, but makes the contact, if need be in place of the one that was heard first.
func (g *guests) add(name string) *contact {
	k := g.find(name)
	switch {
	case k != nil:
	case len(g.contacts) < maxContacts:
		k = &contact{name: name}
		g.contacts = append(g.contacts, k)
	default:
		k = slices.MinFunc(g.contacts, func(a, b *contact) int { return cmp.Compare(a.heard, b.heard) })
		*k = contact{name: name}
	}
	return k
}

// readerOf returns the place of a reader, or -1.
func (g *guests) readerOf(name string) int {
	return slices.IndexFunc(g.readers, func(r reader) bool { return r.name == name })
}

// read records a request, and returns the place of its sender. isNew: what was sent to this place
// before was for another replica, or for an earlier incarnation.
func (g *guests) read(now Time, name string, incarnation Incarnation) (i int, isNew bool) {
	if i = g.readerOf(name); i < 0 && len(g.readers) < wire.MaxReplicas {
		i, g.readers = len(g.readers), append(g.readers, reader{})
	} else if i < 0 {
		i = g.readerOf(slices.MinFunc(g.readers, func(a, b reader) int { return cmp.Compare(a.at, b.at) }).name)
	}
	was := g.readers[i]
	g.readers[i] = reader{name, incarnation, now}
	return i, was.name != name || was.incarnation != incarnation
}

// passed reports whether some election timeouts have passed since a time.
func (g *guests) passed(now, since Time, elections Duration) bool {
	return g.strain.overdue(now, since, elections*g.cfg.Timing.Election, g.cfg.Timing.Election)
}

// recent returns the contact with a name if it was heard within an election timeout, or nil.
func (g *guests) recent(now Time, name string) *contact {
	if k := g.find(name); k != nil && k.heard != 0 && !g.passed(now, k.heard, 1) {
		return k
	}
	return nil
}

// doWithout reports whether a replica leads published members, or later ones, that have the state
// and do not include this replica.
func (g *guests) doWithout(now Time) bool {
	return slices.ContainsFunc(g.contacts, func(k *contact) bool {
		return k.Established && k.Formation.Epoch >= g.cfg.Past.Epoch && !slices.Contains(k.Names, g.cfg.Name) && g.recent(now, k.name) != nil
	})
}

// lackLog reports whether all other published members answer, and have no log of that
// configuration.
//
// Their notices must be younger than the publication. The metadata can overtake them, and a notice
// from before its sender has entered would make a named disk give up its place. One election
// timeout is the age of a recent notice, and the other one is for its way.
func (g *guests) lackLog(now Time) bool {
	mayHaveLog := func(name string) bool {
		k := g.recent(now, name)
		return name != g.cfg.Name && (k == nil || k.Source && k.Formation.Epoch >= g.cfg.Past.Epoch)
	}
	return (g.publishedAt == 0 || g.passed(now, g.publishedAt, 2)) && !slices.ContainsFunc(g.cfg.Metadata.Members, mayHaveLog)
}

// guestHandlers are those for messages whose sender is [Guest].
var guestHandlers = map[wire.Kind]func(*Core, *Message){
	wire.KindNotice:   withBody(noticeBody.Decode, (*Core).stepNotice),
	wire.KindFetch:    withBody(fetchBody.Decode, (*Core).stepFetchChosen),
	wire.KindEntries:  withBody(entriesBody.Decode, (*Core).stepChosenEntries),
	wire.KindSnapshot: withBody(snapshotBody.DecodeShared, (*Core).stepChosenSnapshot),
}

// stepForeign handles the messages of guests. A member of another configuration gets a notice, so
// that the one of the two that is behind finds out.
func (c *Core) stepForeign(m *Message) {
	handle, known := guestHandlers[m.Kind]
	theirs, own := m.View.Epoch(), c.formation.Epoch
	switch {
	case m.From == "" || m.From == c.cfg.Name || m.Sender == Guest && !known:
		c.ignore(IgnoredUnknownSender)
	case m.View-theirs.First() > maxView:
		c.ignore(IgnoredMalformed)
	case m.Sender == Guest:
		handle(c, m)
	case theirs.Configuration() == 0 && own.Configuration() == 0: // it may not know notices
		c.ignore(IgnoredUnknownSender)
	default:
		if theirs < own {
			c.ignore(IgnoredOldEpoch)
		} else {
			c.ignore(IgnoredFutureEpoch)
		}
		if k := c.guests.add(m.From); c.now >= k.nudgeAt {
			k.nudgeAt = c.now.Add(c.cfg.Timing.Heartbeat)
			c.ask([]string{m.From})
		}
	}
}

// sendGuest queues a frame for the replica on a node.
func (c *Core) sendGuest(node string, f wire.Frame) {
	f.Cluster, f.Shard, f.Sender, f.Incarnation = c.cfg.Cluster, c.cfg.Group, Guest, c.incarnation
	c.out.Send = append(c.out.Send, Envelope{To: Guest, Frame: f, Node: node})
}

// guestAt returns the node of a receiver that is no member: the source of this replica's copy for
// [Guest], and otherwise a reader.
func (c *Core) guestAt(to ReplicaID) string {
	if to == Guest {
		return c.learning.source
	}
	return c.guests.readers[int(to)-c.members.size()].name
}

// hasLog reports whether the log and the state machine are those of this replica's generation.
func (c *Core) hasLog() bool {
	return c.status.hasState() || c.recovery.hasLog() || c.status == Learning
}

// ownNotice describes this replica to the one on a node.
func (c *Core) ownNotice(to string) notice {
	n := notice{
		Names: c.conf.names, Formation: c.formation, Vector: c.vector, Status: c.status, Level: c.level.applied,
		HasLog: c.hasLog(), Source: c.hasLog() && c.status != Learning && c.lastNormal.Epoch() == c.formation.Epoch,
		Established: c.leads() && c.lead.established && !c.lead.silent, Withdraws: c.learning.withdraws,
		Doubts: c.learning.doubts, Name: c.cfg.Name,
	}
	if k := c.guests.find(to); k != nil && k.Doubts != 0 && c.status.hasState() && c.conf.lastChange(&c.log) == nil {
		n.Vouches = k.Doubts
	}
	if i := c.guests.readerOf(to); i >= 0 {
		n.Size = int64(c.followers.snapshotSize(ReplicaID(c.members.size() + i)))
	}
	return n
}

func (c *Core) sendNotice(to string, n *notice) {
	c.sendGuest(to, frame(wire.KindNotice, c.promised, c.log.last(), c.log.chosen, noticeBody.Append(nil, n)))
}

// ask sends a notice to the other nodes in some lists, and asks for theirs.
func (c *Core) ask(lists ...[]string) {
	for _, name := range slices.Compact(slices.Sorted(slices.Values(slices.Concat(lists...)))) {
		if name != c.cfg.Name {
			n := c.ownNotice(name)
			n.Ask = true
			c.sendNotice(name, &n)
		}
	}
}

// pollGuests asks the nodes in some lists, once for each heartbeat.
func (c *Core) pollGuests(lists ...[]string) {
	if c.now >= c.guests.pollAt {
		c.guests.pollAt = c.now.Add(c.cfg.Timing.Heartbeat)
		c.ask(lists...)
	}
}

// stepNotice records what another replica says about itself. The next Ready acts on it.
func (c *Core) stepNotice(m *Message, n *notice) {
	switch {
	case n.Name != m.From:
		c.ignore(IgnoredUnknownSender)
		return
	case !n.valid(m.From) || m.View.Epoch() != n.Formation.Epoch:
		c.ignore(IgnoredMalformed)
		return
	case layoutsDiffer(n.Formation.Layout, c.cfg.Layout):
		c.ignore(IgnoredOtherLayout)
		return
	}
	k := c.guests.add(m.From)
	if n.Ask { // only answers tell that
		n.Ready = k.Ready && n.Withdraws == 0 && m.Incarnation == k.incarnation && n.Formation.DiskID == k.Formation.DiskID
	}
	k.notice, k.view, k.chosen, k.incarnation, k.heard = *n, m.View, m.Chosen, m.Incarnation, c.now
	c.guests.news = true
	c.conf.noteLater(c.now, k)
	c.noteSource(k)
	if !n.Ask {
		return
	}
	answer := c.ownNotice(m.From)
	answer.Ready = c.offer(k)
	if c.serving() && !c.pause.active() && !slices.Contains(c.cfg.Metadata.Next, m.From) {
		answer.Releases = n.Withdraws
	}
	c.sendNotice(m.From, &answer)
}

// offer reports whether a leader may name this replica, or transfer the leadership to it.
func (c *Core) offer(to *contact) bool {
	if c.conf.learner() {
		ready := c.learnerReady() && c.conf.wanted()
		if ready && to.Established {
			c.learning.offered = max(c.learning.offered, to.view)
		}
		return ready && to.Established
	}
	return c.follows() && to.view == c.lastNormal && !c.journal.lags && !c.xfer.active() &&
		c.log.last()+Op(c.cfg.Limits.Window) >= to.chosen
}
