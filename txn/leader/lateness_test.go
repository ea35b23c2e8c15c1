package leader

import (
	"fmt"
	"testing"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/leader/recovery"
	"github.com/anodekv/anode/txn/leader/times"
	"github.com/anodekv/anode/txn/twopc"
)

// indebted returns a shard at which the client me has run its host into debt, and a function that
// reports whether a client of that host is barred from a key.
func indebted(t *testing.T) (*one, func(txn.ClientID, string) bool) {
	o := newPeer(t)
	for seq := uint64(2); seq < 14; seq += 2 {
		o.send(wire.KindPrepare, among(seq, writes("k"), 5))
		o.flush()
		o.send(wire.KindRead, enc(&txn.ReadRequest{Nonce: seq, Keys: [][]byte{[]byte("k")}}))
		o.pass(times.DefaultRecoverAfter)
		o.found(5, twopc.InquiryReply{ID: tid(seq), Status: txn.StatusRefused})
		o.flush()
	}
	return o, func(client txn.ClientID, key string) bool {
		var p twopc.Prepare
		see(twopc.PrepareBody.Decode(among(100, writes(key), 5), &p) == nil, "a Prepare is decoded")
		p.ID.Client = client
		return o.do(wire.KindPrepare, enc(&p)).Kind == wire.KindRefusal
	}
}

var overloadStories = []story{
	{"a debt bars no client that ends its transactions", "late-client-barred", func(t *testing.T) {
		o, barred := indebted(t)
		see(barred(me, "x"), "the client is barred")
		o.do(wire.KindAbort, abort(2))
		see(!barred(me, "k"), "its late outcome frees it")
	}},
	{"a neighbour is barred only from contended keys, and only once", "neighbour-barred new-id-escapes-debt", func(t *testing.T) {
		o, barred := indebted(t)
		see(!barred(8, "x") && barred(8, "k"), "only the contended key is barred")
		o.do(wire.KindResolve, enc(&twopc.Resolve{ID: txn.ID{Client: 8, Seq: 100}, Session: opened}))
		see(!barred(8, "k"), "it is free after it has given up")
	}},
	{"late coordinators get more time while nobody waits", "lateness-ignored lateness-delays-others", func(t *testing.T) {
		o := newPeer(t)
		for seq := range uint64(recovery.LateWeight) {
			o.do(wire.KindPrepare, among(100+seq, writes(fmt.Sprint(seq)), 5))
		}
		o.pass(wire.Second)
		for seq := range uint64(recovery.LateWeight) {
			o.found(5, twopc.InquiryReply{ID: tid(100 + seq), Status: txn.StatusYes})
			o.flush()
			o.do(wire.KindCommit, commit(100+seq))
		}
		o.do(wire.KindPrepare, among(2, writes("k"), 5))
		see(len(o.pass(wire.Second)) == 0, "the leader waits")
		o.send(wire.KindRead, enc(&txn.ReadRequest{Nonce: 1, Keys: [][]byte{[]byte("k")}}))
		see(len(o.pass(times.DefaultRecoverAfter)) > 0, "it recovers what is awaited")
	}},
}
