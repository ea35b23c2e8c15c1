package paxos

import (
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/paxos/ir"
)

// The journal of a replica is its log outside of the process. With [Config.Journal], Ready.Journal
// has what the log has gained, and the owner writes it before it sends any message. A replica that
// restarts gets back what its journal holds, as [Config.Saved].
//
// If the saved state is complete, the replica takes part again at once, as if it had only been
// paused. There is one exception: it never continues as the leader of a view. It may have sent an
// entry that is not in its journal, and would then send another one with the same number. So it
// changes to the next view. If the saved state is incomplete, the replica may have acknowledged
// entries that it no longer has. It recovers from the others, and keeps only the part of its log
// that is known to be chosen.
//
// A replica that restarts with its state must still know the incarnations of the others, because it
// counts their votes. They are in the promise.

// JournalRecords is what the owner of a core writes to its journal.
type JournalRecords struct {
	// Enter is set if the replica has entered a view. Otherwise the entries extend the log.
	Enter *Enter
	// Entries are contiguous. The journal copies them.
	Entries []Entry
	// Chosen is the last op that is known to be chosen.
	Chosen Op
	// Proposals were recorded, and after that those in Settled were removed. Enter, which comes
	// first, removes all if it is for another view.
	Proposals []ir.Proposal
	Settled   []ir.ID
}

// Empty reports whether there is nothing that a restart must know. Chosen alone is no reason to
// write.
func (r *JournalRecords) Empty() bool {
	return r.Enter == nil && len(r.Entries)+len(r.Proposals)+len(r.Settled) == 0
}

// Enter records that the replica's status is Normal in a view, with a new log. The change counts as
// a whole or not at all: the log after From is replaced by the entries in the same records.
type Enter struct {
	View View
	// From is the last op that stays as it is.
	From   Op
	Begins Beginning
}

// Beginning tells where the state comes from to which the entries of a journal are applied.
type Beginning uint8

const (
	// Continued: from the journal as it was before.
	Continued Beginning = iota
	// Empty: the log of the view's generation has begun empty.
	Empty
	// Replaced: from a snapshot at Enter.From, which is in no record. The journal is incomplete
	// until the owner has written a checkpoint of the state.
	Replaced
	// Pending: the same, but the replica acknowledges nothing before there is the checkpoint. So
	// until then the journal counts as it was before this record.
	Pending
)

// SavedState is what a replica finds in its journal when it starts.
type SavedState struct {
	// Complete: the replica has never acknowledged anything that is missing here.
	Complete bool
	// Damaged: more is missing than the end that was not on disk when the power failed.
	Damaged bool
	// View is the last view in which the status was Normal.
	View View
	// Base is the op before the first entry in Bodies. The entries up to Chosen are known to be
	// chosen, and those up to Applied are applied to the state machine. Invariant: Base <= Applied
	// <= Chosen <= Base + len(Bodies).
	Base, Applied, Chosen Op
	Bodies                [][]byte
	// Proposals were recorded in the view. The log may have some of them.
	Proposals []ir.Proposal
}

// last returns the last op of the saved log.
func (s *SavedState) last() Op { return s.Base + Op(len(s.Bodies)) }

// journalState is what a core knows about its journal.
type journalState struct {
	// last is the last recorded op of the log. It can be one above the log, if the offload has
	// taken an op that was to be claimed, and has not delivered it yet. enter is set if the view
	// lastNormal is not recorded yet, and begins is the beginning of its log.
	last   Op
	enter  bool
	begins Beginning
	// claiming is the entry that is being claimed from the offload.
	claiming Entry
	// view and synced are the arguments of the last call of Synced. Without AwaitSync they are the
	// last op that counts while the disk lags.
	view   View
	synced Op
	lags   bool // see DiskLags
	// entries is the list that the last Ready returned, for reuse.
	entries []Entry
}

// recordReplaced notes that the log after op is another one than the recorded one.
func (j *journalState) recordReplaced(op Op) { j.last = min(j.last, op) }

// recordState notes that the log begins at op, with a new state.
func (j *journalState) recordState(op Op, b Beginning) { j.last, j.begins, j.enter = op, b, true }

// recordLog adds what the log has gained to Ready. It does so before a vote leaves, too, because
// the offload may have acknowledged entries just before it was fenced.
func (c *Core) recordLog() {
	j, p := &c.journal, &c.proposals
	claimed := c.offload.armed && !j.enter && j.last == c.log.last()+1 // the offload delivers this op soon
	grown := j.enter || j.last != c.log.last() && !claimed
	if !c.cfg.Journal || !c.status.journals() || !grown && !p.unsaved() {
		return
	}
	if !claimed && j.last > c.log.last() {
		violated("op %d is in the journal, and the log ends at op %d", j.last, c.log.last())
	}
	r := c.newRecords()
	p.saved()
	if j.enter {
		r.Enter = &Enter{View: c.lastNormal, From: j.last, Begins: j.begins}
	}
	j.last = max(j.last, c.log.last())
	j.enter, j.begins, j.entries = false, Continued, r.Entries
	c.out.Journal = r
}

