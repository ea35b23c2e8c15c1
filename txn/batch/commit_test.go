package batch

import (
	"bytes"
	"slices"
	"strings"

	"github.com/anodekv/anode/internal/auth/perm"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/coordinator"
)

// pair returns a key of shard 0 and one of shard 1.
func (c *cluster) pair(name any) []string { return []string{c.key(0, name), c.key(1, name)} }

// Transactions with the same participants take one request for each, and are its parts in order.
func transactionsAreMerged() {
	c, p := start()
	tokens := []uint64{p.put("a", c.pair("a")...), p.put("b", c.pair("b")...), p.put("c", c.pair("c")...)}
	p.settle()
	p.expect(coordinator.ResultCommitted, tokens...)
	p.expectSent(2, wire.KindPrepare)
	p.expectSent(2, wire.KindCommit)
	for part, name := range []string{"a", "b", "c"} {
		expect(p.done[tokens[part]].Part == part && c.value(c.key(0, name))+c.value(c.key(1, name)) == name+name, "part %d is wrong", part)
	}
}

func transactionsCanBeKeptApart() {
	c, p := start()
	p.CommitApart()
	tokens := []uint64{p.put("a", c.key(0, "a")), p.put("b", c.key(0, "b"))}
	p.settle()
	p.expect(coordinator.ResultCommitted, tokens...)
	p.expectSent(2, wire.KindSubmit)
}

// Of two transactions that have read the same version of a key, one must fail.
func commonKeysAreNotMerged() {
	c, p := start()
	key := c.key(0, "n")
	one, two := p.updating("1", key), p.updating("2", key)
	first, second := p.commit(one), p.commit(two)
	p.put("v", c.key(0, "other"))
	p.settle()
	p.expect(coordinator.ResultCommitted, first)
	p.expect(coordinator.ResultConflict, second)
}

// So must one of two that each read the key that the other writes.
func readKeysAreCommonKeys() {
	c, p := start()
	one, two := p.updating("1", c.key(0, "a")), p.updating("2", c.key(0, "b"))
	one.Reads, two.Reads = two.Reads, one.Reads
	tokens := []uint64{p.commit(one), p.commit(two)}
	p.settle()
	expect(p.done[tokens[0]].Result != p.done[tokens[1]].Result, "both have the result %v", p.done[tokens[0]].Result)
}

// A shard that is down blocks only the callers that need it.
func participantsMustBeTheSame() {
	c, p := start()
	blocked := p.put("v", c.key(0, "a"), c.key(2, "a"))
	free := []uint64{p.put("v", c.pair("b")...), p.put("v", c.key(0, "c")), p.put("v", c.pair("d")...)}
	p.deliver(func(m coordinator.Outgoing) bool { return m.To.Shard != 2 })
	p.expect(coordinator.ResultCommitted, free...)
	p.expect(0, blocked)
}

// A conflict goes to the caller that has read the key. The others commit under a new ID.
func conflictsGoToTheirCallers() {
	for _, keys := range []func(*cluster, any) []string{(*cluster).pair, func(c *cluster, name any) []string { return c.pair(name)[:1] }} {
		c, p := start()
		a, stale, b := p.updating("a", keys(c, "a")...), p.updating("stale", keys(c, "stale")...), p.updating("b", keys(c, "b")...)
		p.put("newer", keys(c, "stale")[0])
		p.settle()
		tokens := []uint64{p.commit(a), p.commit(stale), p.commit(b)}
		p.settle()
		p.expect(coordinator.ResultCommitted, tokens[0], tokens[2])
		p.expect(coordinator.ResultConflict, tokens[1])
		lost, won := p.done[tokens[1]], p.done[tokens[0]]
		expect(string(lost.Key) == keys(c, "stale")[0] && lost.ID != won.ID && won.ID == p.done[tokens[2]].ID, "%+v and %+v", lost, won)
	}
}

