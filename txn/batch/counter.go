package batch

import (
	"slices"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/coordinator"
	"github.com/anodekv/anode/txn/turn"
)

// Transactions that add to hot keys in several shards must lock them. They pass one at a time, each
// with a write to the disks. So those of one client wait for a turn together, and become the parts
// of one transaction.
//
// They may have different participants. Alone, one that waits for a shard would keep the counter
// locked for the others, too. If they are withdrawn, each is sent again alone.

// maxCounterParts bounds the transactions that pass together.
const maxCounterParts = 64

// counter has the commits that wait for a turn at one key.
type counter struct {
	key   string
	calls []*call
	// token is that of the request for the turn while that is unanswered. answered means that the
	// calls can go, and queued that they have waited for another turn.
	turn             turn.Request
	token            uint64
	answered, queued bool
}

// FitsCounter reports whether work can be committed with a key as its counter.
func FitsCounter(work *txn.Work, key string) bool {
	var size txn.Size
	size.Add(work)
	return size.Entries == len(work.Writes) && size.Entries <= maxMergedEntries && size.KeyBytes+size.ValueBytes <= maxMergedBytes &&
		slices.ContainsFunc(work.Writes, func(w txn.Write) bool { return w.Adds() && string(w.Key) == key })
}

// commitAtCounter commits work over several shards that adds to a contended key, in a turn. If it
// cannot go with the others, its result is a conflict that is Blocked. After a commit, the cause is
// [txn.ReasonQueued] if the key is still contended.
func (c *Coordinator) commitAtCounter(now wire.Time, token uint64, m *coordinator.Commit) {
	i := slices.IndexFunc(c.counters, func(q *counter) bool { return q.key == m.Counter })
	if i < 0 {
		i, c.counters = len(c.counters), append(c.counters, &counter{key: m.Counter})
	}
	k, q := c.newCall(now, token), c.counters[i]
	k.commits, k.work, k.rank, k.counter = true, m.Work, c.cfg.RankAt(now, m.Counter), q
	q.calls, c.due = append(q.calls, k), true
}

// sendCounters sends the commits whose turn has come, and asks for a turn for the others.
func (c *Coordinator) sendCounters(now wire.Time) {
	c.counters = slices.DeleteFunc(c.counters, func(q *counter) bool {
		if q.calls = slices.DeleteFunc(q.calls, c.outdated); q.answered {
			c.sendCounted(now, q)
		}
		switch {
		case len(q.calls) == 0 && q.token != 0:
			c.Coordinator.Cancel(now, q.token)
		case len(q.calls) > 0 && q.token == 0:
			c.askForTurn(now, q)
		}
		return q.token == 0
	})
}

func (c *Coordinator) askForTurn(now wire.Time, q *counter) {
	q.turn = turn.Request{Rank: max(q.calls[0].rank, q.turn.Rank+1), Purpose: turn.ForCommit, Length: turn.MaxLength}
	if shard, owned := c.Layout().Of([]byte(q.key)); owned {
		key := turn.Spans{turn.Key([]byte(q.key))}
		q.turn.At(shard).Keys = turn.Keys{Stable: key, Written: key}
	}
	q.token = c.token
	c.token++
	c.TakeTurn(now, q.token, &q.turn)
}

// turnAnswered takes the completion of the request for a turn, and reports whether it is one.
func (c *Coordinator) turnAnswered(done *coordinator.Completion) bool {
	for _, q := range c.counters {
		if q.token == done.Token {
			q.token, q.answered, q.queued, c.due = 0, true, done.Cause.Reason == txn.ReasonQueued, true
			return true
		}
	}
	return false
}

// sendCounted sends the first calls that have no common keys but those to which they add.
func (c *Coordinator) sendCounted(now wire.Time, q *counter) {
	b, adds := c.pool.getBatch(), map[string]bool{}
	var works []txn.Work
	clashes := func(w txn.Write) bool {
		add, used := adds[string(w.Key)]
		return used && (!add || !w.Adds())
	}
	q.calls = slices.DeleteFunc(q.calls, func(k *call) bool {
		if len(works) == maxCounterParts || slices.ContainsFunc(k.work.Writes, clashes) {
			return false
		}
		if !q.turn.Granted() || !c.MayMergeSums(now, &k.work) {
			c.sendBack(k)
			return true
		}
		for _, w := range k.work.Writes {
			adds[string(w.Key)] = w.Adds()
		}
		b.join(k, 0)
		works = append(works, k.work)
		return true
	})
	if q.answered = false; len(works) == 0 {
		c.EndTurn(q.turn.Rank)
		c.pool.putBatch(b)
		return
	}
	b.commits, b.counted = true, &counted{rank: q.turn.Rank, contended: q.queued || len(works) > 1}
	b.adders = c.adders(works)
	c.register(now, b)
	c.CommitMerged(now, b.token, works, q.turn.Rank)
}

// counted describes a batch that is sent in the turn of a counter.
type counted struct {
	rank      uint64
	contended bool
}

// endCounted gives each member its own sums. After a failure each goes alone, because it is not
// known whose it is.
func (c *Coordinator) endCounted(b *batch, all *coordinator.Completion) {
	c.EndTurn(b.counted.rank)
	c.due = true // its messages are in the next Ready
	for part, m := range b.members {
		k, done := m.call, *all
		if k == nil {
			continue
		}
		k.batches, done.Part, done.Sums = k.batches[:0], part, nil
		switch done.Result {
		case coordinator.ResultCommitted:
			done.Sums = b.sumsOf(part, all.Sums)
			if len(b.members) > 1 {
				c.stats.Commits++
			}
			if b.counted.contended {
				done.Cause.Reason = txn.ReasonQueued
			}
			c.complete(k, &done)
		case coordinator.ResultUnknown, coordinator.ResultMismatch, coordinator.ResultMoved:
			c.complete(k, &done)
		default:
			c.sendBack(k)
		}
	}
}

// sendBack completes a call that has had no effect. Its caller sends it again, alone.
func (c *Coordinator) sendBack(k *call) {
	shard, _ := k.layout.Of([]byte(k.counter.key))
	c.complete(k, &coordinator.Completion{Result: coordinator.ResultConflict, Shard: shard, CommitResult: coordinator.CommitResult{Blocked: true, Key: []byte(k.counter.key)}})
}
