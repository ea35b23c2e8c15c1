package leader

import (
	"cmp"
	"slices"

	"github.com/anodekv/anode/paxos/wire"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/route"
	"github.com/anodekv/anode/txn/twopc"
	"github.com/anodekv/anode/txn/twopc/participant"
)

// Transaction recovery. If a transaction stays prepared because its coordinator is silent, the
// leader asks the other participants about it, and proposes what their logs decide. It also asks
// about commits whose client is gone, in order to forget them.

const (
	// maxInquiries bounds the transactions that a shard asks about at the same time. Others wait.
	// When all places are taken, the oldest inquiry is stopped after inquiryTime, because a group
	// that is down does not answer.
	maxInquiries = 256
	inquiryTime  = wire.Second
)

// recovery is the state of transaction recovery in one term.
//
// Invariant: each prepared transaction is supervised or has an inquiry.
type recovery struct {
	sender *route.Sender
	// supervised are the transactions that were prepared in this term, in the order in which they
	// are due. Those that have ended are removed when they are due.
	supervised   []supervised
	coordinators coordinators
	lateness     lateness
	// inquiries are in the order in which they began. Invariant: at most maxInquiries.
	inquiries []*inquiry
	byID      map[txn.ID]*inquiry
	// undecidable are the prepared transactions in which a group takes part that has lost its data.
	// They are settled when all others have answered.
	undecidable map[txn.ID]bool
	cleanup     cleanup

	// longest and started are statistics, see [Stats].
	longest wire.Duration
	started uint64
}

// supervised is a prepared transaction, and when its coordinator counts as silent.
type supervised struct {
	id         txn.ID
	since, due wire.Time
}

// inquiry is the questions to the other participants about one transaction.
type inquiry struct {
	id    txn.ID
	since wire.Time // when the transaction was prepared, or when this term began
	begun wire.Time
	// prepared means that the transaction is prepared here and must be settled. Otherwise it is
	// committed here and can be forgotten.
	prepared bool
	decided  bool // the command that ends the inquiry is proposed
	frozen   bool // the transaction is frozen here, and the others must freeze it, too
	late     bool // a vote has waited for disks, so the coordinator is not to blame
	asked    []asked
}

// asked is one of the other participants, and what its log says.
type asked struct {
	twopc.Member
	request *route.Request // nil if the participant has answered
	status  txn.Status     // 0 if it has not
	time    txn.Timestamp
}

// resetRecovery forgets everything but the statistics.
func (l *Leader) resetRecovery() {
	l.recovery = recovery{
		sender:       route.New(route.Config{Replicas: l.cfg.Replicas, Rand: l.cfg.Rand, Out: &l.ready.Ask}),
		coordinators: coordinators{byClient: map[txn.ClientID]*coordinator{}},
		byID:         map[txn.ID]*inquiry{}, undecidable: map[txn.ID]bool{},
		cleanup: cleanup{sessionsAt: l.now.Add(l.cfg.SessionTimeout / idleChecks)},
		longest: l.recovery.longest, started: l.recovery.started,
	}
}

// superviseAll begins to supervise all transactions that are prepared, at the beginning of a term.
func (l *Leader) superviseAll(now wire.Time) {
	for _, id := range l.state.Prepared() {
		l.debts.holders[id] = lockHolder{since: now}
		l.supervise(now, id, now)
	}
}

// supervise makes a transaction due when RecoverAfter has passed since a time.
func (l *Leader) supervise(from wire.Time, id txn.ID, since wire.Time) {
	r, s := &l.recovery, supervised{id, since, from.Add(l.cfg.RecoverAfter)}
	i := len(r.supervised)
	if i > 0 && r.supervised[i-1].due > s.due {
		i, _ = slices.BinarySearchFunc(r.supervised, s.due+1, func(o supervised, due wire.Time) int { return cmp.Compare(o.due, due) })
	}
	r.supervised = slices.Insert(r.supervised, i, s)
	vote, _ := l.state.Find(id)
	r.coordinators.add(id, vote.Credential, l.debts.holders[id].coordinator.Addr)
}

// countPrepared counts the prepared transactions that others are asked about. It includes those
// that are undecidable and wait for their next inquiry.
func (r *recovery) countPrepared() (n int) {
	for _, q := range r.inquiries {
		if q.prepared {
			n++
		}
	}
	for id := range r.undecidable {
		if r.byID[id] == nil {
			n++
		}
	}
	return n
}

func (l *Leader) recoveryTick(now wire.Time) {
	r := &l.recovery
	r.sender.Tick(now)
	for len(r.supervised) > 0 && r.supervised[0].due <= now {
		s := r.supervised[0]
		r.supervised = r.supervised[1:]
		l.recoverIfSilent(now, s)
	}
	l.cleanupTick(now)
}