// A no that a power loss can take is no reason to send anybody again.
func onlyFinalVotesSendAgain() {
	c, p := start()
	stale := p.updating("stale", c.pair("stale")...)
	p.put("newer", c.key(0, "stale"))
	p.settle()
	p.forget()
	s := c.shards[0]
	s.SetDiskOp(s.state.Applied())
	loses, wins := p.commit(stale), p.put("v", c.pair("a")...)
	p.settle()
	p.expectSent(2, wire.KindPrepare)
	s.SetDiskOp(1 << 30)
	c.wait(0)
	p.settle()
	p.expect(coordinator.ResultConflict, loses)
	p.expect(coordinator.ResultCommitted, wins)
}

// If an Abort is slow, the next attempt meets the locks of the first. That is nobody's conflict.
func ownLocksAreNoConflict() {
	c, p := start(func(cfg *Config) { cfg.FinalFirst = 100 })
	stale, valid := p.updating("stale", c.pair("stale")...), p.updating("v", c.pair("a")...)
	p.put("newer", c.key(0, "stale"))
	p.settle()
	p.commit(stale)
	token := p.commit(valid)
	for range 4 {
		p.deliver(ofKind(wire.KindPrepare))
		c.wait(15 * wire.Millisecond)
	}
	p.expect(0, token)
	p.settle()
	p.expect(coordinator.ResultCommitted, token)
}

// A merged transaction waits only briefly for a lock. The caller of that key goes on waiting alone.
func locksDelayOnlyTheirWriters() {
	c, p := start()
	q, locked := c.newClient(), c.key(0, "locked")
	q.lock(locked)
	waits, free := p.put("mine", locked), p.put("v", c.key(0, "a"))
	p.deliver(to(0))
	c.wait(15 * wire.Millisecond)
	p.deliver(to(0))
	p.expect(coordinator.ResultCommitted, free)
	p.expect(0, waits)
	q.settle()
	p.settle()
	p.expect(coordinator.ResultCommitted, waits)
	expect(c.value(locked) == "mine", "the key has %q", c.value(locked))
}

// A key that another transaction has only read is locked, but not changed. That is no conflict.
func readLocksAreNoConflict() {
	c, p := start()
	q, keys := c.newClient(), c.pair("a")
	mine, reader := p.updating("mine", keys[0]), q.updating("v", keys...)
	reader.Writes = reader.Writes[1:]
	q.commit(reader)
	q.deliver(ofKind(wire.KindPrepare))
	waits, free := p.commit(mine), p.put("v", c.key(0, "b"))
	p.deliver(to(0))
	c.wait(15 * wire.Millisecond)
	p.deliver(to(0))
	p.expect(coordinator.ResultCommitted, free)
	p.expect(0, waits)
	q.settle()
	p.settle()
	p.expect(coordinator.ResultCommitted, waits)
}

// A part that waits for the end of its first attempt learns why that does not come.
func partsLearnOfAShardThatIsGone() {
	for _, lost := range []bool{false, true} {
		c, p := start()
		q, keys := c.newClient(), c.pair("a")
		q.put("locked", keys[0], c.key(2, "a"))
		q.deliver(ofKind(wire.KindPrepare))
		token := p.put("v", keys...)
		p.put("v", c.pair("b")...)
		p.deliver(to(0))
		c.wait(15 * wire.Millisecond)
		p.deliver(to(0))
		expect(p.calls.Get(token).state == lone, "the part does not wait")
		if !lost {
			p.Cancel(c.now, token)
			p.iterate()
			expect(p.done[token].Cause.Silent && p.done[token].Shard == 1, "the result is %+v", p.done[token])
			continue
		}
		refusal := txn.Refusal{Kind: wire.KindAbort, ID: p.calls.Get(token).failed[0], Reason: txn.ReasonDataLoss}
		p.Step(c.now, coordinator.Target{Shard: 1}, wire.KindRefusal, txn.RefusalBody.Append(nil, &refusal))
		p.iterate()
		expect(p.calls.Get(token) == nil || p.calls.Get(token).state != lone, "the part waits for a shard that has lost its data")
	}
}

