package leader

import (
	"slices"
	"strings"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/metadata"
	"github.com/anodekv/anode/txn/move"
	"github.com/anodekv/anode/txn/slots"
	"github.com/anodekv/anode/txn/twopc"
)

func allMessages(shardMessage) bool { return true }

func toOrFromC(m shardMessage) bool { return m.to == 2 || m.from == 2 }

var lossScenarios = []moveScenario{
	{"the source goes back to before the move", "unsure-shard-serves", func(w *moving) {
		w.a.write("a=1")
		old := w.a.save()
		w.moveTo(w.b)
		w.blocked = toOrFromC
		w.a.lose(old)
		w.pass(wire.Second)
		w.a.showsAt(0, 0, txn.ReasonNotReady.String())
		must(strings.Contains(w.a.Slots().Waits, "shard 2"), "a: %+v", w.a.Slots())
		w.blocked = nil
		w.onlyOwner(w.b)
		must(w.a.s.Store().Stats().Keys == 0, "a keeps the old keys")
	}},
	{"its leader's node has not saved the plan", "unsaved-plan-ignored", func(w *moving) {
		old, before := w.a.save(), w.metadata.Clone()
		w.moveTo(w.b)
		w.a.lastSaved = &before
		w.a.lose(old)
		w.pass(wire.Second)
		w.a.showsAt(0, 0, txn.ReasonNotReady.String())
		w.a.lastSaved = nil
		w.onlyOwner(w.b)
	}},
	{"the source loses its Release, and the last batch comes late", "survey-does-not-fence", func(w *moving) {
		w.a.write("a=1")
		old := w.a.save()
		w.releaseTo(w.b)
		w.cancelPlan()
		w.a.lose(old)
		w.onlyOwner(w.a)
		w.replay(wire.KindLoad)
		w.onlyOwner(w.a)
		w.a.shows("a=1")
	}},
	{"the target loses its last Load, and its answer comes late", "finish-by-lost-answer", func(w *moving) {
		w.a.write("a=1")
		w.releaseTo(w.b)
		old := w.b.save()
		w.blocked = func(m shardMessage) bool { return m.kind == wire.KindLoadReply }
		w.pass(wire.Second)
		w.b.lose(old)
		w.pass(wire.Second)
		w.replay(wire.KindLoadReply)
		w.blocked = nil
		w.onlyOwner(w.b)
		w.b.shows("a=1")
	}},
	{"the target forgets that it has passed the slots on", "forgotten-move-repeated", func(w *moving) {
		old := w.b.save()
		w.releaseTo(w.b)
		w.blocked = func(m shardMessage) bool { return m.kind == wire.KindLoadReply && m.to == 0 }
		w.plan(w.c)
		w.until("c owns", w.c.owns)
		w.cancelPlan()
		w.b.lose(old)
		w.blocked = nil
		w.onlyOwner(w.c)
	}},
	{"a slot moves during the survey", "survey-of-one-round", func(w *moving) {
		w.moveTo(w.b)
		w.a.lose(w.a.save())
		w.blocked = func(m shardMessage) bool { return m.kind == wire.KindSurvey && m.to == 1 }
		w.pass(wire.Second) // c has answered without the slot
		w.plan(w.c)
		w.pass(wire.Second)
		w.cancelPlan()
		w.blocked = nil
		w.onlyOwner(w.c)
	}},
	{"two copies own the slot", "older-copy-wins", func(w *moving) {
		w.a.write("a=1")
		old := w.a.save()
		w.moveTo(w.b)
		w.b.write("a=2")
		w.cancelPlan()
		w.a.lose(old)
		w.b.lose(w.b.save())
		w.onlyOwner(w.b)
		w.b.shows("a=2")
	}},
	{"all shards begin empty, and keep their slots", "", func(w *moving) {
		a, b, c := w.a.save(), w.b.save(), w.c.save()
		w.moveTo(w.b)
		w.cancelPlan()
		w.a.lose(a)
		w.b.lose(b)
		w.c.lose(c)
		w.onlyOwner(w.b)
	}},
	{"a survey overtakes an Own", "own-despite-survey", func(w *moving) {
		w.b.log(wire.KindSurvey, &move.Survey{From: 0, Of: 1, Fence: 5})
		w.b.log(wire.KindOwn, &move.Own{Slots: movedSlot})
		must(!w.b.owns(), "b decides by answers from before a's loss")
	}},
	{"neither a cold start nor a loss before all plans waits for other shards", "", func(w *moving) {
		w.a.write("a=1")
		w.blocked = allMessages
		w.a.lose(w.a.save())
		w.pass(wire.Second)
		w.plan(w.b)
		w.pass(wire.Second)
		w.a.shows("a=1")
		w.moveTo(w.b)
		w.blocked = allMessages
		w.b.s.RestoreCold(wire.Generation(1).Base()+1, nil)
		w.b.start(w.b.s)
		w.pass(wire.Second)
		w.b.shows("a=1")
	}},
	{"a target does not roll back", "moved-shard-rolls-back", func(w *moving) {
		w.moveTo(w.b)
		p := w.b.prepare(writes("{m}a"))
		w.b.log(wire.KindPrepare, p)
		w.b.log(wire.KindSettle, &twopc.Settle{ID: p.ID, Commit: true})
		w.b.lose(w.b.save())
		must(len(w.b.Rollback().Awaited) == 0, "b looks for commits to remove")
	}},
}

