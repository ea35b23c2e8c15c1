package batch

import (
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/watch"
)

// reading lets n callers read at shard 2.
func (p *client) reading(n int) {
	for i := range n {
		p.read(true, p.cluster.key(2, i))
	}
	p.iterate()
	p.forget()
}

// A read and a commit each leave in their own iteration, however many calls are under way.
func callsLeaveInTheirTurn() {
	_, p := start()
	p.reading(20)
	p.read(true, p.cluster.key(0, "now"))
	p.iterate()
	p.expectSent(1, wire.KindRead)
	p.deliver(to(0))
	p.put("v", p.cluster.key(0, "now"))
	p.iterate()
	p.expectSent(1, wire.KindSubmit)
}

// As conflicts rise, fewer transactions are merged. Then none are.
func contentionEndsSharing() {
	c, p := start()
	stale := p.updating("stale", c.key(1, "hot"))
	p.put("newer", c.key(1, "hot"))
	p.settle()
	submits := func(conflicts int) int {
		for range conflicts {
			p.commit(stale)
			p.settle()
		}
		p.forget()
		for i := range 12 {
			p.put("v", c.key(0, i))
		}
		p.settle()
		return len(p.requests(wire.KindSubmit))
	}
	few, some, many := submits(0), submits(6), submits(20)
	expect(few == 1 && some > 1 && some <= 6 && many == 12, "12 transactions take %d, %d and %d requests", few, some, many)
	p.reading(20)
	expect(len(p.flying) == 20, "20 reads take %d requests under contention", len(p.flying))
}

// Leaders let the transactions of a hot key take turns, so that there are no conflicts. The skipped
// keys show the contention, and it is over when they end.
func skippedKeysShowContention() {
	c, p := start()
	q, hot := c.newClient(), c.key(1, "hot")
	q.lock(hot)
	for range 10 {
		p.read(true, hot)
	}
	p.settle()
	p.reading(20)
	expect(len(p.flying) == 20, "20 reads take %d requests under contention", len(p.flying))
	q.settle()
	for range 200 {
		p.settle()
		p.reading(20)
	}
	expect(len(p.flying) == 1, "20 reads still take %d requests", len(p.flying))
}

// Contention is forgotten also if the program goes on with calls of the other kind.
func contentionIsForgotten() {
	c, p := start()
	p.load.conflicts = 2 * defaultMaxConflicts
	for range 300 {
		p.settle()
		p.reading(20)
	}
	expect(len(p.flying) == 1, "20 reads still take %d requests", len(p.flying))
	p.load.skips = 4 * defaultMaxConflicts
	for range 150 {
		p.settle()
		for i := range 10 {
			p.put("v", c.key(0, i))
		}
		p.iterate()
	}
	expect(len(p.flying) == 1, "10 puts still take %d requests", len(p.flying))
}

// Neither a watch nor a call to a shard that is down makes a client busy for long.
func slowCallsAreNotUnderWay() {
	c, p := start()
	for range 20 {
		p.tokens++
		p.Watch(c.now, p.tokens, []watch.Request{{ID: 2, WatchRequest: txn.WatchRequest{}}})
	}
	expect(!p.Busy(c.now), "watches count as callers")
	p.reading(20)
	expect(p.Busy(c.now), "reads do not count as callers")
	for range 4 {
		c.wait(2 * trip)
	}
	expect(!p.Busy(c.now), "slow reads count as callers")
}
