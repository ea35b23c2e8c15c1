package coordinator

import (
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn/fastpath"
)

// ticks is the logical time of the client, for [ReadResult.Span].
type ticks struct {
	now      fastpath.Tick
	layoutAt fastpath.Tick // of the last change of the layout
}

// learn takes what an accepted answer says: its shard has applied an op, and its keys have not
// changed after another one.
func (t *ticks) learn(rd *read, shard *shard, confirmed bool, applied, changed wire.Op) {
	if applied > shard.applied {
		t.now++
		shard.applied = applied
		shard.heard.Add(applied, t.now)
	}
	if !confirmed || applied == 0 || applied.Generation() != shard.applied.Generation() {
		rd.Span = fastpath.Span{}
	} else if rd.Span.From != 0 {
		rd.Span.From = max(rd.Span.From, t.since(shard, changed))
	}
}

// since returns from when on a value was true that is still there, and has not changed after an op.
// A move carries no tombstones, so nothing is known about the time before the present layout.
func (t *ticks) since(shard *shard, changed wire.Op) fastpath.Tick {
	if at := shard.heard.Since(changed); at != 0 {
		return max(at, t.layoutAt)
	}
	return t.now + 1
}

// SpanOf is [ReadResult.Span] for one value of a shared read at a shard.
func (c *Coordinator) SpanOf(done *Completion, shard wire.ShardID, value int) fastpath.Span {
	span, v := done.Span, &done.Values[value]
	if span.From != 0 && v.Found {
		span.From = c.ticks.since(c.shard(shard), v.At.Op)
	}
	return span
}