// A key that is read and written is sent once, and each write still goes to its own key.
func keysAreSentOnce() {
	c, p := start()
	first, second := p.updating("1", c.key(0, "seen"), c.key(0, "a"), c.key(0, "b")), p.updating("2", c.key(0, "c"))
	first.Writes = slices.Concat(first.Writes[2:], writing("blind", c.key(0, "d")).Writes, writing("0", c.key(0, "a")).Writes)
	tokens := []uint64{p.commit(first), p.commit(second)}
	nameless := p.put("stray", "")
	p.settle()
	p.expect(coordinator.ResultCommitted, tokens...)
	p.expect(coordinator.ResultRejected, nameless)
	for name, want := range map[string]string{"seen": "", "a": "0", "b": "1", "c": "2", "d": "blind"} {
		key, sent := c.key(0, name), 0
		for _, m := range p.requests(wire.KindSubmit) {
			sent += bytes.Count(m.Body, []byte(key))
		}
		expect(sent == 1 && c.value(key) == want, "%s was sent %d times, and has %q", key, sent, c.value(key))
	}
	expect(string(second.Writes[0].Key) == c.key(0, "c"), "the work of a caller was changed")
}

// After a refusal each transaction goes alone, so only the one that has caused it fails.
func refusalsGoToTheirCallers() {
	c, p := start()
	malformed := c.key(0, "\x00")
	bad, good := p.put("v", malformed), p.put("v", c.key(0, "a"))
	p.settle()
	p.expect(coordinator.ResultRejected, bad)
	p.expect(coordinator.ResultCommitted, good)
	p.expectSent(3, wire.KindSubmit)
}

// An unknown outcome is unknown for all. The transaction may be committed, so nobody is sent again.
func unknownOutcomesAreNotSentAgain() {
	c, p := start()
	tokens := []uint64{p.put("v", c.key(0, "a")), p.put("v", c.key(0, "b"))}
	p.iterate()
	var s txn.Submit
	expect(txn.SubmitBody.Decode(p.flying[0].Body, &s) == nil, "this is not a Submit")
	p.flying = nil
	p.Step(c.now, coordinator.Target{}, wire.KindTxnReply, txn.TxnReplyBody.Append(nil, &txn.TxnReply{ID: s.ID, Status: txn.StatusNone}))
	p.settle()
	p.expect(coordinator.ResultUnknown, tokens...)
	p.expectSent(1, wire.KindSubmit)
}

// A caller leaves at once. The others commit, and it can ask for the outcome and reuse its memory.
func callersLeaveAlone() {
	c, p := start()
	work := writing("mine", c.pair("a")...)
	unsent, leaves, stays := p.put("v", c.pair("unsent")...), p.commit(work), p.put("v", c.pair("b")...)
	p.Cancel(c.now, unsent)
	p.iterate()
	p.Cancel(c.now, leaves)
	p.iterate()
	p.expect(coordinator.ResultCancelled, unsent)
	p.expect(coordinator.ResultUnknown, leaves)
	clear(work.Writes[0].Value)
	p.settle()
	p.expect(coordinator.ResultCommitted, stays)
	expect(c.value(c.key(0, "a")) == "mine" && c.value(c.key(0, "unsent")) == "", "the values are wrong")
	expect(p.outcome(p.done[leaves].ID) == coordinator.ResultCommitted, "the outcome is wrong")
}

// A caller that has left is not sent again, whether the no came before or after it left.
func callersThatLeftAreNotSentAgain() {
	c, p := start()
	stale := p.updating("stale", c.key(0, "stale"))
	p.put("newer", c.key(0, "stale"))
	p.settle()
	p.commit(stale)
	before, after, stays := p.put("v", c.key(0, "a")), p.put("v", c.key(0, "b")), p.put("v", c.key(0, "c"))
	p.iterate()
	p.Cancel(c.now, before)
	p.arrive(0)
	p.Cancel(c.now, after)
	p.settle()
	p.expect(coordinator.ResultUnknown, before)
	p.expect(coordinator.ResultCancelled, after)
	p.expect(coordinator.ResultCommitted, stays)
	expect(c.value(c.key(0, "a"))+c.value(c.key(0, "b")) == "", "a caller that has left was sent again")
	expect(p.outcome(p.done[before].ID) == coordinator.ResultConflict, "the outcome is wrong")
}

