package leader

import (
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/route"
	"github.com/anodekv/anode/txn/twopc"
)

// What package recovery needs of the leader: its messages, and answers to other shards.

// SetStrain sets how much later than usual messages may come because the machines are busy. A
// coordinator may be silent for that much longer.
func (l *Leader) SetStrain(d wire.Duration) { l.recovery.SetStrain(d) }

// Alarms returns the contradictions in [Leader.Stats] alone, which is cheaper.
func (l *Leader) Alarms() uint64 { return l.state.Alarms() + l.recovery.Contradictions }

// recoveryDeadline returns when transaction recovery, a rollback, a raise of the level or a request
// to another shard needs a tick.
func (l *Leader) recoveryDeadline() (wire.Time, bool) {
	if l.role == rollingBack || l.role == raising {
		return l.now, true
	}
	if l.role != leading {
		return 0, false
	}
	at := l.recovery.Deadline()
	if due, ok := l.shard.Others.NextDeadline(); ok {
		at = min(at, due)
	}
	return at, true
}

// InquiryReply takes the answer of another shard's replica to an inquiry. The caller has checked
// that it comes from there.
func (l *Leader) InquiryReply(now wire.Time, from route.Target, body []byte) {
	l.now = now
	var f twopc.InquiryReply
	if twopc.InquiryReplyBody.Decode(body, &f) != nil {
		l.ignored++
		return
	}
	l.carryOut(l.recovery.Answered(now, from, &f))
}

// Inquiry takes another shard's question about a transaction in which both take part. The caller
// has checked that it comes from there. If there is no record, the leader logs a refusal. The
// result of that entry is the answer.
func (l *Leader) Inquiry(now wire.Time, from wire.Addr, body []byte) {
	l.now = now
	var m twopc.Inquiry
	if twopc.InquiryBody.Decode(body, &m) != nil || m.Of != l.state.Shard() || m.ID.Client == 0 {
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
		resolve := twopc.Resolve{ID: m.ID, Session: m.Session, Freeze: m.Freeze, Credential: m.Credential, Bind: m.Bind}
		l.command(now, to, wire.KindResolve, twopc.ResolveBody.Append(nil, &resolve))
	}
}