// recoveryDeadline returns when recoveryTick must be called next.
func (l *Leader) recoveryDeadline() (wire.Time, bool) {
	if l.role == rollingBack {
		return l.now, true
	}
	if l.role != leading {
		return 0, false
	}
	at := l.cleanupDeadline()
	if due, ok := l.recovery.sender.NextDeadline(); ok {
		at = min(at, due)
	}
	if len(l.recovery.supervised) > 0 {
		at = min(at, l.recovery.supervised[0].due)
	}
	return at, true
}

// recoverIfSilent starts an inquiry about a transaction that is due, if it is still prepared and
// its coordinator is silent.
func (l *Leader) recoverIfSilent(now wire.Time, s supervised) {
	all := &l.recovery.coordinators
	defer all.remove(s.id) // afterwards, so that the coordinator is not forgotten in between
	r, ok := l.state.Find(s.id)
	if !ok || r.Status != txn.StatusYes || l.recovery.byID[s.id] != nil {
		return
	}
	if h := l.debts.holders[s.id]; !h.awaited && now.Sub(h.since) < l.recovery.lateness.allowed(now) {
		l.supervise(now, s.id, s.since)
		return
	}
	if until := l.waitsUntil(s); until > now {
		// It is looked at again within RecoverAfter, because a request may begin to wait meanwhile.
		l.supervise(min(now, until.Add(-l.cfg.RecoverAfter)), s.id, max(s.since, all.lastHeard(s.id)))
		return
	}
	if !l.makeRoomForInquiry(now) {
		l.supervise(now, s.id, s.since) // behind the others, so that those that have ended do not pile up
		return
	}
	l.inquire(now, &inquiry{id: s.id, since: s.since, prepared: true, frozen: r.Frozen}, r.Members)
}

// recoverNow starts an inquiry about a prepared transaction before it is due.
func (l *Leader) recoverNow(now wire.Time, id txn.ID) {
	if l.recovery.byID[id] != nil || !l.makeRoomForInquiry(now) {
		return
	}
	r, _ := l.state.Find(id)
	l.inquire(now, &inquiry{id: id, since: now, prepared: true, frozen: r.Frozen}, r.Members)
}

// makeRoomForInquiry reports whether another inquiry may begin. It may stop the oldest one.
func (l *Leader) makeRoomForInquiry(now wire.Time) bool {
	q := l.recovery.inquiries
	if len(q) < maxInquiries {
		return true
	}
	if now < q[0].begun.Add(inquiryTime) {
		return false
	}
	l.giveUp(now, q[0])
	return true
}

// inquire asks all other participants at the same time.
func (l *Leader) inquire(now wire.Time, q *inquiry, members []twopc.Member) {
	r := &l.recovery
	r.started++
	q.begun, q.late = now, l.voteHeld(q.id)
	r.inquiries = append(r.inquiries, q)
	r.byID[q.id] = q
	own, _ := l.state.Find(q.id)
	q.asked = make([]asked, 0, len(members))
	for _, m := range members {
		if m.Group == l.state.Group() {
			continue
		}
		question := twopc.Inquiry{Of: m.Group, Generation: m.Generation, Session: m.Session, ID: q.id, Freeze: q.frozen, Credential: own.Credential}
		request := &route.Request{Kind: wire.KindInquiry, Group: r.sender.Group(m.Group), Body: twopc.InquiryBody.Append(nil, &question), Held: true}
		q.asked = append(q.asked, asked{Member: m, request: request})
		r.sender.Send(now, request)
	}
	l.decide(now, q) // this shard may be the only participant
}

// InquiryReply takes the answer of another group's replica to an inquiry. The caller has checked
// that it comes from there.
func (l *Leader) InquiryReply(now wire.Time, from route.Target, body []byte) {
	l.now = now
	var f twopc.InquiryReply
	if twopc.InquiryReplyBody.Decode(body, &f) != nil {
		l.ignored++
		return
	}
	q := l.recovery.byID[f.ID]
	if q == nil {
		return // it is settled
	}
	i := slices.IndexFunc(q.asked, func(a asked) bool { return a.Group == from.Group })
	if i < 0 || q.asked[i].request == nil {
		return // it has answered already
	}
	if q.frozen && f.Status == txn.StatusYes && !f.Frozen {
		return // it answered before it was frozen, when the coordinator could still settle it
	}
	a := &q.asked[i]
	if f.Reason != 0 {
		l.recovery.refused(now, a.request, from, f.Reason, f.View)
		return
	}
	a.request.Answered(now, from.Replica)
	l.recovery.sender.Stop(a.request)
	a.request, a.status, a.time = nil, f.Status, f.Time
	q.late = q.late || f.Late
	l.decide(now, q)
}

