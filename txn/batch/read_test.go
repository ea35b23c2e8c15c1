package batch

import (
	"strings"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/coordinator"
	"github.com/anodekv/anode/txn/coordinator/times"
)

// The reads of one iteration take one request for each shard, and each caller gets its own values.
func readsShareRequests() {
	c, p := start()
	keys := []string{c.key(0, "a"), c.key(1, "b"), c.key(0, "c"), c.key(1, "d")}
	for _, key := range keys[:3] {
		p.put(key, key)
	}
	p.settle()
	asked := [][]string{keys[:2], {keys[2]}, {keys[3], keys[0], keys[1]}}
	tokens := []uint64{p.read(false, asked[0]...), p.readForUpdate(0, asked[1]...), p.read(false, asked[2]...)}
	p.settle()
	p.expectSent(2, wire.KindRead)
	p.expect(coordinator.ResultValues, tokens...)
	for i, token := range tokens {
		done := p.done[token]
		expect(len(done.Values) == len(asked[i]) && !done.Consistent, "read %d: %+v", i, done)
		for j, v := range done.Values {
			expect(string(v.Value) == c.value(asked[i][j]), "read %d has %q for %q", i, v.Value, asked[i][j])
		}
	}
}

// A linearizable read is in a linearizable request, whatever other reads there are.
func linearizableReadsStayApart() {
	c, p := start()
	strict := c.key(0, "strict")
	p.read(false, c.key(0, "a"))
	p.read(true, strict)
	p.read(false, c.key(0, "b"))
	p.read(true, strict)
	p.settle()
	for _, m := range p.requests(wire.KindRead) {
		r := readOf(m)
		for _, key := range r.Keys {
			expect(r.Linearizable == (string(key) == strict), "%q is in a request that is linearizable: %v", key, r.Linearizable)
		}
	}
	p.expectSent(2, wire.KindRead)
}

// A request that has left may have been answered before a write that the next caller must see.
func readsJoinNoRequestThatHasLeft() {
	c, p := start()
	q, key := c.newClient(), c.key(0, "a")
	p.read(true, key)
	p.read(true, key)
	p.iterate()
	p.arrive(0)
	q.put("new", key)
	q.deliver(to(0))
	late := []uint64{p.read(true, key), p.read(true, key)}
	p.settle()
	p.expect(coordinator.ResultValues, late...)
	for _, token := range late {
		expect(string(p.done[token].Values[0].Value) == "new", "a read has missed a write that was acknowledged before")
	}
}

// A view is consistent if its own keys are unchanged, whatever became of the keys of others.
func viewsAreJudgedByTheirOwnKeys() {
	c, p := start()
	q := c.newClient()
	a, b, changed, deleted := c.key(0, "a"), c.key(1, "b"), c.key(0, "changed"), c.key(0, "deleted")
	q.put("old", a, b, changed, deleted)
	q.settle()
	p.read(true, a, b)
	p.settle()
	q.put("new", changed)
	q.commit(txn.Work{Writes: []txn.Write{{Key: []byte(deleted), Delete: true}}})
	q.settle()
	want := map[uint64]bool{
		p.read(true, a, b): true, p.read(true, changed, b): false, p.read(true, deleted, b): false,
		p.read(true, changed, deleted): true, // one answer is one moment
	}
	p.settle()
	for token, consistent := range want {
		p.expect(coordinator.ResultValues, token)
		expect(p.done[token].Consistent == consistent, "read %d: consistent is %v", token, !consistent)
	}
}

// The keys of a view can be in two requests to one shard, and a transaction can come between them.
func twoAnswersAreTwoTimestamps() {
	c, p := start()
	q, a, b := c.newClient(), c.key(0, "a"), c.key(0, "b")
	q.put("old", a, b)
	q.settle()
	p.read(true, a, b)
	p.settle()
	for i := range txn.MaxSharedKeys - 1 {
		p.read(true, c.key(0, i))
	}
	view := p.read(true, a, b)
	p.iterate()
	expect(len(p.flying) == 2, "%d requests", len(p.flying))
	p.arrive(0)
	q.put("new", a, b)
	q.deliver(to(0))
	p.settle()
	done := p.done[view]
	expect(string(done.Values[0].Value)+string(done.Values[1].Value) == "oldnew", "the view has %+v", done.Values)
	expect(!done.Consistent, "a view with one half of a transaction counts as consistent")
}

// The leader skips a locked key. Its caller waits for the outcome alone.
func lockedKeysDelayOnlyTheirCallers() {
	c, p := start()
	q, locked := c.newClient(), c.key(0, "locked")
	q.lock(locked)
	before, waits, after := p.read(true, c.key(0, "a")), p.read(true, c.key(1, "b"), locked), p.read(true, c.key(0, "c"))
	p.settle()
	p.expect(coordinator.ResultValues, before, after)
	p.expect(0, waits)
	q.settle()
	p.settle()
	p.expect(coordinator.ResultValues, waits)
	expect(string(p.done[waits].Values[1].Value) == "locked", "the read has %+v", p.done[waits].Values)
}

