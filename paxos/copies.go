package paxos

import (
	"cmp"
	"math/bits"

	"github.com/anodekv/anode/paxos/ir"
)

// A new epoch that begins with data. When more than f replicas have lost their state, a replica
// that did not restart may still hold a copy of it. If an operator accepts the loss, the group
// continues from the best copy.
//
// The decision names the source, the replica whose copy is used. Every replica that holds a copy
// keeps it in the new epoch. The group forms as at its first start, in two rounds with all n
// replicas. No group forms before all replicas follow the same decision, so two decisions at the
// same time do no harm.
//
// After a power loss, up to f replicas may be missing. The decision then names them, and the group
// forms without them; see decision.go for why that loses nothing more. Two such decisions can have
// different participants. Any two sets of participants have a replica in common, and what holds for
// all of them holds for that one: as soon as it is Formed, it follows another decision only if a
// participant of its own attempt does. So at most one attempt succeeds.
//
// Then the source opens the epoch alone, with its copy as the state after the epoch's first op. The
// others have acknowledged nothing in this epoch. They install the leader's log, and count in no
// quorum before that. So only replicas that hold the source's copy can choose an op, and every
// majority of votes contains one of them.
//
// Transactions that were decided on the fast path may be in no log, see proposals.go. So every
// replica keeps the proposals that it has recorded beside its copy. While the group forms, the
// others send them to the source, which merges them into its copy if a majority has copies. They
// cannot follow as entries of the old log: a lost entry may have had their number, and clients may
// have read what it wrote.
//
// A copy lives in memory. If the source restarts before the others have its copy, the group is lost
// again, and the next decision chooses among the remaining copies.

// Summary describes a copy for an operator. The core only passes it on.
type Summary struct {
	Keys, Bytes int64
	// Time is the timestamp of the last applied command, in nanoseconds since the Unix epoch.
	Time int64
}

// Copy describes the state that a replica holds. The zero Copy is none.
type Copy struct {
	// View is the latest view in which the replica took part.
	View View
	// Op is the last op of its log, Chosen the last one that it knows to be chosen.
	Op, Chosen Op
	// Damaged: more may be missing than the end that was not on disk when the power failed.
	Damaged bool
	Summary Summary
}

// empty reports whether the copy is one of an empty log.
func (c *Copy) empty() bool { return c.Op <= c.View.Epoch().Base() }

// kept reports whether the copy may be one of [Core.keepLog].
func (c *Copy) kept() bool { return c.Damaged && c.View == c.View.Epoch().Generation().Epoch().First() }

// Source names the copy with which an epoch begins. The zero Source is none: the epoch begins
// empty.
type Source struct {
	Replica ReplicaID
	// View and Op tell how far the copy reaches, see [Copy].
	View View
	Op   Op
	// Overtaken: f+1 other replicas may have continued in a later view, and may have chosen other
	// entries than those in the source's log. Op is then the last op that some copy shows to be
	// chosen, and the entries after it are left out.
	Overtaken bool
	// Absent has a bit for each replica without which the group forms.
	Absent uint16
}

// absent reports whether the group forms without a replica.
func (s *Source) absent(r ReplicaID) bool { return s.Absent>>r&1 > 0 }

// better reports whether s is the better copy: that of the later view, and then the longer log, as
// in a view change. Between equal copies the replica number decides, so that all replicas prefer
// the same one. The order is total, because replicas with unequal sources never form a group.
func (s *Source) better(than *Source) bool {
	order := cmp.Or(cmp.Compare(s.View, than.View), cmp.Compare(s.Op, than.Op),
		cmp.Compare(s.Replica, than.Replica), cmp.Compare(than.Absent, s.Absent))
	return order > 0 || order == 0 && s.Overtaken && !than.Overtaken
}

// first returns the first view of the epoch. The replica whose copy is used leads it, or the one
// that has proposed the change of members.
func (ch *Formation) first(m *members) View {
	if ch.Origin.Op != 0 {
		return m.nextLedBy(ch.Epoch.First(), func(r ReplicaID) bool { return r == ch.Origin.Leader })
	}
	return m.nextLedBy(ch.Epoch.First(), func(r ReplicaID) bool { return ch.Source == Source{} || r == ch.Source.Replica })
}

// shares returns the last op of a copy that the source's copy certainly has, too. In the same view
// both have the same entries, as far as their logs reach.
func (s *Source) shares(held *Copy) Op {
	if s.View != held.View {
		return held.Chosen
	}
	return max(held.Chosen, min(s.Op, held.Op))
}

// carriedCopy is the copy that a replica has kept from an earlier epoch. The zero value is none.
type carriedCopy struct {
	held Copy // its Chosen is the last op that was applied
	// rest is the end of its log, which is applied only if the epoch begins with this copy. If the
	// source fails before the new epoch is on disk, this may be the only one of the f+1 disks that
	// is left with an entry.
	rest []Entry
}

// carry keeps a copy whose log is applied up to an op.
func carry(held Copy, log *oplog, applied Op) carriedCopy {
	return carriedCopy{held, log.entries(nil, applied, held.Op)}
}

func (k *carriedCopy) describe() Copy { return k.held }

func (k *carriedCopy) dropRest() { k.rest = nil }

// log returns the copy as a log of which the applied part is gone.
func (k *carriedCopy) log(limits *Limits) oplog {
	var bodies [][]byte
	for _, e := range k.rest {
		bodies = append(bodies, e.Body)
	}
	return newLog(k.held.Chosen, bodies, limits)
}

