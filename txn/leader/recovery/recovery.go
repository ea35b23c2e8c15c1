// Package recovery is transaction recovery at the leader of a shard. If a transaction stays
// prepared because its coordinator is silent, the leader asks the other participants about it, and
// proposes what their logs decide. It also asks about commits whose client is gone, in order to
// forget them. The scenarios that test it are in package leader.
package recovery

import (
	"cmp"
	"slices"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/leader/duty"
	"github.com/anodekv/anode/txn/leader/times"
	"github.com/anodekv/anode/txn/participant"
	"github.com/anodekv/anode/txn/route"
	"github.com/anodekv/anode/txn/twopc"
)

// MaxInquiries bounds the transactions that a shard asks about at the same time. Others wait.
const MaxInquiries = 256

// Config has the settings of the same names in the configuration of the leader.
type Config struct{ RecoverAfter, SessionTimeout wire.Duration }

// Counts are statistics, which outlast a term.
type Counts struct {
	// Longest is the longest time for which a transaction stayed prepared before it was settled.
	Longest wire.Duration
	// Started counts inquiries, and Contradictions the answers that contradict the log.
	Started, Contradictions uint64
}

// Recovery is the state of transaction recovery in one term.
//
// Invariant: each prepared transaction is supervised or has an inquiry.
type Recovery struct {
	Counts
	shard  *duty.Shard
	cfg    Config
	duties duty.List

	// supervised are the transactions that were prepared in this term, in the order in which they
	// are due. Those that have ended are removed when they are due.
	supervised   []supervised
	coordinators coordinators
	lateness     lateness
	// inquiries are in the order in which they began. Invariant: at most MaxInquiries.
	inquiries []*inquiry
	byID      map[txn.ID]*inquiry
	// undecidable are the prepared transactions in which a shard takes part that has lost its data.
	// They are settled when all others have answered.
	undecidable map[txn.ID]bool
	// awaited are in the order of their ops, see standing.go.
	awaited []awaitedVote
	cleanup cleanup
	debts   debts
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
	// boundAt is an op at which this shard's vote was binding, or 0.
	boundAt wire.Op
}

// asked is one of the other participants, and what its log says.
type asked struct {
	twopc.Member
	request  *route.Request // nil if the participant has answered
	status   txn.Status     // 0 if it has not
	time     txn.Timestamp
	standing twopc.Standing
	binds    bool // the request makes its vote binding
}

// New returns the recovery of a shard. [Recovery.Reset] must follow.
func New(shard *duty.Shard, cfg Config) *Recovery { return &Recovery{shard: shard, cfg: cfg} }

// Reset forgets everything but the counts, at the end of a term.
func (r *Recovery) Reset(now wire.Time) {
	*r = Recovery{
		Counts: r.Counts, shard: r.shard, cfg: r.cfg, debts: newDebts(),
		coordinators: coordinators{byClient: map[txn.ClientID]*coordinator{}},
		byID:         map[txn.ID]*inquiry{}, undecidable: map[txn.ID]bool{},
		cleanup: cleanup{sessionsAt: now.Add(r.cfg.SessionTimeout / IdleChecks)},
	}
}

// SuperviseAll begins to supervise all transactions that are prepared, at the beginning of a term.
func (r *Recovery) SuperviseAll(now wire.Time) {
	for _, id := range r.shard.State.Prepared() {
		r.debts.holders[id] = Holder{Since: now}
		if vote, _ := r.shard.State.Find(id); needsShards(&vote) {
			r.supervise(now.Add(-r.cfg.RecoverAfter), id, now)
		} else {
			r.supervise(now, id, now)
		}
	}
}

// needsShards reports whether a prepared transaction waits for nothing from its coordinator. A
// frozen one ignores its Commit, and a withdrawn one waits for disks.
func needsShards(vote *participant.Record) bool {
	return vote.Frozen || vote.Standing == twopc.Withdrawn
}

// supervise makes a transaction due when RecoverAfter has passed since a time.
func (r *Recovery) supervise(from wire.Time, id txn.ID, since wire.Time) {
	s := supervised{id, since, from.Add(r.cfg.RecoverAfter)}
	i := len(r.supervised)
	if i > 0 && r.supervised[i-1].due > s.due {
		i, _ = slices.BinarySearchFunc(r.supervised, s.due+1, func(o supervised, due wire.Time) int { return cmp.Compare(o.due, due) })
	}
	r.supervised = slices.Insert(r.supervised, i, s)
	vote, _ := r.shard.State.Find(id)
	r.coordinators.add(id, vote.Credential, r.debts.holders[id].Coordinator.Addr)
}

// Open counts the prepared transactions that others are asked about. It includes those
// that are undecidable and wait for their next inquiry.
func (r *Recovery) Open() (n, undecidable int) {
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
	return n, len(r.undecidable)
}

