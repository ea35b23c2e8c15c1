package batch

import (
	"bytes"
	"cmp"
	"slices"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
)

// Additions in merged transactions. Each part adds to the sum of the one before, checks its own
// bounds, and gets its own sum.

// addsLast reports whether work adds, and the shard of a hot key votes last on it.
func (c *Coordinator) addsLast(work *txn.Work) bool {
	_, last := c.LastShard(work)
	return last && work.Additions() > 0
}

func (k *call) onlyAddsTo(key []byte) bool {
	return !k.reads(key) && slices.ContainsFunc(k.work.Writes, func(w txn.Write) bool { return w.Adds() && bytes.Equal(w.Key, key) })
}

// adder is the part to which an addition belongs, and its shard.
type adder struct {
	part  int
	shard wire.ShardID
}

func (c *Coordinator) adders(works []txn.Work) (all []adder) {
	for part := range works {
		for i := range works[part].Writes {
			if w := &works[part].Writes[i]; w.HasSum() {
				shard, _ := c.Layout().Of(w.Key)
				all = append(all, adder{part, shard})
			}
		}
	}
	slices.SortStableFunc(all, func(a, b adder) int { return cmp.Compare(a.shard, b.shard) })
	return all
}

// sumsOf returns the sums of one part among those of the whole transaction.
func (b *batch) sumsOf(part int, all []int64) (own []int64) {
	for i, a := range b.adders {
		if a.part == part {
			own = append(own, all[i])
		}
	}
	return own
}
