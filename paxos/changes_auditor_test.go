package paxos

import "slices"

// changeAudit is what the auditor knows about changes of members. With them, replicas of several
// configurations and generations run at the same time. All configurations of a generation share
// one ledger.
type changeAudit struct {
	// before has the state that precedes each state, by their digests, across generations.
	before map[uint64]uint64
	// kept is the last state that must never be lost: f+1 disks have held it, or a replica had it
	// when an operator accepted a loss. An operator who decides among faults resets it.
	kept toy
	// members has those of each epoch that has served, and entries the hosts that have entered it.
	members map[Epoch][]string
	entries map[Epoch][]ReplicaID
	// forced has the epochs that an operator has published.
	forced map[Epoch]bool
	// counts has how often things have happened.
	counts map[string]int
}

func newChangeAudit() changeAudit {
	return changeAudit{
		before: map[uint64]uint64{}, members: map[Epoch][]string{}, entries: map[Epoch][]ReplicaID{},
		forced: map[Epoch]bool{}, counts: map[string]int{},
	}
}

// follows reports whether a state comes from an earlier one, or is that one.
func (c *changeAudit) follows(state, earlier uint64) bool {
	for ok := true; ok && state != earlier; {
		state, ok = c.before[state]
	}
	return state == earlier
}

// steppedInChange checks a named replica, and reports whether the usual checks do not apply.
func (a *auditor) steppedInChange(h *host, s State, was *sighting) bool {
	c := h.core
	if c.ended || !s.Status.hasState() {
		return true
	}
	if was.status == Learning || was.lastNormal.Epoch() != s.Epoch {
		was.status, was.chosen = Recovering, 0
	}
	if s.Epoch.Generation() < a.epoch.Generation() {
		return true
	}
	for op := max(s.Base, min(was.last, s.Last-1)); op+1 < s.Last; op++ {
		a.demand(c.conf.changeAt(&c.log, op+1) == nil, "replica %d: an entry follows the change of members at op %d", h.id, opName(op+1))
	}
	if op := min(c.DiskOp(), a.top()); op > max(a.changes.kept.applied, a.base()) && a.g.durability != inMemory {
		a.changes.kept = toy{applied: op, digest: a.digests[op-a.base()]}
	}
	return false
}

// choseInChange records an entry that a named replica has applied, and reports whether it does not
// belong into the ledger. A replica that carries its copy to another generation applies entries
// that may not be chosen.
func (a *auditor) choseInChange(h *host, e Entry) bool {
	a.changes.before[h.digest] = h.previous
	if h.core.HoldsCopy() && e.Op.Generation() < h.core.generation() {
		return true
	}
	if r := changeIn(e.Body); r != nil && h.core.status.hasState() {
		a.demand(h.core.formation.Epoch > r.Origin.View.Epoch(), "replica %d: applies the change of members in the old configuration", h.id)
	}
	return false
}

// checkKept checks that a replica that begins to serve has lost nothing that must be kept. It
// returns false if its generation has ended.
func (a *auditor) checkKept(h *host) bool {
	kept := &a.changes.kept
	if h.core.generation() < a.epoch.Generation() {
		a.demand(false, "replica %d: serves in generation %d, and generation %d has begun", h.id, h.core.generation(), a.epoch.Generation())
		return false
	}
	a.demand(kept.applied >= a.base() || a.changes.follows(h.digest, kept.digest),
		"replica %d: serves without op %d of generation %d, which had to be kept", h.id, opName(kept.applied), kept.applied.Generation())
	return true
}

// persistedInChange checks the promise of a named replica, and reports whether the usual checks do
// not apply.
func (a *auditor) persistedInChange(h *host, p *Promise) bool {
	was, is, audit := &h.disk.Formation, &p.Formation, &a.changes
	if is.Stage == Served {
		names, ok := audit.members[is.Epoch]
		a.demand(!ok || slices.Equal(names, p.Names), "replica %d: configuration %s is %v, and was %v", h.id, epochName(is.Epoch), p.Names, names)
		audit.members[is.Epoch] = p.Names
	}
	if p.Entered != h.disk.Entered && p.Entered.Op != 0 {
		entries := audit.entries[is.Epoch]
		a.demand(!slices.Contains(entries, h.id), "replica %d: enters configuration %s a second time", h.id, epochName(is.Epoch))
		a.demand(is.bootstrapNode(p.Replica, is.DiskID), "replica %d: enters with a disk that is not named", h.id)
		audit.entries[is.Epoch] = append(entries, h.id)
		if entries == nil {
			audit.counts[stepName(len(h.disk.Names), len(p.Names))]++
		}
		return true
	}
	return was.DiskID != is.DiskID && was.Epoch.Configuration() != is.Epoch.Configuration() || h.disk.Replica == Guest ||
		was.Stage == Served && is.Stage != Served || was.Stage == Served && is.DiskID != was.DiskID
}

func stepName(from, to int) string { return string(rune('0'+from)) + "->" + string(rune('0'+to)) }

// published checks that a majority has entered a configuration before the metadata has it.
func (a *auditor) published(h *host, m *Membership) {
	entries, begun := a.changes.entries[m.Epoch]
	a.demand(!begun || a.changes.forced[m.Epoch] || len(entries) > len(m.Names)/2 || a.g.withState(m) > len(m.Names)/2,
		"replica %d: publishes %v, of which only %v have entered", h.id, m.Names, entries)
}

// withState counts the replicas that have the state of a configuration.
func (g *group) withState(m *Membership) (n int) {
	for _, name := range m.Names {
		if h := g.hostNamed(name); h.disk.Formation.Stage == Served && h.disk.Formation.Epoch == m.Epoch {
			n++
		}
	}
	return n
}

// left checks a replica that is deleted. The latest members must not count on it.
func (a *auditor) left(h *host) {
	if a.changes.counts["replicas deleted"]++; h.disk.Replica == Guest {
		a.changes.counts["learners deleted"]++
	}
	published := a.g.newestEntries().epoch
	for _, other := range a.g.hosts {
		f := &other.disk.Formation
		a.demand(f.Stage != Served || f.Epoch < published || f.Epoch.Generation() < a.epoch.Generation() ||
			!slices.Contains(f.Members, h.disk.Formation.DiskID), "replica %d: is deleted, and %d counts on its disk", h.id, other.id)
	}
}
