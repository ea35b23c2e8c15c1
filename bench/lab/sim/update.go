package sim

import (
	"math"
	"slices"

	"github.com/anodekv/anode/bench/check"
	"github.com/anodekv/anode/internal/txn/slots"
	"github.com/anodekv/anode/internal/txn/turn"
	"github.com/anodekv/anode/paxos/wire"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/twopc/coordinator"
)

// Situations of turns.
const (
	turnUsed   = "commit in a turn"
	turnResent = "commit sent again in a turn"
	turnHeld   = "read-only transaction at a held moment"
	turnDied   = "client crashed in its turn"
)

// A transaction is given up after maxRuns runs, and a run after maxResends more commits.
const maxRuns, maxResends = 8, 16

// update is a transaction that runs again after conflicts, like the SDK's Update and by the same
// policy. Each run is an attempt in the history.
type update struct {
	c *client
	// body begins a run, which must read the same keys each time. It works for some time before it
	// commits. then gets the outcome of the last run.
	body func()
	work wire.Duration
	then func(check.Outcome)

	policy        turn.Policy
	backoff       txn.Backoff
	turn          turn.Request
	inTurn        bool
	held          txn.Timestamp // the moment at which the run reads, or 0
	heldSince     wire.Time     // when it has asked for that
	began, ranAt  wire.Time     // the transaction and the run
	runs, resends int
	// last is the result of its last call.
	last coordinator.Completion
}

func (c *client) startUpdate(body func(), work wire.Duration, then func(check.Outcome)) *update {
	u := &update{c: c, body: body, work: work, then: then, began: c.s.w.now}
	u.turn.Rank, c.update = uint64(u.began)+uint64(c.id), u
	u.run()
	return u
}

// moment returns the time at which the present run reads, or 0. u may be nil.
func (u *update) moment() txn.Timestamp {
	if u == nil {
		return 0
	}
	return u.held
}

// note records the result of a call. u may be nil.
func (u *update) note(done *coordinator.Completion) {
	if u != nil {
		u.last = coordinator.Completion{Result: done.Result, Key: slices.Clone(done.Key), Cause: done.Cause}
	}
}

// after calls do later, unless the process crashes before.
func (u *update) after(d wire.Duration, do func()) {
	u.c.s.w.after(d, func() {
		if u.c.update == u {
			do()
		}
	})
}

func (u *update) run() {
	u.runs, u.resends, u.ranAt = u.runs+1, 0, u.c.s.w.now
	u.body()
}

// commit ends a run when it has done its work.
func (u *update) commit(a *attempt) {
	u.after(u.work, func() {
		switch s := u.c.s; {
		case u.inTurn && !s.healed && s.w.chance(s.mortality):
			s.c.situations[turnDied]++
			u.c.callers[0].crash()
		case u.held == 0:
			a.send()
		case len(a.write) > 0:
			u.last.Result = coordinator.ResultConflict
			a.end(check.Aborted)
		default:
			s.c.situations[turnHeld]++
			a.end(check.Committed)
		}
	})
}

// resend sends a commit again in a turn if only other transactions were in its way, and reports
// whether it does. u may be nil.
func (u *update) resend(a *attempt, done *coordinator.Completion) bool {
	if u == nil || done.Result != coordinator.ResultConflict || len(a.write) == 0 || u.resends == maxResends ||
		!done.Blocked && len(a.reads)+len(a.scanned) > 0 {
		return false
	}
	if e := a.entry; e != nil { // the next commit has its own receipts
		e.end, e.outcome = u.c.s.w.now, check.Aborted
	}
	u.resends, a.sent = u.resends+1, false
	u.take(a, turn.ForCommit, turn.MaxLength, func() {
		if !u.inTurn {
			a.end(check.Aborted)
			return
		}
		u.c.s.c.situations[turnResent]++
		a.send()
	})
	return true
}

