package leader

import (
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/participant"
	"github.com/anodekv/anode/txn/twopc"
)

func (l *Leader) reply(to wire.Caller, kind wire.Kind, body []byte) {
	if kind.ToClient() {
		l.meter.Bytes(l.now, to, len(body))
	}
	l.ready.Replies = append(l.ready.Replies, Reply{to.Addr, kind, body, to.Ticket})
}

var voteInDoubt = txn.Refusal{Reason: txn.ReasonWaited, Detail: "the shard has lost data, and the participants are about to settle the transaction"}

// answer answers a command with its result.
func (l *Leader) answer(to sender, r *request, result *participant.Result) {
	id := r.id()
	switch {
	case !to.Addr.IsValid():
	case to.replica:
		l.replyToInquiry(to, &twopc.InquiryReply{ID: id, Status: result.Status, Time: result.Time, Frozen: result.Frozen, Standing: result.Standing})
	case result.Standing == twopc.Doubtful: // the coordinator would count it as a yes
		l.refuse(to, r, &voteInDoubt)
	case result.Session != 0:
		m := txn.SessionReply{Client: id.Client, First: id.Seq, Session: result.Session, Generation: l.state.Generation(), Reserved: result.DeletesOnly, Level: l.state.Level()}
		l.reply(to.Caller, wire.KindSessionReply, txn.SessionReplyBody.Append(nil, &m))
	case result.Status == 0 && result.Denial != "":
		l.replyRefusal(to.Caller, txn.Refusal{Kind: r.kind, ID: id, Reason: txn.ReasonDenied, Detail: result.Denial})
	case result.Status == 0:
		l.replyRefusal(to.Caller, txn.Refusal{Kind: r.kind, ID: id, Reason: txn.ReasonUnproven, Detail: result.Objection})
	case r.kind == wire.KindSetGate:
		l.gate.reply(to.Caller, id.Seq)
	default:
		m := &l.pool.txnReply
		*m = txn.TxnReply{
			ID: id, Status: result.Status, Time: result.Time, Key: result.Key, Early: l.wantsProposals(), Level: l.state.Level(),
			Failure: result.Failure, Sums: result.Sums, Denial: []byte(result.Denial),
		}
		if m.Status == txn.StatusCommitted && l.role == leading { // a rollback may remove versions
			m.Applied = l.state.Applied()
		}
		if m.Early {
			m.Saves = l.cfg.earlySaves(l.fast.commits.Time())
		}
		if r.kind == wire.KindPrepare {
			m.Hot = l.order.HotKey(r.work())
		}
		r.explain(m)
		if m.Blocked {
			m.Awaits, m.Stranded = l.recovery.Stranded(l.now, m.Key)
		}
		l.replyStatus(to.Caller, r, m)
	}
}

// replyStatus tells a client the status of a transaction.
func (l *Leader) replyStatus(to wire.Caller, r *request, m *txn.TxnReply) {
	write := func(to []byte) []byte { return txn.TxnReplyBody.Append(to, m) }
	if l.revivable(r, m.Status) {
		l.replyFromDisk(to, wire.KindTxnReply, write)
		l.held.hurry(l.state.Applied())
		return
	}
	if !r.acrossShards() {
		l.reply(to, wire.KindTxnReply, l.replies.append(write))
		return
	}
	l.replyFromDisk(to, wire.KindTxnReply, write)
	if l.onDisk() {
		return
	}
	if r.votesProvisionally(&l.shard, m.Status) {
		m.Provisional = true
		l.reply(to, wire.KindTxnReply, l.replies.append(write))
	}
	// After a no, other participants hold locks in vain. Nobody waits for the answer to an outcome.
	if r.kind == wire.KindResolve || r.kind == wire.KindSetUser || r.kind == wire.KindPrepare && (!m.Provisional || m.Status == txn.StatusNo) {
		l.held.hurry(l.state.Applied())
	}
}

// replyToInquiry answers a replica of another shard. A refusal promises nothing, and leaves at
// once.
func (l *Leader) replyToInquiry(to sender, f *twopc.InquiryReply) {
	write := func(to []byte) []byte { return twopc.InquiryReplyBody.Append(to, f) }
	if f.Reason != 0 {
		l.reply(to.Caller, wire.KindInquiryReply, write(nil))
		return
	}
	f.Late = l.recovery.VoteHeld(f.ID)
	l.replyFromDisk(to.Caller, wire.KindInquiryReply, write)
	l.held.hurry(l.state.Applied())
}

// refuse refuses a command that was not proposed. It completes why, but does not change it.
func (l *Leader) refuse(to sender, r *request, why *txn.Refusal) {
	if !to.Addr.IsValid() {
		return
	}
	if to.replica {
		l.replyToInquiry(to, &twopc.InquiryReply{ID: r.id(), Reason: why.Reason, View: l.view})
		return
	}
	m := *why
	m.Kind, m.ID = r.kind, r.id()
	l.replyRefusal(to.Caller, m)
}

func (l *Leader) refuseAll(r *request, why *txn.Refusal) {
	for _, to := range r.senders {
		l.refuse(to, r, why)
	}
}

func (l *Leader) refuseRead(r *read, why *txn.Refusal) {
	m := *why
	m.Kind, m.Nonce = r.kind, r.nonce
	l.replyRefusal(r.from, m)
}

func (l *Leader) replyRefusal(to wire.Caller, m txn.Refusal) {
	if m.Reason < txn.Reasons {
		l.traffic.Refused[m.Reason]++
	}
	m.View = l.view
	l.reply(to, wire.KindRefusal, txn.RefusalBody.Append(nil, &m))
}
