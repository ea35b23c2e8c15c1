package share

import (
	"github.com/anodekv/anode/paxos/wire"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/twopc/coordinator"
	"github.com/anodekv/anode/txn/watch"
)

// reading lets n callers read at shard 2.
func (p *client) reading(n int) {
	for i := range n {
		p.read(true, p.cluster.key(2, i))
	}
	p.turn()
	p.forget()
}

// While calls are under way, reads wait for half of the callers, and commits for 75 %.
func callsWaitForEachOther() {
	c, p := start()
	p.reading(20)
	p.settle()
	p.reading(1)
	for i := range 10 {
		p.expectSent(0, wire.KindRead)
		p.read(true, c.key(0, i))
		p.turn()
		expect(p.Awaited() == 9-i, "%d calls are awaited after %d", p.Awaited(), i+1)
	}
	p.expectSent(1, wire.KindRead)
	p.deliver(to(0))
	for i := range 15 {
		p.expectSent(0, wire.KindSubmit)
		p.put("v", c.key(0, i))
		p.turn()
	}
	p.expectSent(1, wire.KindSubmit)
}

// sendsAtOnce ends the scenario unless a read and a commit each leave in their own turn.
func (p *client) sendsAtOnce() {
	p.forget()
	p.read(true, p.cluster.key(0, "now"))
	p.turn()
	p.expectSent(1, wire.KindRead)
	p.deliver(to(0))
	p.put("v", p.cluster.key(0, "now"))
	p.turn()
	p.expectSent(1, wire.KindSubmit)
}

func nothingWaitsIfNothingIsUnderWay() {
	c, p := start()
	p.reading(20)
	p.settle()
	p.sendsAtOnce()

	p.read(true, c.key(0, "waits"))
	p.turn()
	p.expectSent(1, wire.KindRead)
	p.arrive(0)
	p.turn()
	p.expectSent(2, wire.KindRead)
}

func fewCallersDoNotWait() {
	_, p := start()
	p.reading(busyCallers - 2)
	p.sendsAtOnce()
}

// As conflicts rise, fewer transactions are merged. Then none are, and nothing waits.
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
	p.sendsAtOnce()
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
	p.sendsAtOnce()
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
		p.turn()
	}
	expect(len(p.flying) == 1, "10 puts still take %d requests", len(p.flying))
}

// A call waits for one round trip at most.
func waitsAreShort() {
	c, p := start()
	p.reading(20)
	p.read(true, c.key(0, "a"))
	p.put("v", c.key(0, "b"))
	p.turn()
	p.expectSent(0, wire.KindRead, wire.KindSubmit)
	due, _ := p.NextDeadline()
	expect(due == c.now.Add(trip), "the next deadline is in %d ns", due.Sub(c.now))
	c.wait(trip)
	p.expectSent(2, wire.KindRead, wire.KindSubmit)
}

// A read does not wait longer because commits are slow.
func eachKindHasItsRoundTrip() {
	c, p := start()
	for range 100 {
		p.took(true, 3*trip)
	}
	p.reading(20)
	p.read(true, c.key(0, "a"))
	p.put("v", c.key(0, "b"))
	p.turn()
	c.wait(trip)
	p.expectSent(1, wire.KindRead)
	p.expectSent(0, wire.KindSubmit)
}

// A client asks for early decisions where commits are slow because of the distance, and not where
// they wait in queues. A single caller causes no queue.
func congestionEndsEarlyDecisions() {
	for _, s := range []struct {
		callers   int
		usual     wire.Duration
		congested bool
	}{{20, 2 * trip, false}, {20, 4 * trip, true}, {2, 4 * trip, true}, {1, 4 * trip, false}} {
		_, p := start()
		for range 100 {
			p.took(true, s.usual)
		}
		p.reading(s.callers)
		expect(p.congested() == s.congested, "%+v: the client sees it otherwise", s)
	}
}

// Nobody waits for a shard that is down, or for a watch.
func slowCallsAreNotUnderWay() {
	c, p := start()
	for range 20 {
		p.tokens++
		p.Watch(c.now, p.tokens, []watch.Request{{Group: 2, WatchRequest: txn.WatchRequest{}}})
	}
	p.sendsAtOnce()
	p.deliver(to(0))
	p.reading(20)
	for range 2 {
		c.wait(2 * trip)
	}
	p.sendsAtOnce()
}

// The Commit of a busy client leaves with its next Prepare, or after a short time.
func commitsWaitForTheNextPrepare() {
	c, p := start()
	for round := range 2 {
		for i := range 10 {
			p.put("v", c.pair(10*round+i)...)
		}
		p.deliver(func(coordinator.Outgoing) bool { return true })
		p.expectSent(2*round, wire.KindCommit)
	}
	c.wait(2 * trip)
	p.expectSent(4, wire.KindCommit)
}
