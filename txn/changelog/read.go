package changelog

import (
	"slices"
	"sort"

	"github.com/anodekv/anode/txn"
)

// readBlocks bounds the blocks that [History.Quiet] searches at a time.
const readBlocks = txn.MaxWatchBytes / blockBytes

// stride returns the bytes of changes after which a reply ends, whether they are selected or not.
// That bounds the time for a reply. And a client whose keys do not change gets a new stamp long
// before its own one is forgotten.
func (h *History) stride() int64 { return min(txn.MaxWatchBytes, h.limit/4) }

// Outruns reports whether so many changes follow a stamp that its watch needs a new one.
func (h *History) Outruns(after txn.Stamp) bool {
	return after.Before(txn.EndOf(h.forgotten)) || h.added-h.offsetOf(h.search(after)) > h.stride()
}

// Read answers a request with changes up to a time. No selected change that is added later may have
// that time or an earlier one. Read returns false if the history has forgotten changes that the
// request asks for. Keys and values are valid until the next change.
//
// empty is a stamp up to which an earlier Read of the same request has found nothing, or zero.
func (h *History) Read(q *txn.WatchRequest, empty txn.Stamp, settled txn.Timestamp) (reply txn.WatchReply, ok bool) {
	from := q.After
	if from.Before(empty) {
		from = empty
	}
	if from.Before(txn.EndOf(h.forgotten)) {
		return reply, false
	}
	end := h.endOfStride(q.After)
	upTo := min(settled, end)
	reply.Through = txn.EndOf(upTo)
	var runs []run
	if from.Before(reply.Through) {
		runs = h.collect(&q.Select, from, upTo)
		reply.Changes = changesOf(runs, &q.Select, uint64(q.Skip))
	}
	// A reply without changes leaves only with More. It must if it renews the stamp. No client
	// skips everything, but if such a request waited, each iteration would collect all again.
	renews := end == settled && end != never
	reply.More = upTo < settled || len(reply.Changes) == 0 && (renews || len(runs) > 0)
	cut(&reply)
	return reply, true
}

// endOfStride returns the time at which a reply after a stamp ends at the latest, or never.
func (h *History) endOfStride(after txn.Stamp) txn.Timestamp {
	first := h.search(after)
	for i := first; i < len(h.blocks); i++ {
		if h.offsetOf(i+1)-h.offsetOf(first) > h.stride() {
			return h.blocks[i].high
		}
	}
	return never
}

// search returns the index of the first block that may have a change after a stamp.
func (h *History) search(after txn.Stamp) int {
	return sort.Search(len(h.blocks), func(i int) bool { return after.Before(txn.EndOf(h.blocks[i].high)) })
}

// run stands for the first n selected changes of the rest of a block. They have one stamp. A large
// commit takes many replies, and each copies only its own changes.
type run struct {
	rest  Block
	stamp txn.Stamp
	n     uint64
}

// collect returns the selected changes after a stamp and up to a time, in the order of their
// stamps. Those of one commit are in the order of the log, which is the same at all replicas.
func (h *History) collect(s *txn.Selection, after txn.Stamp, upTo txn.Timestamp) (runs []run) {
	var c txn.Change
	sorted := true
	for i := h.search(after); i < len(h.blocks); i++ {
		if h.blocks[i].low > upTo {
			continue
		}
		rest, open := h.blocks[i].Block, false
		for from := rest; rest.take(&c); from = rest {
			open = open && c.Stamp == runs[len(runs)-1].stamp
			if c.Stamp.Time > upTo || !after.Before(c.Stamp) || !s.Covers(c.Key) {
				continue
			}
			if !open {
				sorted = sorted && (len(runs) == 0 || !c.Stamp.Before(runs[len(runs)-1].stamp))
				runs, open = append(runs, run{rest: from, stamp: c.Stamp}), true
			}
			runs[len(runs)-1].n++
		}
	}
	if !sorted {
		slices.SortStableFunc(runs, func(a, b run) int { return a.stamp.Compare(b.stamp) })
	}
	return runs
}

// changesOf returns the changes of runs without the first skip ones. It ends when it has more than
// fit into a reply.
func changesOf(runs []run, s *txn.Selection, skip uint64) (changes []txn.Change) {
	var c txn.Change
	changes, bytes := slices.Grow(changes, len(runs)), 0
	for _, r := range runs {
		if skip >= r.n {
			skip -= r.n
			continue
		}
		for r.n > 0 && r.rest.take(&c) {
			if !s.Covers(c.Key) {
				continue
			}
			if r.n--; skip > 0 {
				skip--
				continue
			}
			if s.KeysOnly || c.Deleted {
				c.Value = nil
			}
			changes, bytes = append(changes, c), bytes+c.Size()
		}
		if bytes > txn.MaxWatchBytes && len(changes) > 1 {
			break
		}
	}
	return changes
}

// cut ends a reply before the first change that does not fit. That may be inside a commit.
func cut(reply *txn.WatchReply) {
	room := txn.MaxWatchBytes
	for i := range reply.Changes {
		c := &reply.Changes[i]
		if room -= c.Size(); room < 0 && i > 0 {
			reply.Through = txn.Stamp{Time: c.Stamp.Time, Tie: c.Stamp.Tie - 1}
			reply.Changes, reply.More = reply.Changes[:i], true
			return
		}
	}
}
