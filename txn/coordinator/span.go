package coordinator

import (
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/fastpath"
)

// ticks is the logical time of the client, for [ReadResult.Window].
type ticks struct {
	now      fastpath.Tick
	layoutAt fastpath.Tick // of the last change of the layout
}

// age is what an answer says about the age of its keys, see [txn.ReadReply].
type age struct {
	applied, changed wire.Op
	written, clock   txn.Timestamp
}

// hear takes an op that a shard has applied.
func (t *ticks) hear(shard *shard, applied wire.Op) {
	if applied > shard.applied {
		t.now++
		shard.applied = applied
		shard.heard.Add(applied, t.now)
	}
}

// learn takes an accepted answer, and adds it to the window of its read.
func (t *ticks) learn(req *request, confirmed bool, a age) {
	shard, rd := req.shard, req.read
	t.hear(shard, a.applied)
	if !req.fast.present {
		return
	}
	w := fastpath.Window{From: t.now + 1}
	w.SetTimestamps(a.written, a.clock)
	if a.applied != 0 && a.applied.Generation() == shard.applied.Generation() {
		if a.clock != 0 {
			shard.heard.AddClock(a.applied, a.clock)
		}
		t.narrow(&w, shard, a.changed)
		if confirmed {
			w.To = rd.began
		}
	}
	rd.Window = rd.Window.And(w)
}

// narrow lets the window of keys begin earlier, because they have not changed after an op. It
// returns a clock that the shard had after that op, or 0. A move carries no tombstones, so nothing
// is known about the time before the present layout.
func (t *ticks) narrow(w *fastpath.Window, shard *shard, changed wire.Op) (clock txn.Timestamp) {
	at, clock := shard.heard.Since(changed)
	if at != 0 {
		w.From = min(w.From, max(at, t.layoutAt))
	}
	return clock
}

// WindowOf is [ReadResult.Window] for one value of a shared read at a shard. If its key exists,
// that does not depend on the other values, which may be newer: no version is later than the clock
// that its shard had afterwards.
func (c *Coordinator) WindowOf(done *Completion, shard wire.ShardID, value int) fastpath.Window {
	w, v := done.Window, &done.Values[value]
	if !v.Found {
		return w
	}
	if clock := c.ticks.narrow(&w, c.shard(shard), v.At.Op); clock != 0 {
		w.Written = min(w.Written, clock)
	}
	return w
}
