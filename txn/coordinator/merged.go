package coordinator

import (
	"bytes"
	"cmp"
	"fmt"
	"slices"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
)

// CommitMerged commits the transactions of several callers as one, see [txn.Parts]. The index in
// works is the number of the part. There must be a write, no range, no empty key, and no key that
// two parts have in common. rank is that of their turn, or 0. It does not keep the list works.
//
// A [ResultConflict] without a key is the fault of no part. [ResultMoved] comes without a wait, and
// [Coordinator.MayMerge] then keeps the parts apart.
func (c *Coordinator) CommitMerged(now wire.Time, token uint64, works []txn.Work, rank uint64) {
	defer c.check()
	if len(works) > txn.MaxParts {
		panic(fmt.Sprintf("coordinator: a merged transaction of %d parts", len(works)))
	}
	if !c.admit(token, c.limitFor(false).callers) {
		return
	}
	parts, numbers := c.splitMerged(works)
	if slices.ContainsFunc(parts, func(p Part) bool { return c.unusable(p.Shard) }) {
		c.complete(Completion{Token: token, Result: ResultMoved})
		return
	}
	t := c.newOperation(now, token, parts, false)
	if t == nil {
		return
	}
	t.merged, t.rank = true, rank
	for i := range t.participants {
		t.participants[i].parts = numbers[i]
	}
	c.proceed(now, t)
}

// MayMergeSums reports whether work can be sent at once, merged with others that add to the same
// keys. It must have several participants.
func (c *Coordinator) MayMergeSums(now wire.Time, work *txn.Work) bool {
	parts := c.split(work)
	return len(parts) > 1 && !slices.ContainsFunc(parts, func(p Part) bool {
		if _, down := c.Down(now, ClassWrite, p.Shard); down {
			return true
		}
		return c.unusable(p.Shard) || !c.shard(p.Shard).ready(now, c.cfg.SessionIdle, false)
	})
}

// splitMerged returns the union of works by shard, in ascending order, and the numbers of
// the writes at each. The lists of all shards share one allocation for each type.
func (c *Coordinator) splitMerged(works []txn.Work) ([]Part, []txn.Parts) {
	type share struct {
		shard         wire.ShardID
		reads, writes int
	}
	shares, total := make([]share, 0, 8), share{}
	find := func(key []byte) int {
		owner := c.owner(key)
		i, found := slices.BinarySearchFunc(shares, owner, func(s share, owner wire.ShardID) int { return cmp.Compare(s.shard, owner) })
		if !found {
			shares = slices.Insert(shares, i, share{shard: owner})
		}
		return i
	}
	for i := range works {
		w := &works[i]
		if len(w.Ranges) > 0 {
			panic("coordinator: a transaction with ranges cannot be merged")
		}
		for j := range w.Reads {
			at := find(w.Reads[j].Key)
			shares[at].reads++
		}
		for j := range w.Writes {
			at := find(w.Writes[j].Key)
			shares[at].writes++
		}
		total.reads, total.writes = total.reads+len(w.Reads), total.writes+len(w.Writes)
	}
	parts, numbers := make([]Part, len(shares)), make([]txn.Parts, len(shares))
	reads, writes, all := make([]txn.Read, total.reads), make([]txn.Write, total.writes), make(txn.Parts, total.writes)
	for i, s := range shares {
		parts[i] = Part{s.shard, txn.Work{Reads: carve(&reads, s.reads), Writes: carve(&writes, s.writes)}}
		numbers[i] = carve(&all, s.writes)
	}
	for i := range works {
		for _, r := range works[i].Reads {
			w := &parts[find(r.Key)].Work
			w.Reads = append(w.Reads, r)
		}
		for _, x := range works[i].Writes {
			at := find(x.Key)
			parts[at].Work.Writes, numbers[at] = append(parts[at].Work.Writes, x), append(numbers[at], uint8(i))
		}
	}
	return parts, numbers
}

// omitReadKeys removes the keys of the writes that a merged transaction also reads, and moves those
// reads to the front, see [txn.Parts]. The lists are the coordinator's own.
func (p *participant) omitReadKeys() {
	if len(p.parts) == 0 {
		return
	}
	reads := p.work.Reads
	for i := range p.work.Writes {
		w := &p.work.Writes[i]
		if at := slices.IndexFunc(reads, func(r txn.Read) bool { return bytes.Equal(r.Key, w.Key) }); at >= 0 {
			reads[0], reads[at] = reads[at], reads[0]
			reads, w.Key = reads[1:], nil
		}
	}
}

// carve removes n elements from memory, and returns them as an empty list with that capacity.
func carve[S ~[]T, T any](memory *S, n int) S {
	list := (*memory)[:0:n]
	*memory = (*memory)[n:]
	return list
}

// Leave lets one caller of a merged transaction stop waiting. The operation goes on for the other
// callers.
//
// If the transaction was sent, done is that caller's [ResultUnknown], and [Coordinator.Outcome]
// answers for its ID. The caller's part must never be sent again. Otherwise done is
// [ResultCancelled], and the owner must cancel the operation, because it still has that part.
func (c *Coordinator) Leave(token uint64) (done Completion, sent bool) {
	t := c.operations[token].transaction
	if t == nil {
		return Completion{Token: token, Result: ResultCancelled}, false
	}
	cause := t.lastCause()
	done = Completion{Token: token, Result: ResultCancelled, Shard: cause.Group, Cause: cause}
	if t.stage == stageNew {
		return done, false
	}
	t.left = true
	done.ID, done.Result = c.id(t), ResultUnknown
	return done, true
}