// ended begins the next run, or ends the transaction.
func (u *update) ended(a *attempt, outcome check.Outcome) {
	c, took := u.c, u.c.s.w.now.Sub(u.ranAt)
	tooOld := u.last.Cause.Reason == txn.ReasonTooOld
	again := tooOld || u.last.Result == coordinator.ResultConflict || u.last.Result == coordinator.ResultMoved
	c.attempt, u.held = nil, 0
	if outcome != check.Aborted || !again || u.runs == maxRuns {
		if u.inTurn && outcome == check.Committed {
			c.s.c.situations[turnUsed]++
		}
		u.endTurn()
		c.update, c.busy = nil, false
		u.then(outcome)
		return
	}
	step := turn.Retry
	if u.last.Result != coordinator.ResultMoved {
		step = u.policy.Lost(turn.Run{Wrote: len(a.write) > 0 || tooOld, Small: len(a.scanned) == 0, Took: took})
	}
	switch step {
	case turn.Retry:
		u.endTurn()
		u.after(u.backoff.Next(took, c.s.w.rand.Float64()), u.run)
	case turn.Take, turn.Insist:
		u.take(a, turn.ForRun, u.policy.Length(), u.run)
	default:
		u.hold(a, maxResends)
	}
}

// keys returns the keys of a run by shard. It returns none while a slot has no owner.
func (u *update) keys(a *attempt) []turn.Part {
	var r turn.Request
	owners, err := u.c.coord.Layout().Owners(slots.All())
	if err != nil {
		return nil
	}
	for _, read := range a.reads {
		p := r.At(u.c.groupOf(read.Key))
		p.Stable = append(p.Stable, turn.Key(read.Key))
	}
	for _, w := range a.write {
		p := r.At(u.c.groupOf(w.Key))
		p.Stable, p.Written = append(p.Stable, turn.Key(w.Key)), append(p.Written, turn.Key(w.Key))
	}
	for i := 0; i < len(owners) && len(a.scanned) > 0; i++ {
		p, set := r.At(owners[i]), txn.Range{Start: allMembers.Start, End: allMembers.End}
		if p.Stable = append(p.Stable, set); len(a.write) > 0 {
			p.Written = append(p.Written, set)
		}
	}
	r.Compact()
	return r.Parts
}

// take asks for a turn at the keys of a run. It calls then whether it gets the turn or not.
func (u *update) take(a *attempt, purpose turn.Purpose, length wire.Duration, then func()) {
	c := u.c
	if u.turn.Purpose, u.turn.Length, u.turn.Parts = purpose, length, u.keys(a); len(u.turn.Parts) == 0 {
		u.endTurn()
		then()
		return
	}
	c.coord.TakeTurn(c.now(), c.await(func(coordinator.Completion) {
		if u.inTurn = true; !u.turn.Granted() {
			u.endTurn()
		}
		then()
	}), &u.turn)
	c.plan()
}

func (u *update) endTurn() {
	u.inTurn = false
	u.c.coord.EndTurn(u.turn.Rank)
	u.c.plan()
}

// hold locks the keys of a run for an instant, and lets the next run read at that moment.
func (u *update) hold(a *attempt, tries int) {
	c := u.c
	u.take(a, turn.ForMoment, turn.MaxLength, func() {
		var parts []coordinator.Part
		for _, p := range u.keys(a) {
			locks := slices.Clone(p.Stable)
			for i := range locks {
				locks[i].At = txn.After(math.MaxUint64)
			}
			parts = append(parts, coordinator.Part{Group: p.Group, Work: txn.Work{Ranges: locks}})
		}
		if len(parts) == 0 {
			u.endTurn()
			u.run()
			return
		}
		asked := c.s.w.now
		c.coord.MomentInTurn(c.now(), c.await(func(done coordinator.Completion) {
			if u.endTurn(); done.Result == coordinator.ResultConflict && u.turn.Granted() && tries > 1 {
				u.hold(a, tries-1)
				return
			}
			if done.Result == coordinator.ResultCommitted {
				u.held, u.heldSince = done.Time, asked
				c.coord.KeepVersions(u.held, 0)
			}
			u.run()
		}), parts, u.turn.Rank)
		c.plan()
	})
}