var shardScenarios = []moveScenario{
	{"two plans add the same shard", "shard-added-twice shard-added-before-disk", func(w *moving) {
		w.a.settle()
		w.a.stalled = true
		w.metadata.AddPlan(metadata.Plan{Counter: 1, Members: [][]string{3: {"x"}}, Slots: make([]slots.Set, 4)})
		w.pass(wire.Second)
		w.a.log(wire.KindAddShard, &metadata.Addition{ID: 3, Members: []string{"y"}})
		must(len(w.a.own().Added) == 1 && len(w.metadata.Shards) == 3, "the log has %v, the directory %v", w.a.own().Added, w.metadata.Shards)
		w.a.stalled = false
		w.pass(wire.Second)
		must(slices.Equal(w.metadata.Shard(3).Members, []string{"x"}), "the directory has %v", w.metadata.Shards)
	}},
	{"an empty shard has a commit that another one may ask for", "shard-removed-with-records shard-removed-at-once", func(w *moving) {
		w.moveTo(w.b)
		p := w.b.prepare(writes("{m}a"))
		p.Members[0], p.Members[1] = twopc.Member{Shard: 0, Session: w.a.session}, p.Members[0]
		w.b.log(wire.KindPrepare, p)
		w.b.log(wire.KindSettle, &twopc.Settle{ID: p.ID, Commit: true})
		w.a.open() // a has forgotten it
		w.moveTo(w.a)
		w.blocked = allMessages
		w.pass(50 * wire.Second)
		must(!w.metadata.Slots.Removed(2), "c is removed before the sessions' timeout")
		w.pass(20 * wire.Second)
		must(w.metadata.Slots.Removed(2) && !w.metadata.Slots.Removed(1), "the directory has %+v", w.metadata.Slots)
		w.blocked = nil
		w.until("b is removed", func() bool { return w.metadata.Slots.Removed(1) })
	}},
	{"a transaction names a removed shard, or an unknown one", "removed-shard-is-awaited", func(w *moving) {
		w.until("c is removed", func() bool { return w.metadata.Slots.Removed(2) })
		w.blocked = toOrFromC
		must(statusOf(w.a.request(wire.KindPrepare, w.a.prepare(writes("{s}")))) == txn.StatusYes, "a does not vote")
		w.until("it is aborted", func() bool { return w.a.Stats().SettledAborts == 1 })
		p := w.a.prepare(writes("{s}"))
		p.Members[1].Shard = 3
		must(reasonOf(w.a.request(wire.KindPrepare, p)) == txn.ReasonWaited, "a shard that may be new is a mistake")
	}},
	{"the target of a released move is removed", "", func(w *moving) {
		w.a.write("a=1")
		w.releaseTo(w.b)
		w.cancelPlan()
		w.until("b is removed", func() bool { return w.metadata.Slots.Removed(1) })
		w.onlyOwner(w.a)
		w.a.shows("a=1")
	}},
}
