package batch

import (
	"fmt"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/coordinator"
	"github.com/anodekv/anode/txn/turn"
)

// order adds 1 to the counter of shard 1, and 10 to a key of its own, beside other writes.
func (p *client) order(g int, name string, more ...txn.Write) uint64 {
	c, token := p.cluster, p.newToken()
	add := func(key string, n int64) txn.Write {
		return txn.Write{Key: []byte(key), Op: txn.OpAdd, Value: txn.Number(n)}
	}
	p.Commit(c.now, token, coordinator.Commit{Work: txn.Work{Writes: append(more, add(c.key(1, "n"), 1), add(c.key(g, name), 10))}, Counter: c.key(1, "n")})
	return token
}

// turnAt asks for a turn at one key of some shards.
func (p *client) turnAt(rank uint64, shards ...wire.ShardID) *turn.Request {
	r, key := &turn.Request{Rank: rank, Purpose: turn.ForAttempt, Length: wire.Second}, turn.Spans{turn.Key([]byte("k"))}
	for _, g := range shards {
		r.At(g).Keys = turn.Keys{Stable: key, Written: key}
	}
	p.TakeTurn(p.cluster.now, p.newToken(), r)
	return r
}

// runFor lets time pass, in which only shard 0 is reachable.
func (c *cluster) runFor(d wire.Duration) {
	for range d / (10 * trip) {
		for _, p := range c.clients {
			p.deliver(to(0))
		}
		c.wait(10 * trip)
	}
}

func additionsPassTogether() {
	c, p := start()
	a, b, d := p.order(2, "a"), p.order(0, "b"), p.order(2, "a")
	p.settle()
	p.expectSent(3, wire.KindPrepare)
	got := fmt.Sprint(p.done[a].Sums, p.done[b].Sums, p.done[d].Sums, c.value(c.key(1, "n")))
	expect(got == "[1 10] [10 2] [3 20]3", "the sums are %s", got)
}

func clashingAdditionsStayApart() {
	c, p := start()
	once := txn.Write{Key: []byte(c.key(0, "once")), Op: txn.OpIfAbsent}
	a, b := p.order(0, "a", once), p.order(0, "b", once)
	p.settle()
	p.expect(coordinator.ResultCommitted, a)
	expect(p.done[b].Blocked && c.value(c.key(1, "n")) == "1", "both have created the key")
}

func cancelledAdditionIsNotSent() {
	c, p := start()
	a := p.order(0, "a")
	p.iterate()
	p.Cancel(c.now, a)
	p.settle()
	p.expect(coordinator.ResultCancelled, a)
	p.expectSent(0, wire.KindPrepare)
	expect(len(p.counters) == 0, "the counter stays")
}

func turnEndsAfterItsLength() {
	c, p := start()
	p.turnAt(1, 0)
	next := p.turnAt(2, 0)
	c.runFor(900 * trip)
	expect(!next.Granted(), "the first turn has ended early")
	c.runFor(250 * trip)
	expect(next.Granted(), "the first turn lasts")
}

func outageFreesOtherShards() {
	c, p := start()
	p.turnAt(1, 0, 1)
	next := p.turnAt(2, 0)
	c.runFor(900 * trip)
	expect(next.Granted(), "the first turn lasts")
}

func lateAnswersDelayRepeats() {
	c, p := start()
	for i := range wire.Duration(4) {
		p.read(false, c.key(0, "k"))
		p.iterate()
		c.wait((300 + 50*i) * trip)
		p.settle()
	}
	p.forget()
	p.put("v", c.key(1, "k"))
	c.runFor(600 * trip)
	p.expectSent(1, wire.KindSubmit)
}
