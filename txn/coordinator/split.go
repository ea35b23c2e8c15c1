package coordinator

import (
	"cmp"
	"slices"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
)

// Part is the work of a transaction at one shard.
type Part struct {
	Shard wire.ShardID
	Work  txn.Work
}

// split splits work by shard, in ascending order. The result is valid until the next call.
func (c *Coordinator) split(work *txn.Work) []Part {
	if len(work.Ranges) > 0 {
		panic("coordinator: the ranges of a transaction must be passed by shard")
	}
	if shard, ok := c.onlyShard(work); ok {
		c.pool.onePart[0] = Part{Shard: shard, Work: *work}
		return c.pool.onePart[:]
	}
	var parts []Part
	for _, r := range work.Reads {
		w := workFor(&parts, c.owner(r.Key))
		w.Reads = append(w.Reads, r)
	}
	for _, x := range work.Writes {
		w := workFor(&parts, c.owner(x.Key))
		w.Writes = append(w.Writes, x)
	}
	slices.SortFunc(parts, func(a, b Part) int { return cmp.Compare(a.Shard, b.Shard) })
	return parts
}

// onlyShard returns the shard that owns all keys of work, if there is one.
func (c *Coordinator) onlyShard(work *txn.Work) (shard wire.ShardID, ok bool) {
	for i := range work.Writes {
		owner := c.owner(work.Writes[i].Key)
		if i > 0 && owner != shard {
			return 0, false
		}
		shard = owner
	}
	for i := range work.Reads {
		owner := c.owner(work.Reads[i].Key)
		if i+len(work.Writes) > 0 && owner != shard {
			return 0, false
		}
		shard = owner
	}
	return shard, len(work.Reads)+len(work.Writes) > 0
}

// owner returns the owner of a key, or nobody.
func (c *Coordinator) owner(key []byte) wire.ShardID {
	if shard, ok := c.layout.Of(key); ok {
		return shard
	}
	return nobody
}

// workFor returns the work of a shard. It adds the part if it is missing.
func workFor(parts *[]Part, shard wire.ShardID) *txn.Work {
	for i := range *parts {
		if (*parts)[i].Shard == shard {
			return &(*parts)[i].Work
		}
	}
	*parts = append(*parts, Part{Shard: shard})
	return &(*parts)[len(*parts)-1].Work
}

// keyPart contains the keys of a read that one shard owns, and their indices in the read.
type keyPart struct {
	shard wire.ShardID
	keys  [][]byte
	slots []int
}

// splitKeys splits keys by shard, in ascending order. The result is valid until the next call.
func (c *Coordinator) splitKeys(keys [][]byte) []keyPart {
	c.pool.keyParts = c.pool.keyParts[:0]
	for slot, key := range keys {
		part := c.pool.keyPart(c.owner(key))
		part.keys = append(part.keys, key)
		part.slots = append(part.slots, slot)
	}
	slices.SortFunc(c.pool.keyParts, func(a, b keyPart) int { return cmp.Compare(a.shard, b.shard) })
	return c.pool.keyParts
}

// splitScanned returns the parts of a transaction in ascending order of shard.
func (c *Coordinator) splitScanned(work *txn.Work, scanned []Part) []Part {
	parts := c.split(work)
	if len(scanned) == 0 {
		return parts
	}
	for _, s := range scanned {
		w := workFor(&parts, s.Shard)
		w.Ranges = append(w.Ranges, s.Work.Ranges...)
	}
	slices.SortFunc(parts, func(a, b Part) int { return cmp.Compare(a.Shard, b.Shard) })
	return parts
}
