package leader

import (
	"fmt"
	"testing"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
)

// BenchmarkIdleWatches measures a leader with 1,000 watches whose keys do not change, for the time
// of one heartbeat: each watch asks once, and other keys get 100 commits. The prepared transactions
// write keys of no watch, or all but the oldest write keys of all watches.
func BenchmarkIdleWatches(b *testing.B) {
	b.Run("prepared=0", func(b *testing.B) { idleWatches(b, 0, "own/%d/") })
	b.Run("prepared=1000", func(b *testing.B) { idleWatches(b, 1000, "own/%d/") })
	b.Run("prepared=1000,watched", func(b *testing.B) { idleWatches(b, 1000, "locked/%.0s") })
}

func idleWatches(b *testing.B, prepared int, prefix string) {
	const watchers, commits = 1000, 100
	o := newWatched(b)
	for i := range prepared {
		o.do(wire.KindPrepare, prepare(uint64(1+i), writes(fmt.Sprint([]string{"oldest", "locked/"}[min(i, 1)], i))))
	}
	requests := make([]txn.WatchRequest, watchers)
	for i := range requests {
		requests[i] = txn.WatchRequest{Watch: uint64(i), Select: txn.Selection{Prefix: fmt.Appendf(nil, prefix, []byte{byte(i), byte(i >> 8)})}}
	}
	var nonce uint64
	for b.Loop() {
		after := txn.EndOf(o.s.Clock())
		for _, q := range requests {
			nonce++
			q.Nonce, q.After = nonce, after
			o.send(wire.KindWatch, enc(&q))
		}
		o.flush()
		for range commits {
			o.put("other")
			for end := o.now.Add(txn.WatchWait / commits); o.now < end; o.takeReady() {
				o.now = o.now.Add(txn.WatchWait / commits / 2)
				o.Tick(o.now)
			}
		}
		for len(o.watches.All()) > 0 {
			o.now, _ = o.watches.Deadline(o.now)
			o.Tick(o.now)
			o.takeReady()
		}
		o.replies = o.replies[:0]
	}
}
