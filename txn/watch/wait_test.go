package watch

import (
	"testing"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
)

func TestAnIdleWatchOfManyShardsAsksLessOften(t *testing.T) {
	const ms = wire.Millisecond
	for _, c := range []struct {
		shards    int
		set, want wire.Duration
	}{{1, 0, 250 * ms}, {8, 0, 250 * ms}, {16, 0, 500 * ms}, {32, 0, 1000 * ms}, {100, 0, 1000 * ms}, {100, 250 * ms, 250 * ms}} {
		var shards []Shard
		for g := range wire.ShardID(c.shards) {
			shards = append(shards, Shard{ID: g})
		}
		w := New(1, txn.Selection{}, txn.EndOf(1), shards)
		w.SetWait(c.set)
		for _, q := range w.Requests() {
			_ = w.Add([]Reply{{q.ID, txn.WatchReply{Through: txn.EndOf(q.Need)}}})
		}
		if got := w.Requests()[0].Patience(); got != c.want {
			t.Errorf("%+v: %v", c, got)
		}
	}
}
