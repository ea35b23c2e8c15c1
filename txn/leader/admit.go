package leader

import (
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/participant"
)

// Request is [Leader.RequestFrom] for a request that has arrived in plaintext.
func (l *Leader) Request(now wire.Time, from wire.Addr, kind wire.Kind, body []byte) {
	l.RequestFrom(now, wire.Caller{Addr: from}, kind, body)
}

// RequestFrom takes a request from a client. It does not keep the body. Waiting requests are filed
// by address and ticket, so that a user who sends from another's address gets none of its replies.
func (l *Leader) RequestFrom(now wire.Time, from wire.Caller, kind wire.Kind, body []byte) {
	l.now = now
	l.meter.Bytes(now, from, len(body))
	switch {
	case kind == wire.KindRead:
		l.read(from, body)
	case kind == wire.KindScan:
		l.scan(from, body)
	case kind == wire.KindWatch:
		l.watch(from, body)
	case kind == wire.KindValidate:
		l.validate(from, body)
	case kind == wire.KindUsers:
		l.readUsers(from, body)
	case kind.FromClient() && participant.IsCommand(kind):
		l.command(now, sender{Caller: from}, kind, body)
	default:
		l.ignored++
	}
}

// command admits a command and proposes it, or lets it wait for locks. It returns nil if it has
// answered or refused the request, or if it is a copy.
func (l *Leader) command(now wire.Time, from sender, kind wire.Kind, body []byte) *request {
	if kind == wire.KindOpenSession {
		body = withHost(from.Addr, body)
	}
	if l.refuseUnread(from, kind, body) {
		return nil
	}
	r := l.pool.getRequest(kind, body)
	if !l.admit(now, from, r) {
		l.release(r)
		return nil
	}
	l.inFlight.add(r)
	r.describe(l.inFlight.bytes > maxInFlightBytes/2)
	l.useHotKeys(r)
	if l.proposeOrWait(r); kind == wire.KindCommit {
		l.wake()
	}
	return r
}

// withHost writes the client's host into a request to open a session, and overwrites what the
// client has written there. So all replicas know whose session it is. It returns a body that cannot
// be read unchanged. Such a body is refused later.
func withHost(from wire.Addr, body []byte) []byte {
	var o txn.OpenSession
	if txn.OpenSessionBody.Decode(body, &o) != nil {
		return body
	}
	o.Host = string(wire.HostOf(from).AsSlice())
	return txn.OpenSessionBody.Append(nil, &o)
}

// admit decodes a new request. It returns false if it has answered or refused the request, or if it
// is a copy of a request in flight.
func (l *Leader) admit(now wire.Time, from sender, r *request) bool {
	r.hash = participant.HashCommand(r.bytes)
	command, bad := l.decoder.DecodeHashed(r.bytes, r.hash)
	r.command = command
	if bad == nil && from.isClient() {
		l.meter.countCommand(now, from.Caller, r)
	}
	if l.role != leading { // it cannot tell either whether a key belongs to this shard
		bad = l.notLeading()
	}
	if bad == nil {
		bad = l.users.checkSender(from, r)
	}
	if bad == nil {
		bad = l.mover.CheckCommand(from.isClient(), command)
	}
	if bad == nil {
		bad = l.levels.check(l.state.Level(), command)
	}
	if bad == nil {
		bad = l.validity.check(l.wall(), from, r)
	}
	if bad != nil {
		l.users.auditRefusal(from, r, bad)
		l.refuse(from, r, bad)
		return false
	}
	l.carryOut(l.recovery.Hear(now, from.Addr, from.isClient(), r.kind, command))
	if result, ok := l.state.Known(command); ok {
		l.traffic.Repeated++
		l.answer(from, r, &result)
		if r.acrossShards() && !r.votesProvisionally(&l.shard, result.Status) || l.revivable(r, result.Status) {
			l.explainDelay(from, r)
		}
		return false
	}
	if bad := l.users.checkCredential(from, r); bad != nil {
		l.users.auditRefusal(from, r, bad)
		l.refuse(from, r, bad)
		return false
	}
	if c, ok := command.(*participant.Commit); ok && l.refuseCommitTime(now, from, r, c) {
		return false
	}
	if original := l.inFlight.findHashed(r.hash, r.bytes); original != nil {
		l.traffic.Repeated++
		original.addSender(from)
		if why := whyWaiting(l.recovery, now, &original.order.Waiter); why != nil {
			l.refuse(from, r, why)
		}
		return false
	}
	if bad := l.mover.CheckOwner(from.isClient(), command); bad != nil {
		l.refuse(from, r, bad)
		return false
	}
	if bad := l.gate.check(from, command); bad != nil {
		l.refuse(from, r, bad)
		return false
	}
	if why := l.overloaded(now, from, command, len(r.bytes)); why != "" && r.kind != wire.KindSetUser { // no load may delay a revocation
		l.refuse(from, r, &txn.Refusal{Reason: txn.ReasonOverloaded, Detail: why})
		return false
	}
	if bad := l.disk.check(r); bad != nil {
		l.refuse(from, r, bad)
		return false
	}
	if bad := l.memory.check(now, r); bad != nil {
		l.refuse(from, r, bad)
		return false
	}
	if bad := l.memory.exceedsSpare(r.room); bad != nil {
		l.refuse(from, r, bad)
		return false
	}
	r.senders, r.since = append(r.senders, from), now
	return true
}

// refuseCommitTime refuses to log a commit that would move the shard's clock far ahead. It asks the
// other participants at once, because their logs know the right time.
//
// It compares the commit time with the wall clocks and not with the shard's clock. Otherwise many
// small steps would lead as far as a large one.
func (l *Leader) refuseCommitTime(now wire.Time, from sender, r *request, c *participant.Commit) bool {
	if c.Message.Time <= max(l.state.Clock(), l.state.Reach(l.wall())) || !l.state.Proven(c) {
		return false
	}
	l.carryOut(l.recovery.Start(now, c.ID()))
	l.refuse(from, r, &txn.Refusal{Reason: txn.ReasonWaited, Detail: "the commit time is far ahead of this shard's clocks: its participants settle it"})
	return true
}
