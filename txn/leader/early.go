package leader

import (
	"bytes"
	"cmp"
	"slices"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/fastpath"
	"github.com/anodekv/anode/txn/leader/times"
	"github.com/anodekv/anode/txn/occ"
	"github.com/anodekv/anode/txn/participant"
	"github.com/anodekv/anode/txn/tapir"
)

// Early replies. A client may send a transaction to all replicas, see package tapir. As soon as the
// log has its entry, the leader says what the log will say. The entry is not chosen then, and not
// applied. So nothing before it that is not applied may change the result.
//
// The client may report the result to its caller at once. Therefore reads that arrive later wait
// until the entry is applied.

// Terms are what an early reply names: the leader's view, and the incarnations of all members of
// the shard. The zero Terms mean that there are no early replies.
type Terms struct {
	View         wire.View
	Incarnations []wire.Incarnation
	// Lease is for [Leader.Followed]: until when the leader holds a lease, or 0.
	Lease wire.Time
}

// unapplied are the commands of this term that are proposed and not applied, in the order of the
// log. Commands are counted from the beginning of the term.
type unapplied struct {
	list    []*request
	removed int    // the length of the part of list that is applied
	applied uint64 // the number of the first command behind it
	logged  uint64 // commands before this number are in the log
	// wall is the latest time of an entry with these commands.
	wall txn.Timestamp
	// busyUntil is when clients may send proposals again.
	busyUntil wire.Time
}

func (u *unapplied) at(number uint64) *request { return u.list[u.removed+int(number-u.applied)] }

// proposed returns the number of the next command.
func (u *unapplied) proposed() uint64 { return u.applied + uint64(len(u.list)-u.removed) }

func (u *unapplied) add(r *request) {
	// More than half is unused: move instead of growing.
	if len(u.list) == cap(u.list) && 2*u.removed > len(u.list) {
		n := copy(u.list, u.list[u.removed:])
		clear(u.list[n:])
		u.list, u.removed = u.list[:n], 0
	}
	u.list = append(u.list, r)
}

// remove removes a command that is applied, and returns its request. It returns nil if an earlier
// leader has proposed it.
func (u *unapplied) remove(command []byte) *request {
	if u.removed == len(u.list) || !bytes.Equal(u.list[u.removed].bytes, command) {
		return nil
	}
	r := u.list[u.removed]
	u.list[u.removed] = nil
	u.removed++
	u.applied++
	if u.removed == len(u.list) {
		u.list, u.removed = u.list[:0], 0
	}
	return r
}

// latestTime bounds the timestamp of a command.
func (u *unapplied) latestTime(state *participant.Reader, number uint64) txn.Timestamp {
	clock, reach := state.Clock(), state.Reach(u.wall)
	for i := u.applied; i <= number; i++ {
		clock = participant.LatestClock(u.at(i).command, clock, u.wall, reach)
	}
	return clock
}

// drop removes a command that the log did not accept.
func (u *unapplied) drop(r *request) {
	if i := slices.Index(u.list, r); i >= 0 {
		u.list = slices.Delete(u.list, i, i+1)
	}
}

// Propose is [Leader.ProposeFrom] for a proposal that has arrived in plaintext.
func (l *Leader) Propose(now wire.Time, from wire.Addr, p *wire.Proposal) {
	l.ProposeFrom(now, wire.Caller{Addr: from}, p, tapir.Keys{})
}

// ProposeFrom takes a transaction that its client has sent to all replicas. It is like
// [Leader.RequestFrom] with the command, but the client also wants an early reply. It gets none if
// the cells are wrong, because followers drop such a proposal. Without an address, a follower has
// sent it, and nobody gets a reply. The keys come from the caller's ticket.
func (l *Leader) ProposeFrom(now wire.Time, from wire.Caller, p *wire.Proposal, keys tapir.Keys) {
	l.now = now
	command := p.Command
	l.meter.Bytes(now, from, len(command))
	if len(command) == 0 || wire.Kind(command[0]) != wire.KindSubmit && wire.Kind(command[0]) != wire.KindPrepare {
		l.ignored++
		return
	}
	if r := l.command(now, sender{Caller: from}, wire.Kind(command[0]), command[1:]); r != nil {
		cells, ok := keys.Cells(r.id(), r.work())
		r.early = from.Addr.IsValid() && ok && cells == p.Cells
		// Followers also drop a proposal with a wrong hash, after their kernels have answered. That
		// happens if a client logs in again before it sends. With the right hash in the early
		// reply, such a client ignores it.
		r.earlyHash = keys.Head(r.id(), r.bytes).Hash
	}
}

