package changelog

import "github.com/anodekv/anode/txn"

// Cursor is how far [History.Quiet] has searched for one request. It is zero at first.
type Cursor struct {
	begun bool
	// offset counts like block.offset. text and long are the same place within its block.
	offset     int64
	text, long int
}

// Quiet reports whether the shard has applied no change that a request asks for, with whatever
// time. It looks only at the changes that were added since the last call with the cursor. It also
// returns false if it cannot tell, or not quickly.
func (h *History) Quiet(q *txn.WatchRequest, at *Cursor) bool {
	if !at.begun {
		if q.After.Before(txn.EndOf(h.forgotten)) {
			return false
		}
		*at = Cursor{begun: true, offset: h.offsetOf(h.search(q.After))}
		if n := len(h.blocks); n > 0 && at.offset == h.added { // the last block may grow
			at.text, at.long = len(h.blocks[n-1].Text), len(h.blocks[n-1].Long)
		}
	}
	first := len(h.blocks)
	for h.offsetOf(first) > at.offset {
		if first--; first < 0 || len(h.blocks)-first > readBlocks {
			return false
		}
	}
	var c txn.Change
	for i := first; i < len(h.blocks); i++ {
		b := &h.blocks[i]
		if b.offset == at.offset {
			at.text, at.long = 0, 0
		}
		for rest := (Block{b.Text[at.text:], b.Long[at.long:]}); rest.take(&c); {
			if q.After.Before(c.Stamp) && q.Select.Covers(c.Key) {
				return false
			}
			at.offset, at.text, at.long = at.offset+sizeOf(&c), len(b.Text)-len(rest.Text), len(b.Long)-len(rest.Long)
		}
	}
	return true
}

// offsetOf returns the offset of a block, or of the next change if i is the number of blocks.
func (h *History) offsetOf(i int) int64 {
	if i == len(h.blocks) {
		return h.added
	}
	return h.blocks[i].offset
}