// Tick does what is due.
func (r *Recovery) Tick(now wire.Time) duty.List {
	for len(r.supervised) > 0 && r.supervised[0].due <= now {
		s := r.supervised[0]
		r.supervised = r.supervised[1:]
		r.recoverIfSilent(now, s)
	}
	r.cleanupTick(now)
	return r.duties.Take()
}

// Deadline returns when Tick must be called next.
func (r *Recovery) Deadline() wire.Time {
	if len(r.supervised) > 0 {
		return min(r.cleanupDeadline(), r.supervised[0].due)
	}
	return r.cleanupDeadline()
}

// Inquires reports whether the other participants are asked about a transaction.
func (r *Recovery) Inquires(id txn.ID) bool { return r.byID[id] != nil }

// recoverIfSilent starts an inquiry about a transaction that is due, if it is still prepared and
// its coordinator is silent.
func (r *Recovery) recoverIfSilent(now wire.Time, s supervised) {
	defer r.coordinators.remove(s.id) // afterwards, so that the coordinator is not forgotten in between
	vote, ok := r.shard.State.Find(s.id)
	if !ok || vote.Status != txn.StatusYes || r.Inquires(s.id) {
		return
	}
	if vote.Standing == twopc.Withdrawn {
		r.noteWithdrawn(now, s.id)
		r.supervise(now, s.id, s.since) // in case the log does not accept the Settle
		return
	}
	if !vote.Frozen && r.leaveToCoordinator(now, s) {
		return
	}
	if !r.makeRoomForInquiry(now) {
		r.supervise(now, s.id, s.since) // behind the others, so that those that have ended do not pile up
		return
	}
	r.inquire(now, &inquiry{id: s.id, since: s.since, prepared: true, frozen: vote.Frozen}, vote.Members)
}

// leaveToCoordinator reports whether the coordinator of a transaction gets more time. The
// transaction is then supervised again.
func (r *Recovery) leaveToCoordinator(now wire.Time, s supervised) bool {
	if h := r.debts.holders[s.id]; !h.awaited && now.Sub(h.Since) < r.lateness.allowed(now) {
		r.supervise(now, s.id, s.since)
		return true
	}
	heard, _ := r.LastHeard(s.id)
	heard = max(s.since, heard)
	if until := r.waitsUntil(s.id, heard); until > now {
		// It is looked at again within RecoverAfter, because a request may begin to wait meanwhile.
		r.supervise(min(now, until.Add(-r.cfg.RecoverAfter)), s.id, heard)
		return true
	}
	return false
}

// Start starts an inquiry about a prepared transaction before it is due.
func (r *Recovery) Start(now wire.Time, id txn.ID) duty.List {
	vote, _ := r.shard.State.Find(id)
	if vote.Standing != twopc.Withdrawn && !r.Inquires(id) && r.makeRoomForInquiry(now) {
		r.inquire(now, &inquiry{id: id, since: now, prepared: true, frozen: vote.Frozen}, vote.Members)
	}
	return r.duties.Take()
}

// makeRoomForInquiry reports whether another inquiry may begin. It may stop the oldest one.
func (r *Recovery) makeRoomForInquiry(now wire.Time) bool {
	q := r.inquiries
	if len(q) < MaxInquiries {
		return true
	}
	if now < q[0].begun.Add(times.InquiryTime) {
		return false
	}
	r.giveUp(now, q[0])
	return true
}

// inquire asks all other participants at the same time.
func (r *Recovery) inquire(now wire.Time, q *inquiry, members []twopc.Member) {
	r.Started++
	q.begun, q.late = now, r.VoteHeld(q.id)
	r.inquiries = append(r.inquiries, q)
	r.byID[q.id] = q
	own, _ := r.shard.State.Find(q.id)
	q.asked = make([]asked, 0, len(members))
	for _, m := range members {
		if m.Shard == r.shard.State.Shard() {
			continue
		}
		a := asked{Member: m}
		r.ask(now, q, &a, &own)
		q.asked = append(q.asked, a)
	}
	r.decide(now, q) // this shard may be the only participant
}

// ask sends the question of an inquiry to one participant.
func (r *Recovery) ask(now wire.Time, q *inquiry, a *asked, own *participant.Record) {
	question := twopc.Inquiry{Of: a.Shard, Generation: a.Generation, Session: a.Session, ID: q.id, Freeze: q.frozen, Credential: own.Credential}
	question.Bind = a.binds
	a.request = r.shard.Others.Ask(now, a.Shard, wire.KindInquiry, twopc.InquiryBody.Append(nil, &question))
}