// wantsProposals reports whether replies tell clients that this leader replies early.
func (l *Leader) wantsProposals() bool { return l.early && l.now >= l.unapplied.busyUntil }

// Leads reports whether this replica takes requests as the leader.
func (l *Leader) Leads() bool { return l.role == leading }

// Logged says that the log has n further commands, and that their entries are durable here when the
// next replies are sent.
func (l *Leader) Logged(n uint64, terms Terms) {
	u := &l.unapplied
	if fastpath.Full(len(u.list)-u.removed, l.Load == Busy) {
		u.busyUntil = l.now.Add(times.BusyFor)
	}
	l.early = len(terms.Incarnations) > 0 && l.cfg.Early != nil && l.cfg.Early()
	first := max(u.logged, u.applied)
	u.logged = min(u.logged+n, u.proposed())
	for i := first; i < u.logged; i++ {
		r := u.at(i)
		u.wall = max(u.wall, l.wall())
		if l.ready.Write = l.ready.Write || r.order.Urgent; r.early {
			l.replyEarly(r, i, terms)
		} else if r.kind == wire.KindCommit {
			l.order.CommitSealed(r.id())
		}
	}
}

// replyEarly says what the log will say about a transaction, if that is certain.
func (l *Leader) replyEarly(r *request, number uint64, terms Terms) {
	if why := l.obstacle(r, number, terms); why != nil {
		*why++
		return
	}
	status, key, ok := l.state.Foresee(r.command.(participant.Transaction))
	// A cold start could execute the proposal without the write that has made it fail.
	if !ok || status == txn.StatusNo && !l.onDisk() {
		l.traffic.EarlyConflicts++
		return
	}
	l.traffic.Early++
	if status != txn.StatusNo {
		l.order.Promise(&r.order)
		l.Cache.forget(r.work())
	}
	l.reply(r.senders[0].Caller, wire.KindEarly, txn.EarlyReplyBody.Append(nil, &txn.EarlyReply{
		ID: r.id(), Hash: r.earlyHash, Status: status, Key: key, View: terms.View, Incarnations: terms.Incarnations,
		Time: l.unapplied.latestTime(l.state, number),
	}))
}

// obstacle returns nil if a transaction may get an early reply, and otherwise the counter for the
// reason. The commands before it that are not applied may change its result: those with the same
// keys, a Sweep if one of its keys is due, and all that are about sessions, refusals or the removal
// of old versions.
func (l *Leader) obstacle(r *request, number uint64, terms Terms) *uint64 {
	u, count := &l.unapplied, &l.traffic
	switch {
	case !l.early, !r.countsRight(len(terms.Incarnations)):
		return &count.EarlyOff
	case number-u.applied > fastpath.MaxAhead:
		return &count.EarlyBusy
	case r.kind == wire.KindPrepare && (r.isLast() || l.shard.TouchesNotDurable(r.work())):
		return &count.EarlyConflicts
	}
	for i := u.applied; i < number; i++ {
		before := u.at(i)
		if before.harmless {
			continue
		}
		if before.room > 0 { // it is too large to be searched for each request
			return &count.EarlyBusy
		}
		if before.id() == r.id() {
			return &count.EarlyConflicts
		}
		switch c := before.command.(type) {
		case *participant.Submit, *participant.Prepare:
			if occ.Conflict(before.work(), r.work()) {
				return &count.EarlyConflicts
			}
		case *participant.Abort:
			if rec, ok := l.state.Find(c.ID()); !ok || rec.Status != txn.StatusYes {
				// It logs a refusal, and too many of them close a session.
				return &count.EarlyConflicts
			}
		case *participant.Sweep:
			if l.state.Affects(c, r.work()) {
				return &count.EarlyConflicts
			}
		case *participant.Commit, *participant.Advance:
		default:
			return &count.EarlyConflicts
		}
	}
	return nil
}

// countsRight reports whether the client waits for [wire.FastFollowers] in a shard of n replicas.
// Older clients wait for one less if f is even.
func (r *request) countsRight(n int) bool {
	s, ok := r.command.(*participant.Submit)
	return wire.MaxFailures(n)%2 == 1 || r.takesProvisional() || ok && s.Message.FullQuorum
}

// earlySaves returns how much of the time that the log takes an early reply saves.
func (cfg *Config) earlySaves(logTakes wire.Duration) wire.Duration {
	if cfg.NetworkTrip == nil {
		return logTakes
	}
	return min(logTakes, cmp.Or(cfg.NetworkTrip(), logTakes))
}
