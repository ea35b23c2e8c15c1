package paxos

import (
	"math"
	"slices"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/paxos/times"
)

// A learner copies the state of a group before it becomes a member, so that the change need not
// wait for that. It fetches a snapshot and chosen entries, and writes them to its journal. Chosen
// entries are the same in all views and configurations of a generation, so any member is a good
// source. The learner counts in no quorum, and records no proposal.
//
// A member that is named for the next configuration and lacks a part of the log copies it in the
// same way, see enter.go.

// learning is the state of a replica that copies chosen entries.
type learning struct {
	source string
	// asked: an answer of the source is due. Otherwise the next request leaves at askAt.
	asked bool
	askAt Time
	// inStepAt is when the log last had all that the source knew to be chosen, or 0. snapshot is
	// the op of the last snapshot, and copied its size.
	inStepAt Time
	snapshot Op
	copied   int64
	// view is the highest one that a source has promised. vouched: no op of the log was chosen in a
	// later view. That is not known after a restart. doubts is then the nonce of its notices, and
	// doubtedAt is since when all members answer without vouching.
	view      View
	vouched   bool
	doubts    uint64
	doubtedAt Time
	// offered is the highest view whose leader was told that this learner is ready. withdraws is
	// that of its notices.
	offered   View
	withdraws uint64
}

// askForView is the work of a replica that has restarted with entries from beyond the change, and
// does not know in which view they were chosen. f+1 of the 2f other members have chosen each. So of
// any f that have their state and answer now, one has promised that view or a later one. If none of
// their logs ends with a change, the entries are also all of this configuration.
func (l *learning) askForView(later *laterConfiguration, g *guests) {
	if l.doubts == 0 {
		l.doubts = g.cfg.Rand.Uint64() | 1
	}
	answers, view := 0, l.view
	for _, name := range later.names {
		if k := g.find(name); k != nil && k.Vouches == l.doubts && k.Formation.Epoch == later.formation.Epoch {
			answers, view = answers+1, max(view, k.view)
		}
	}
	if m, _ := membersNamed(later.names, g.cfg.Name); answers >= m.mayFail() {
		l.view, l.vouched = view, true
	}
}

// nobodyVouches reports whether a replica has asked long enough for the view of its entries. All
// other members answer, and too many of them have lost their state. beyond: it has entries from
// beyond the change.
func (l *learning) nobodyVouches(now Time, beyond bool, members []string, g *guests) bool {
	silent := func(name string) bool { return name != g.cfg.Name && g.recent(now, name) == nil }
	if l.doubtedAt == 0 || !beyond || slices.ContainsFunc(members, silent) {
		l.doubtedAt = now
	}
	return g.passed(now, l.doubtedAt, times.LaterElections)
}

// prefers reports whether k is a better source than another one for a log that is chosen up to an
// op.
func (l *learning) prefers(k, than *contact, chosen Op, hasSnapshot bool) bool {
	current := func(k *contact) bool {
		return k.name == l.source && (k.chosen > chosen || k.Established)
	}
	switch {
	case current(k) != current(than) && (hasSnapshot || k.Established == than.Established):
		return current(k)
	case k.Formation.Epoch != than.Formation.Epoch:
		return k.Formation.Epoch > than.Formation.Epoch
	case k.Established != than.Established:
		return k.Established
	}
	return k.chosen > than.chosen
}

// describe returns the progress of a learner. source is nil if it is silent.
func (l *learning) describe(ready bool, source *contact, xfer *receiver) Change {
	out := Change{Waits: WaitsForCopy, Learner: true, Ready: ready, Copied: l.copied, Total: l.copied}
	if xfer.hasSnapshot() {
		if out.Copied, out.Total = xfer.snapshotBytes(), 0; source != nil && source.Size > 0 {
			out.Total = max(source.Size, out.Copied)
		}
	}
	switch {
	case l.withdraws != 0:
		out.Waits = WaitsForRelease
	case source == nil || out.Ready:
		out.Waits = WaitsForLeader
	}
	return out
}

// copiesChosen reports whether this replica takes no part in its configuration, if it has one.
func (c *Core) copiesChosen() bool {
	return c.status == Learning || c.xfer.runs(Learn) && c.conf.later.known()
}

// generation returns that of this replica's log.
func (c *Core) generation() wire.Generation { return c.formation.Epoch.Generation() }