// newRecords returns the entries of the log and the changes of the proposals that are not recorded.
func (c *Core) newRecords() *JournalRecords {
	r := &JournalRecords{Entries: c.log.entries(emptied(c.journal.entries), c.journal.last, c.log.last()), Chosen: c.log.chosen}
	r.Proposals, r.Settled = c.proposals.changes()
	return r
}

// Restate returns the records that describe the view and the log after op, which must not be below
// [State.Base]. A journal that begins with a checkpoint of the state after op continues with them.
// It returns false while the replica has no log of its own.
func (c *Core) Restate(op Op) (*JournalRecords, bool) {
	if c.ended || c.journal.enter || c.journal.last > c.log.last() || !c.status.journals() || op < c.log.base || op > c.log.chosen {
		return nil, false
	}
	r := &JournalRecords{Enter: &Enter{View: c.lastNormal, From: op}, Chosen: c.log.chosen, Proposals: c.proposals.recorded().Proposals()}
	r.Entries = c.log.entries(nil, op, c.journal.last)
	return r, true
}

// Synced reports that the log of a view is on disk up to an op. It is called only if
// [Config.AwaitSync] is set.
func (c *Core) Synced(now Time, v View, op Op) {
	c.now = now
	j := &c.journal
	if c.ended || !c.status.journals() || v != c.lastNormal || v == j.view && op <= j.synced {
		return
	}
	c.agenda.openLog()
	j.view, j.synced = v, op
	c.countDurable()
	c.check()
}

// DiskLags reports whether a power loss would take more than the loss window from this replica,
// because its disk is behind, or because its state was replaced by a snapshot and is in no
// checkpoint yet. As long as it would, what the log gains does not count as held by this replica.
// So f+1 disks that keep up decide what is chosen, and without them writes wait. Reads, leases and
// heartbeats go on. It is called only if [Config.AwaitSync] is not set.
func (c *Core) DiskLags(now Time, lags bool) {
	c.now = now
	j := &c.journal
	if c.ended || lags == j.lags {
		return
	}
	c.agenda.open()
	if j.lags = lags; lags {
		j.view, j.synced = c.lastNormal, c.log.last()
	} else {
		c.countDurable()
	}
	c.check()
}

// countDurable counts what has become durable here: a leader by itself, a follower by telling its
// leader.
func (c *Core) countDurable() {
	switch {
	case c.leads():
		c.advanceChosen()
	case c.follows():
		c.claim(wire.KindAccepted, nil)
	}
}

// durable returns the last op of the log that this replica may count as its own, and may claim to
// hold. It returns false if the view itself does not count yet.
func (c *Core) durable() (Op, bool) {
	j := &c.journal
	switch {
	case !c.cfg.AwaitSync && !j.lags:
		return c.log.last(), true // Ready.Journal is written before anything is sent
	case !c.cfg.AwaitSync && j.view != c.lastNormal:
		return c.log.chosen, true // others hold it
	case j.view != c.lastNormal:
		return 0, false
	}
	return min(j.synced, c.log.last()), true
}

// recordSnapshot notes that the state was replaced by a snapshot after op. It is in no checkpoint
// yet, so the disk lags until the owner says otherwise.
func (c *Core) recordSnapshot(op Op) {
	if c.cfg.AwaitSync {
		c.journal.recordState(op, Pending)
		return
	}
	c.journal.recordState(op, Replaced)
	if c.cfg.Journal {
		c.journal.lags, c.journal.view = true, 0
	}
}

// resume continues from a saved state.
func (c *Core) resume(s *SavedState) {
	c.loadLog(s)
	c.status = Changing
	switch {
	case c.members.leads(c.promised):
		c.leaveView(c.promised + 1)
	case c.promised > c.lastNormal:
		c.change.attempts = 1
		c.extendDeadline()
	default:
		c.status = Normal
		c.detector.reset(c.now, &c.cfg)
		c.fitness.Enter(c.now, c.members.inView(c.promised, &c.cfg.Timing))
		c.offload.arm(c.log.last())
	}
}

// loadLog takes over the saved log. The last process may have ended after it had written the view
// to its journal, and before the promise was saved.
func (c *Core) loadLog(s *SavedState) {
	if s.View > c.promised {
		c.promised = s.View
		c.save()
	}
	c.lastNormal = s.View
	c.log = newLog(s.Base, s.Bodies, &c.cfg.Limits)
	c.log.chosen = s.Chosen
	for c.log.delivered < s.Applied {
		c.log.deliver()
	}
	c.journal.last = s.last()
	c.proposals.load(c.now, s.Proposals, c.log.base)
}

// saved returns the saved state, or nil if there is none for the present generation. The log of a
// generation that was given up is void.
func (c *Core) saved() *SavedState {
	s := c.cfg.Saved
	if s == nil || c.formation.Stage != Served || s.View.Epoch() != c.formation.Epoch {
		return nil
	}
	return s
}

// salvage keeps a saved state that is incomplete. The replica recovers from the others, and copies
// only what follows the chosen part. If the group is lost, the saved log is a copy from which it
// can go on.
func (c *Core) salvage(s *SavedState) {
	c.loadLog(s)
	c.journal.recordState(s.Chosen, Continued)
	c.recovery.salvage(s)
}