// apply moves the entries up to an op to a list for the state machine.
func (k *carriedCopy) apply(chosen []Entry, end Op) []Entry {
	for len(k.rest) > 0 && k.rest[0].Op <= end {
		chosen, k.rest = append(chosen, k.rest[0]), k.rest[1:]
	}
	k.held.Chosen = max(k.held.Chosen, end)
	return chosen
}

// covers reports whether this is the copy that the decision names. After a restart the source can
// have less. Others may then have more, so there must be another decision.
func (k *carriedCopy) covers(source *Source) bool {
	return k.held != Copy{} && k.held.View == source.View && k.held.Op >= source.Op
}

// copies is what all replicas have said about their copies.
type copies struct {
	members *members
	own     *formAnswer
	others  formAnswers
}

// answer returns the answer of a replica, or nil.
func (all *copies) answer(r ReplicaID) *formAnswer {
	if r == all.members.self {
		return all.own
	}
	return all.others[r]
}

// of returns the copy that a replica holds.
func (all *copies) of(r ReplicaID) Copy {
	if a := all.answer(r); a != nil {
		return a.Copy
	}
	return Copy{}
}

func (all *copies) undamaged(r ReplicaID) bool {
	held := all.of(r)
	return !held.empty() && !held.Damaged
}

// complete reports whether a source has every entry that f+1 disks have held, see tickColdStart.
func (all *copies) complete(source *Source) bool {
	best := all.best().Source
	return all.members.majority(all.undamaged) && best.View == source.View && best.Op <= source.Op
}

// best chooses among the copies of the replicas that answer.
func (all *copies) best() (best BestCopy) {
	for _, r := range all.members.all() {
		held := all.of(r)
		s := Source{Replica: r, View: held.View, Op: held.Op}
		if !held.empty() && all.overtaken(r, held.View) {
			s.Op, s.Overtaken = min(held.Op, all.knownChosen(held.View)), true
		}
		if held.Op = s.Op; held.empty() {
			continue // none of its entries counts
		}
		if best.Source == (Source{}) || s.better(&best.Source) {
			best = BestCopy{s, held.Summary}
		}
	}
	return all.longerThan(best)
}

// knownChosen returns the last op that is known to be chosen from the copies of view v and of
// earlier views. A replica whose status was Normal in v has that op in its log, as far as its log
// reaches. That does not hold for the ops of a kept log, which may have been chosen in any view.
func (all *copies) knownChosen(v View) (op Op) {
	for _, r := range all.members.all() {
		if held := all.of(r); held.View <= v && !held.kept() {
			op = max(op, held.Chosen)
		}
	}
	return op
}

// overtaken reports whether f+1 replicas other than r may have continued without r, in a later view
// than v. For a replica that has lost its state, only its promise shows that. A new disk shows
// nothing, so it counts as one that may have. A silent replica is judged by this one's promise.
func (all *copies) overtaken(r ReplicaID, v View) bool {
	return all.members.majority(func(other ReplicaID) bool {
		if held := all.of(other); held != (Copy{}) {
			return other != r && held.View > v
		}
		a := cmp.Or(all.answer(other), all.own)
		return other != r && (a.NewDisk || a.view > v)
	})
}

// merge returns the proposals that may have been decided on the fast path in the view of this
// replica's copy, with which an epoch begins. The leader of that view has no vote: it has recorded
// nothing, and its log may lack what its disk had not written. If a transaction was on the disks of
// all that had recorded it, at most floor(f/2) of the other copies lack it.
//
// If f is even, f replicas are missing, and that leader is not among them, then two proposals that
// conflict can both have enough votes. Neither was decided then, see [wire.FastFollowers]. Both are
// executed, one after the other.
//
// Nothing is merged if more than f replicas have no copy. The best one may then lack any number of
// chosen entries, among them one in which a proposal has failed. Its client may know that.
//
// Invariant: [copies.canMerge] holds. If this replica has restarted since the group formed, it has
// asked the others again.
func (all *copies) merge(source *Source) [][]byte {
	m := all.members
	assert(all.canMerge(source), "an epoch begins with the answers of too few replicas")
	if m.majority(all.holdsNone) {
		return nil
	}
	votes, records := 0, []ir.Vote(nil)
	for _, r := range m.all() {
		if held := all.of(r); held != (Copy{}) && r != m.leader(source.View) {
			votes++
			if held.View == source.View {
				records = append(records, ir.Vote{Commands: all.answer(r).Proposals})
			}
		}
	}
	return ir.CommandsOf(m.mergeRecords(records, votes))
}

// holdsNone reports whether another replica has said that it holds no copy.
func (all *copies) holdsNone(r ReplicaID) bool { return all.others[r] != nil && all.of(r) == Copy{} }

// canMerge reports whether the source knows enough to begin an epoch: the records of f others, or
// that most replicas have no copy, or the answers of all with which the group has formed.
func (all *copies) canMerge(source *Source) bool {
	m := all.members
	unanswered := count(m.others(), func(r ReplicaID) bool { return all.others[r] == nil })
	return m.majorityWithSelf(func(r ReplicaID) bool { return all.of(r) != Copy{} }) || m.majority(all.holdsNone) ||
		unanswered <= bits.OnesCount16(source.Absent)
}