// bootLearner continues with the chosen part of a journal of the same generation.
//
// The journal has the first view of the first configuration. No learner becomes a member of that
// one, so its log is never taken for one that a member has acknowledged.
func (c *Core) bootLearner() {
	if c.formation.DiskID == 0 {
		c.formation.DiskID = c.cfg.Rand.Uint64() | 1
		c.save()
	}
	c.emptyLog()
	if s := c.cfg.Saved; s != nil && s.View.Epoch().Generation() == c.generation() && s.Chosen > c.log.base {
		c.loadChosen(s)
	}
	c.status, c.lastNormal = Learning, c.generation().Epoch().First()
}

// loadChosen takes over the part of a saved log that is known to be chosen.
func (c *Core) loadChosen(s *SavedState) {
	c.log = newLog(s.Base, slices.Clip(s.Bodies[:s.Chosen-s.Base]), &c.cfg.Limits)
	for c.log.chosen = s.Chosen; c.log.delivered < s.Applied; {
		c.log.deliver()
	}
	c.journal.recordState(s.Chosen, Continued)
}

// learnerReady reports whether this learner could enter a configuration in a round trip and a
// write.
func (c *Core) learnerReady() bool {
	l := &c.learning
	return l.inStepAt != 0 && !c.missed(l.inStepAt, c.cfg.Timing.Election) && !c.journal.lags && c.heldOnDisk() >= l.snapshot
}

// noteSource acts on a notice as a replica that copies chosen entries. A learner begins again in a
// new generation. It ends when it is no longer wanted, and a leader knows that. Until then, the log
// may name its disk.
func (c *Core) noteSource(k *contact) {
	l, theirs := &c.learning, k.Formation.Epoch
	switch {
	case c.status != Learning:
	case c.conf.learner() && k.Established && theirs.Generation() > c.generation():
		c.formation.Epoch, c.promised = theirs, theirs.First()
		c.end(Learning)
	case theirs.Generation() != c.generation():
	case l.withdraws != 0 && k.Releases == l.withdraws && k.view >= l.offered && !c.conf.wanted() && !c.conf.later.lists(c.cfg.Name) &&
		!slices.Contains(k.Names, c.cfg.Name):
		c.leaveGroup()
	case k.Source && k.chosen >= c.log.chosen:
		l.view, l.vouched = max(l.view, k.view), true
	}
}

// learn is the work of a learner that no configuration has named.
func (c *Core) learn() {
	if l := &c.learning; c.conf.wanted() {
		l.withdraws = 0
	} else if l.withdraws == 0 {
		l.withdraws = c.cfg.Rand.Uint64() | 1
	}
	c.copyChosen(c.pickSource(0))
}

// pickSource returns the member from which to copy the log up to an op at least, or nil. A leader
// is best, because it keeps its log for the copy. A part of a snapshot is of use only with its
// source. The source of a rejected snapshot comes last.
func (c *Core) pickSource(need Op) (best *contact) {
	for _, k := range c.guests.contacts {
		switch {
		case !k.Source || k.chosen < need || k.Formation.Epoch.Generation() != c.generation():
		case !c.KnowsLevel(k.Level):
			c.level.unknown = k.Level
		case k.name == c.learning.source && c.xfer.hasSnapshot() && c.conf.learner() && !c.missed(k.heard, times.SnapshotElections*c.cfg.Timing.Election):
			return k
		case c.guests.recent(c.now, k.name) == nil, best != nil && c.xfer.distrusts(k.name):
		case best == nil, c.xfer.distrusts(best.name), c.learning.prefers(k, best, c.log.chosen, c.xfer.hasSnapshot()):
			best = k
		}
	}
	return best
}

// copyChosen asks a source for the next chosen entries when that is due.
func (c *Core) copyChosen(from *contact) {
	l := &c.learning
	if from == nil || c.level.unknown != 0 {
		return
	}
	if c.conf.learner() && c.space.short(c.now) { // no majority needs it yet
		return
	}
	if from.name != l.source || !c.xfer.runs(Learn) {
		c.xfer.reset()
		c.beginCopy()
		l.source, l.asked, l.askAt = from.name, false, 0
	}
	switch {
	case l.asked:
		c.resendFetch()
	case c.now >= l.askAt || !c.xfer.reaches(from.chosen):
		l.asked = true
		c.fetch()
	}
}

