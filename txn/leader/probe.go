package leader

import (
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/leader/concurrency"
)

// probeQuery is a [txn.Probe]: a read of no keys that waits until the whole log is on disk.
type probeQuery struct{ keysQuery }

func (probeQuery) awaits(order *concurrency.Manager, _ *read) uint64 { return order.LastLogged() }

func (probeQuery) answer(l *Leader, r *read, _ *waiter) {
	if l.held.areLate(l.now) {
		l.refuseRead(r, &waitsForDisks)
		return
	}
	l.held.hurry(l.state.Applied())
	reply := txn.ReadReply{Nonce: r.nonce}
	l.replyFromDisk(r.from, wire.KindReadReply, func(to []byte) []byte { return txn.ReadReplyBody.Append(to, &reply) })
}
