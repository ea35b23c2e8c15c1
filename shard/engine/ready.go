package engine

import (
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/paxos"
	"github.com/anodekv/anode/shard/replica"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/leader"
)

// A Ready has two parts. The first takes the duties of the core, applies what is chosen, and tells
// the leader about the log. In normal operation it runs only if the core has had an event. The
// second takes the duties of the leader. If they are events for the core, another Ready follows.
// New commands go to a core that has had no event before both parts, which saves that Ready.
//
//	a get                  leader
//	a put, when it comes   core, leader
//	when it is chosen      core, leader

// lastReady is what the engine has kept of the last Ready of the core.
type lastReady struct {
	steady bool
	diskOp wire.Op
}

// Ready collects the duties of the core and of the leader. It also applies the chosen entries, and
// returns the replies to clients with them. The next call overwrites the list of replies.
func (e *Engine) Ready(t replica.Instant) (out replica.Ready) {
	e.core.SetWall(t.Now, t.Wall)
	if e.leader.Leads() {
		e.steady.watch(t.Now, e.core, e.state)
	}
	wall := e.core.Wall(t.Now)
	e.leader.SetTime(t.Now, txn.Timestamp(wall))
	e.leader.WallError = txn.Timestamp(wall - e.core.EarliestWall(t.Now))
	if silence := e.leader.Silence(); silence > 0 { // Tick ends the patience
		e.core.Expect(t.Now, silence)
	}
	due := e.core.Due() || !e.lastReady.steady || e.transfers.active()
	if !due {
		due = logCommands(t.Now, e.core, e.leader, e.leader.Proposals())
	}
	if due {
		if ended := e.followLog(t, &out); ended {
			return out
		}
	}
	e.serve(t, &out)
	out.More = e.core.Due() || e.leader.Due() || out.Flush
	return out
}

// followLog is the first part of a Ready. It reports whether the engine has ended.
func (e *Engine) followLog(t replica.Instant, out *replica.Ready) (ended bool) {
	e.stageDeferred(t)
	if e.memory.crowded() {
		e.DropKeys()
	}
	r := e.core.Ready()
	if e.memory.lacksKeys(&r) {
		out.Reload = true
		return true
	}
	e.lastReady = lastReady{steady: r.Steady, diskOp: e.core.DiskOp()}
	e.leader.SetDiskOp(e.lastReady.diskOp)
	if !e.advanceState(t, &r) {
		e.core.Leave()
		out.More = true
		return true
	}
	e.transfer(t, &r)
	for _, ticket := range r.Confirmed {
		e.leader.Confirmed(ticket)
	}
	if r.Role != nil {
		e.takeRole(t, *r.Role)
	}
	e.leader.Followed(followed(e.core, r.Lease)) // before any vote of this Ready leaves
	e.resume(t)
	e.reportLogged()
	if r.Members != nil {
		e.noted = nil // they would leave with this replica's next number, and count for another one
	}
	*out = replica.Ready{Fence: r.Fence, Journal: r.Journal, Write: r.Write, Persist: r.Persist, Freed: r.Freed, Ended: r.Ended, Lost: e.lost.isNews(r.Role),
		Members: r.Members, Left: r.Left, Differs: r.Differs, OtherLayout: r.OtherLayout, Send: r.Send, Arm: r.Arm != nil, Flush: e.transfers.deferred != nil,
		Unfinished: e.transfers.source.busy()}
	return false
}

// advanceState replaces the state or applies entries to it, as the core asks. It returns false if
// the state is void, because this replica does not know its feature level.
func (e *Engine) advanceState(t replica.Instant, r *paxos.Ready) bool {
	if !r.Steady && !r.Ended && !e.core.HoldsCopy() {
		e.state.RestoreEmpty(e.core.Membership().Epoch.Generation())
	}
	if r.Restore != 0 {
		e.restore()
	}
	for _, entry := range r.Chosen {
		e.apply(entry)
		e.core.Applied(entry.Op, e.state.Store().Hash())
		if !e.core.KnowsLevel(e.state.Level()) {
			return false
		}
	}
	if len(r.Chosen) > 0 {
		e.steady.follow(t.Now, e.core, e.state)
		if e.state.Kept() > 0 {
			e.memory.keepBudget(t)
		}
	}
	if r.Cold {
		e.state.RestoreCold(r.Begin, r.Merged)
	} else if r.Begin != 0 {
		e.state.RestoreCopy(r.Begin, r.Merged)
	}
	if !r.Steady { // the state may have been loaded or replaced
		e.core.Applied(e.state.Applied(), e.state.Store().Hash())
	}
	return true
}

// serve is the second part of a Ready.
func (e *Engine) serve(t replica.Instant, out *replica.Ready) {
	e.alarms.note(e.leader.Alarms() + e.undecodable)
	p := e.leader.Ready()
	logCommands(t.Now, e.core, e.leader, p.Propose)
	if p.Write {
		e.core.WriteLog()
	}
	if p.Confirm.Number != 0 {
		// If the core accepts no more reads, the leader refuses them after a timeout.
		_ = e.core.Read(t.Now, p.Confirm.Number, p.Confirm.Reads)
	}
	e.core.AwaitDisks(e.leader.AwaitedOps())
	clear(e.replies)
	e.replies = e.replies[:0]
	for _, reply := range p.Replies {
		e.replies = append(e.replies, replica.Reply(reply))
	}
	out.Replies = append(e.replies, e.noted...)
	e.replies, e.noted = out.Replies, e.noted[:0]
	for _, m := range p.Ask {
		out.CrossShard = append(out.CrossShard, replica.CrossShardMessage{Shard: m.To.Shard, Replica: m.To.Replica, Kind: m.Kind, Body: m.Body})
	}
}

// logCommands passes a leader's commands to its core, and reports whether there were any.
func logCommands(now wire.Time, core *paxos.Core, l *leader.Leader, commands [][]byte) bool {
	for _, command := range commands {
		if core.Propose(now, command) != nil {
			l.NotProposed(command)
		}
	}
	return len(commands) > 0
}

// apply executes the commands of an entry.
func (e *Engine) apply(entry paxos.Entry) {
	if paxos.DecodeBatch(entry.Body, &e.batch) != nil { // every replica applies it as empty
		e.undecodable++
	}
	e.transfers.source.applied(len(entry.Body))
	e.leader.Applied(applyBatch(e.state, entry.Op, &e.batch, e.leader.Decoded(e.batch.Commands)))
}

// lossReport is one more than the last lost generation that was reported, or 0.
type lossReport int

// isNews reports whether a role is the first one of its generation that says that the shard is
// lost. role may be nil.
func (l *lossReport) isNews(role *paxos.Role) bool {
	if role == nil || !role.Lost {
		return false
	}
	before := *l
	*l = lossReport(role.View.Epoch().Generation()) + 1
	return *l != before
}

// takeRole passes a change of role to the leader.
func (e *Engine) takeRole(t replica.Instant, role paxos.Role) {
	e.held.pausing, role.Pausing = role.Pausing, false
	if role == e.role {
		return // the term goes on
	}
	e.role, e.steady.leads = role, false
	e.leader.SetLost(role.Lost)
	e.leader.SetHasCopy(role.HasState)
	switch {
	case role.Serving:
		e.leader.Lead(t.Now, role.View)
	case role.Leads:
		e.leader.Elect(role.View)
	default:
		e.leader.Follow(role.View)
	}
}