// A shard that is far or busy gets no further requests. A batch without callers ends.
func slowShardsKeepTheirBatches() {
	c, p := start()
	p.read(true, c.key(0, "a"))
	p.settle()
	tokens := []uint64{p.read(true, c.key(0, "a")), p.read(true, c.key(0, "b"))}
	left := []uint64{p.read(false, c.key(0, "a")), p.read(false, c.key(0, "b"))}
	p.iterate()
	c.wait(times.BatchOverdue + 2*trip)
	expect(len(p.batches) == 2, "%d batches are under way after the delay", len(p.batches))
	p.Cancel(c.now, left[0])
	p.Cancel(c.now, left[1])
	c.wait(times.BatchOverdue + 2*trip)
	expect(len(p.batches) == 1, "%d batches are under way", len(p.batches))
	p.settle()
	p.expect(coordinator.ResultValues, tokens...)
}

// What the client learns about a shard while a view is under way says nothing about that view.
func viewsRelyOnWhatWasKnownBefore() {
	c, p := start()
	q, keys := c.newClient(), c.pair("a")
	q.put("old", keys...)
	q.settle()
	p.read(true, keys...)
	p.settle()
	p.read(true, c.key(0, "other"))
	view := p.read(true, keys...)
	p.deliver(to(0))
	q.put("new", keys...)
	q.settle()
	p.Coordinator.Coordinator.Read(c.now, p.newToken(), txn.KeyRead{Keys: bytesOf(keys[1:]), ReadOptions: txn.ReadOptions{Linearizable: true}})
	p.iterate()
	p.arrive(len(p.flying) - 1)
	p.settle()
	done := p.done[view]
	expect(string(done.Values[0].Value)+string(done.Values[1].Value) == "oldnew", "the view has %+v", done.Values)
	expect(!done.Consistent, "a view with one half of a transaction counts as consistent")
}

// After a loss of data, an old version may be the newest one again. It has not always been.
func viewsDistrustAnotherGeneration() {
	c, p := start()
	keys := c.pair("a")
	p.put("v", keys...)
	p.settle()
	p.read(true, keys...)
	p.settle()
	c.shards[1].edit = func(r *txn.ReadReply) { r.Applied += wire.Generation(1).Base() }
	p.read(true, c.key(0, "other"))
	view := p.read(true, keys...)
	p.settle()
	p.expect(coordinator.ResultValues, view)
	expect(!p.done[view].Consistent, "a view over a loss of data counts as consistent")
}

// Reads of a contended key take turns at the leader, also the first ones of their transactions.
func contendedKeysAreReadInTurn() {
	c, p := start()
	hot := c.key(0, "hot")
	stale := p.updating("lost", hot)
	p.put("won", hot)
	p.settle()
	p.commit(stale)
	p.settle()
	p.forget()
	again, first, other := p.readForUpdate(trip, hot), p.readForUpdate(0, hot), p.readForUpdate(0, c.key(0, "a"))
	p.settle()
	r := readOf(p.requests(wire.KindRead)[0])
	expect(r.ForUpdate && r.Age == trip && !r.Shared, "the read after a conflict is %+v", r)
	p.expect(coordinator.ResultValues, again, other)
	p.expect(0, first)
}

// Large values do not make the answers of others large.
func largeValuesAreReadAlone() {
	c, p := start()
	q, large, value := c.newClient(), c.key(0, "large"), strings.Repeat("v", txn.MaxSharedBytes+1)
	q.put(value, large)
	q.settle()
	slow, fast := p.read(true, large), p.read(true, c.key(0, "a"))
	p.iterate()
	p.arrive(0)
	p.iterate()
	p.expect(coordinator.ResultValues, fast)
	p.expect(0, slow)
	p.settle()
	expect(string(p.done[slow].Values[0].Value) == value, "the large value is wrong")
}

// A read that is cancelled ends at once, before or after its request has left, and alone.
func readsAreCancelledAlone() {
	c, p := start()
	unsent, sent, stays := p.read(true, c.key(0, "a")), p.read(true, c.key(1, "b"), c.key(2, "c")), p.read(true, c.key(1, "d"))
	p.Cancel(c.now, unsent)
	p.iterate()
	p.Cancel(c.now, sent)
	p.iterate()
	p.expect(coordinator.ResultCancelled, unsent, sent)
	expect(p.done[sent].Cause.Silent && p.done[sent].Cause.Group == 1, "the cause is %+v", p.done[sent].Cause)
	p.settle()
	p.expect(coordinator.ResultValues, stays)
	p.expectSent(2, wire.KindRead)
}

// A key that the shard refuses fails only its own read.
func refusedReadsFailAlone() {
	c, p := start(func(cfg *Config) { cfg.DatagramBytes = txn.MaxSharedBytes })
	bad, good := p.read(true, c.key(0, strings.Repeat("k", txn.MaxKeyBytes))), p.read(true, c.key(0, "a"))
	p.settle()
	p.expectSent(3, wire.KindRead)
	p.expect(coordinator.ResultRejected, bad)
	p.expect(coordinator.ResultValues, good)
}