// Answered takes the answer of another shard's replica to an inquiry.
func (r *Recovery) Answered(now wire.Time, from route.Target, f *twopc.InquiryReply) duty.List {
	q := r.byID[f.ID]
	if q == nil {
		return nil // it is settled
	}
	i := slices.IndexFunc(q.asked, func(a asked) bool { return a.Shard == from.Shard })
	if i < 0 || q.asked[i].request == nil {
		return nil // it has answered already
	}
	if q.frozen && f.Status == txn.StatusYes && !f.Frozen {
		return nil // it answered before it was frozen, when the coordinator could still settle it
	}
	a := &q.asked[i]
	if a.binds && f.Standing == twopc.Withdrawable {
		return nil // it answers the first question
	}
	if f.Reason != 0 {
		r.shard.Others.Repeat(now, a.request, from, f.Reason, f.View)
		return nil
	}
	a.request.Answered(now, from.Replica)
	r.shard.Others.Stop(a.request)
	a.request, a.status, a.time = nil, f.Status, f.Time
	a.standing = f.Standing
	q.late = q.late || f.Late
	r.decide(now, q)
	return r.duties.Take()
}

// conclude proposes the command that ends an inquiry. The inquiry lasts until it is applied.
func (r *Recovery) conclude(q *inquiry, kind wire.Kind, body []byte) {
	r.stopAsking(q)
	q.decided = true
	r.duties.Propose(kind, body)
}

func (r *Recovery) stopAsking(q *inquiry) {
	for i := range q.asked {
		if a := &q.asked[i]; a.request != nil {
			r.shard.Others.Stop(a.request)
			a.request = nil
		}
	}
}

// end ends an inquiry.
func (r *Recovery) end(q *inquiry) {
	r.stopAsking(q)
	delete(r.byID, q.id)
	i := slices.Index(r.inquiries, q)
	r.inquiries = slices.Delete(r.inquiries, i, i+1)
}

// giveUp ends an inquiry without a result. A prepared transaction becomes due again later.
func (r *Recovery) giveUp(now wire.Time, q *inquiry) {
	r.end(q)
	if q.prepared {
		r.supervise(now, q.id, q.since)
	}
}

// NotProposed gives up an inquiry whose command the log did not accept.
func (r *Recovery) NotProposed(now wire.Time, kind wire.Kind, id txn.ID) {
	q := r.byID[id]
	if q != nil && (q.decided && (kind == wire.KindSettle || kind == wire.KindForget) || kind == wire.KindResolve) {
		r.giveUp(now, q)
	}
}

// Applied takes the result of a command.
func (r *Recovery) Applied(now wire.Time, result *participant.Result) duty.List {
	r.updateDebts(now, result)
	id := result.ID
	if result.Voted && result.Status == txn.StatusYes {
		r.supervise(now, id, now)
	}
	if result.Released != nil {
		delete(r.undecidable, id)
	}
	if result.Standing == twopc.Withdrawn {
		r.noteWithdrawn(now, id)
		return r.duties.Take()
	}
	q := r.byID[id]
	frozen := result.Frozen && result.Status == txn.StatusYes
	if q == nil && frozen { // by the inquiry of another participant
		return r.Start(now, id)
	}
	if q == nil {
		return nil
	}
	wasFrozen := !q.frozen && frozen
	if result.Released == nil && result.Kind != wire.KindSettle && result.Kind != wire.KindForget && !wasFrozen {
		if result.Kind == wire.KindResolve && q.prepared { // it may have bound the vote
			r.decide(now, q)
		}
		return r.duties.Take()
	}
	if q.prepared && result.Released != nil {
		r.Longest = max(r.Longest, now.Sub(q.since))
	}
	r.end(q)
	switch rec, ok := r.shard.State.Find(id); {
	case !ok || rec.Status != txn.StatusYes:
	case wasFrozen:
		r.inquire(now, &inquiry{id: id, since: q.since, prepared: true, frozen: true}, rec.Members)
	default: // a Settle had no effect, because it was proposed before the transaction was frozen
		r.supervise(now, id, q.since)
	}
	return r.duties.Take()
}

// AnswerForRemoved lets each removed shard answer "none" to the inquiries that wait for it.
func (r *Recovery) AnswerForRemoved(now wire.Time, removed func(wire.ShardID) bool) duty.List {
	var answered []*inquiry
	for _, q := range r.inquiries {
		for i := range q.asked {
			if a := &q.asked[i]; a.request != nil && removed(a.Shard) {
				r.shard.Others.Stop(a.request)
				a.request, a.status, answered = nil, txn.StatusNone, append(answered, q)
			}
		}
	}
	for _, q := range answered {
		if r.byID[q.id] == q {
			r.decide(now, q)
		}
	}
	return r.duties.Take()
}