// When the last caller has left, the transaction is aborted if that is still possible.
func theLastCallerCancels() {
	c, p := start()
	tokens := []uint64{p.put("v", c.pair("a")...), p.put("v", c.pair("b")...)}
	p.deliver(to(0))
	p.flying = nil
	for _, token := range tokens {
		p.Cancel(c.now, token)
	}
	p.settle()
	p.expect(coordinator.ResultUnknown, tokens...)
	expect(p.Unfinished() == 0 && p.outcome(p.done[tokens[0]].ID) == coordinator.ResultConflict, "it was not aborted")
}

// Operations and deletes that may use the reserve go alone.
func someTransactionsGoAlone() {
	c, p := start()
	var sums []uint64
	for i := range 2 {
		p.commit(txn.Work{Writes: []txn.Write{{Key: []byte(c.key(0, i)), Delete: true}}})
		sums = append(sums, p.commit(txn.Work{Writes: []txn.Write{{Key: []byte(c.key(0, 10+i)), Op: txn.OpAdd, Value: txn.Number(int64(i))}}}))
	}
	p.settle()
	p.expectSent(4, wire.KindSubmit)
	expect(slices.Equal(p.done[sums[1]].Sums, []int64{1}), "the sums are %v", p.done[sums[1]].Sums)
}

// The log entry of a merged transaction fits into a datagram.
func requestsFitIntoDatagrams() {
	for _, size := range []int{0, 100, 300} {
		c, user := newCluster(), perm.Record{ID: billing.ID, Name: "a", Permissions: perm.All}
		c.setUser(user, 0, 1, 2)
		p := c.newClient(asUser(user)) // its requests are longer
		var works []txn.Work
		for i := range 100 {
			works = append(works, p.updating(strings.Repeat("v", size), c.key(0, i), c.key(1, i), c.key(2, i)))
		}
		for _, w := range works {
			p.commit(w)
		}
		p.iterate()
		expect(len(p.sent) <= 3*len(works)/3+3, "%d requests for values of %d bytes", len(p.sent), size)
		for _, m := range p.sent {
			const entryOverhead = 32
			expect(wire.HeaderSize+entryOverhead+len(m.Body) <= p.cfg.DatagramBytes, "a request has %d bytes", len(m.Body))
		}
	}
}

// A call that has waited here is not refused because the coordinator has become full meanwhile.
func callsWaitForRoom() {
	c, p := start(func(cfg *Config) { cfg.MaxOpen = 2 })
	var tokens []uint64
	for range 5 {
		tokens = append(tokens, p.put("v", c.key(0, "same")))
	}
	p.iterate()
	p.Cancel(c.now, tokens[4])
	p.settle()
	p.expect(coordinator.ResultCommitted, tokens[:4]...)
	p.expect(coordinator.ResultOverloaded, tokens[4])
}

// The owner sends each part again when the shard is back, so this package must not.
func withdrawnPartsAreReturnedOnce() {
	c, p := start()
	tokens := []uint64{p.put("a", c.pair("a")...), p.put("b", c.pair("b")...)}
	for range 20 {
		p.deliver(to(0))
		c.wait(50 * wire.Millisecond)
	}
	p.expect(coordinator.ResultConflict, tokens...)
	expect(p.done[tokens[0]].Outage && p.done[tokens[1]].Outage && p.Stats().Withdrawn == 1, "they were not withdrawn together")
	p.settle()
	for _, key := range append(c.pair("a"), c.pair("b")...) {
		expect(c.value(key) == "", "a withdrawn part is applied")
	}
}
