package leader

import (
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/participant"
	"github.com/anodekv/anode/txn/twopc"
)

// A coordinator may delay a Commit for a moment, to send it with a later request. It should not
// while a request waits for the transaction. So the leader then repeats the vote, once, with
// [txn.TxnReply.Awaited]. If that is lost, the Commit comes at the end of the delay. The final vote
// may wait for a write to the disks, which then begins without a pause, too.

// reportAwaited tells the coordinators of the transactions that have locked a key that a request is
// about to wait for it.
func (l *Leader) reportAwaited(key []byte) {
	l.recovery.Contended(l.now)
	if l.order.Awaited(&txn.Work{Reads: []txn.Read{{Key: key}}}) {
		return // they know
	}
	for _, id := range (participant.Locks{Reader: l.state}).Holders(key) {
		l.repeatVote(id)
	}
}

// reportIfAwaited does the same after a yes-vote, if requests have waited for its claims.
func (l *Leader) reportIfAwaited(r *request) {
	if l.order.Awaited(r.work()) {
		l.recovery.Contended(l.now)
		l.repeatVote(r.id())
	}
}

func (l *Leader) repeatVote(id txn.ID) {
	h := l.recovery.Holder(id)
	vote, _ := l.state.Find(id)
	l.held.hurry(h.Op)
	final := l.shard.Disk.Covers(h.Op)
	if vote.Status != txn.StatusYes || vote.Standing == twopc.Withdrawn {
		return
	}
	tell := h.Coordinator.Addr.IsValid()
	l.recovery.Awaited(id, tell)
	if !tell {
		return
	}
	m := txn.TxnReply{ID: id, Status: vote.Status, Time: vote.Time, Sums: vote.Sums, Early: l.wantsProposals(), Level: h.Level, Awaited: true}
	locks, _ := participant.Locks{Reader: l.state}.Vote(id)
	if !final && (!h.Provisional || l.shard.TouchesNotDurable(locks)) {
		l.replyFromDisk(h.Coordinator, wire.KindTxnReply, func(to []byte) []byte { return txn.TxnReplyBody.Append(to, &m) })
		l.held.hurry(l.state.Applied())
		return
	}
	m.Provisional = !final
	l.reply(h.Coordinator, wire.KindTxnReply, txn.TxnReplyBody.Append(nil, &m))
}