func (c *Core) beginCopy() {
	c.xfer.begin(Learn, Guest, c.formation.Epoch.First(), c.log.chosen, math.MaxUint64, &c.cfg.Timing)
}

// stepFetchChosen answers a request for chosen entries, in any view and status. An answer without
// entries shows the reader that it has all.
func (c *Core) stepFetchChosen(m *Message, f *Fetch) {
	if f.Purpose != Learn || !c.hasLog() || m.View.Epoch().Generation() != c.generation() {
		c.ignore(IgnoredWrongStatus)
		return
	}
	if f.Node != "" && f.Node != c.cfg.Name {
		c.ignore(IgnoredUnknownSender)
		return
	}
	i, isNew := c.guests.read(c.now, m.From, m.Incarnation)
	to, log := ReplicaID(c.members.size()+i), c.log.chosenPart()
	if isNew {
		c.followers.addReader(to)
	}
	c.rooms[to] = f.Room
	c.followers.learned(c.now, to, m.Op, &c.log)
	if f.At != 0 || m.Op < log.oldest() {
		c.answerFetch(to, m.Op, f)
		return
	}
	burst, ok := c.followers.fetchBurst(c.now, to, min(m.Op, log.chosen), &log)
	if !ok {
		c.ignore(IgnoredArriving)
		return
	}
	if burst == nil {
		burst = []Entries{{}}
	}
	c.sendBurst(to, Learn, m.Op, burst)
}

// fromChosenSource reports whether a message is a part of the copy, and notes what its header says.
func (c *Core) fromChosenSource(m *Message, purpose Purpose) bool {
	l, k := &c.learning, c.guests.find(m.From)
	if purpose != Learn || !c.xfer.runs(Learn) || m.From != l.source || k == nil || m.View.Epoch().Generation() != c.generation() {
		c.ignore(IgnoredWrongStatus)
		return false
	}
	k.heard, k.chosen, l.view = c.now, m.Chosen, max(l.view, m.View)
	return true
}

func (c *Core) stepChosenEntries(m *Message, e *Entries) {
	if !c.fromChosenSource(m, e.Purpose) || c.xfer.hasSnapshot() && c.status == Learning {
		return
	}
	if len(e.Bodies) > 0 {
		a := c.xfer.addEntries(c.now, m, e, &c.cfg.Timing)
		if a == outOfOrder {
			c.ignore(IgnoredGap)
			return
		}
		if c.presence.copied += uint64(len(m.Body)); a == taken && !c.xfer.reaches(m.Chosen) {
			return
		}
	}
	if c.xfer.reaches(m.Chosen) {
		c.learning.inStepAt = c.now
	}
	c.takeChosen()
}

func (c *Core) stepChosenSnapshot(m *Message, b *SnapshotChunk) {
	switch {
	case !c.fromChosenSource(m, b.Purpose):
	case c.xfer.beginsAgain(m, b) && !c.guests.find(m.From).Established:
		// Only a leader can let writers wait for a copy. Without a part, the choice is free again.
		c.xfer.dropSnapshot()
	case c.xfer.addChunk(c.now, m, b, &c.log, &c.chunks, &c.cfg.Timing) == takenLast:
		c.learning.asked = true
		c.fetch()
	}
}

// takeChosen moves what was copied into the log, at the end of a burst or of a snapshot. A member
// does so only when it has all that it needs. Until then it can return to its configuration.
func (c *Core) takeChosen() {
	l := &c.learning
	l.asked, l.askAt = false, c.now.Add(c.cfg.Timing.Heartbeat/4)
	switch from := c.rescueFrom(); {
	case !c.xfer.reaches(c.log.chosen + 1):
		return
	case c.status == Learning:
	case c.conf.named() && c.xfer.reaches(c.conf.later.start()):
		c.withdraw()
	case from != nil && c.xfer.reaches(from.chosen):
		c.dropUnchosen()
	default:
		return
	}
	copied := c.xfer.snapshotBytes()
	if x, snapshot := c.xfer.finish(0); snapshot != 0 {
		c.restoreSnapshot(snapshot, x.bodies)
		l.snapshot, l.copied, l.inStepAt = snapshot, copied, 0
	} else {
		c.log.bodies = append(c.log.bodies, x.bodies...)
	}
	c.log.chosen, l.vouched = c.log.last(), true
	if c.status != Learning {
		c.carried = carriedCopy{}
		c.keepLog(c.log, c.journal)
		return
	}
	c.beginCopy()
}