// refused repeats a request that a replica of another shard has refused.
func (r *recovery) refused(now wire.Time, q *route.Request, by route.Target, reason txn.Reason, view wire.View) {
	if !r.sender.Refused(now, q, by.Replica, &txn.Refusal{Reason: reason, View: view}) {
		r.sender.BackOff(now, q)
	}
}

// conclude proposes the command that ends an inquiry. The inquiry lasts until it is applied.
func (l *Leader) conclude(q *inquiry, kind wire.Kind, body []byte) {
	l.stopAsking(q)
	q.decided = true
	l.proposeOwn(kind, body)
}

func (l *Leader) stopAsking(q *inquiry) {
	for i := range q.asked {
		if a := &q.asked[i]; a.request != nil {
			l.recovery.sender.Stop(a.request)
			a.request = nil
		}
	}
}

// end ends an inquiry.
func (l *Leader) end(q *inquiry) {
	l.stopAsking(q)
	r := &l.recovery
	delete(r.byID, q.id)
	i := slices.Index(r.inquiries, q)
	r.inquiries = slices.Delete(r.inquiries, i, i+1)
}

// giveUp ends an inquiry without a result. A prepared transaction becomes due again later.
func (l *Leader) giveUp(now wire.Time, q *inquiry) {
	l.end(q)
	if q.prepared {
		l.supervise(now, q.id, q.since)
	}
}

// recoveryNotProposed gives up an inquiry whose last command the log did not accept.
func (l *Leader) recoveryNotProposed(r *request) {
	q := l.recovery.byID[r.id()]
	if q != nil && q.decided && (r.kind == wire.KindSettle || r.kind == wire.KindForget || r.kind == wire.KindResolve) {
		l.giveUp(l.now, q)
	}
}

// recoveryApplied updates transaction recovery when a command was applied.
func (l *Leader) recoveryApplied(result *participant.Result) {
	r, id := &l.recovery, result.ID
	if result.Voted && result.Status == txn.StatusYes {
		l.supervise(l.now, id, l.now)
	}
	if result.Released != nil {
		delete(r.undecidable, id)
	}
	q := r.byID[id]
	if q == nil {
		return
	}
	wasFrozen := !q.frozen && result.Frozen && result.Status == txn.StatusYes
	if result.Released == nil && result.Kind != wire.KindSettle && result.Kind != wire.KindForget && !wasFrozen {
		return
	}
	if q.prepared && result.Released != nil {
		r.longest = max(r.longest, l.now.Sub(q.since))
	}
	l.end(q)
	switch rec, ok := l.state.Find(id); {
	case !ok || rec.Status != txn.StatusYes:
	case wasFrozen:
		l.inquire(l.now, &inquiry{id: id, since: q.since, prepared: true, frozen: true}, rec.Members)
	default: // a Settle had no effect, because it was proposed before the transaction was frozen
		l.supervise(l.now, id, q.since)
	}
}

// Inquiry takes another group's question about a transaction in which both take part. The caller
// has checked that it comes from there. If there is no record, the leader logs a refusal. The
// result of that entry is the answer.
func (l *Leader) Inquiry(now wire.Time, from wire.Addr, body []byte) {
	l.now = now
	var m twopc.Inquiry
	if twopc.InquiryBody.Decode(body, &m) != nil || m.Of != l.state.Group() || m.ID.Client == 0 {
		l.ignored++
		return
	}
	to := sender{wire.Caller{Addr: from}, true}
	_, found := l.state.Find(m.ID)
	time, forgotten := txn.Timestamp(0), false
	if !found {
		time, forgotten = l.state.Committed(m.ID)
	}
	switch {
	case l.role != leading:
		l.replyToInquiry(to, &twopc.InquiryReply{ID: m.ID, Reason: l.notLeading().Reason, View: l.view})
	case forgotten: // the participant that asks has lost what it had applied
		l.replyToInquiry(to, &twopc.InquiryReply{ID: m.ID, Status: txn.StatusCommitted, Time: time})
	case m.Generation > l.state.Generation():
		l.replyToInquiry(to, &twopc.InquiryReply{ID: m.ID, Reason: txn.ReasonNotReady, View: l.view})
	case m.Generation < l.state.Generation() && !found:
		l.replyToInquiry(to, &twopc.InquiryReply{ID: m.ID, Status: txn.StatusLost})
	default:
		resolve := twopc.Resolve{ID: m.ID, Session: m.Session, Freeze: m.Freeze, Credential: m.Credential}
		l.command(now, to, wire.KindResolve, twopc.ResolveBody.Append(nil, &resolve))
	}
}
