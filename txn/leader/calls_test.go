package leader

import (
	"testing"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/twopc"
)

// A request that callers share counts for each of them that it has served.
func TestSharedRequestsCountAsTheirCalls(t *testing.T) {
	o := newOne(t)
	want := func(what string, kind wire.Kind, request any, calls uint64) {
		t.Helper()
		before := o.Traffic().Of(kind).Buckets[0]
		o.send(kind, enc(request))
		o.flush()
		if n := o.Traffic().Of(kind).Buckets[0] - before; n != calls {
			t.Errorf("%s counts as %d calls, want %d", what, n, calls)
		}
	}
	want("a merged Submit", wire.KindSubmit,
		&txn.Submit{ID: tid(1), Session: 1, Work: writes("a", "b", "c", "d"), Parts: txn.Parts{0, 1, 1, 2}}, 3)
	want("a merged Prepare", wire.KindPrepare, &twopc.Prepare{ID: tid(2), Work: writes("e", "f"), Parts: txn.Parts{0, 1},
		Members: []twopc.Member{{Shard: 0, Session: 1}, {Shard: 5, Session: 9}}, Secrets: hashes}, 2)
	stale := writes("a", "b")
	stale.Reads = []txn.Read{{Key: []byte("a")}}
	want("a merged Submit with a conflict", wire.KindSubmit,
		&txn.Submit{ID: tid(3), Session: 1, Work: stale, Parts: txn.Parts{0, 1}}, 1)
	c, d, locked := []byte("c"), []byte("d"), []byte("e")
	want("the read of one caller", wire.KindRead, &txn.ReadRequest{Nonce: 1, Keys: [][]byte{c, d}}, 1)
	want("a shared read", wire.KindRead, &txn.ReadRequest{Nonce: 2, Keys: [][]byte{c, locked, d}, Shared: true}, 2)
}
