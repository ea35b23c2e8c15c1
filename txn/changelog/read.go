package changelog

import (
	"slices"
	"sort"

	"github.com/anodekv/anode/txn"
)

// readBlocks is the number of blocks after which a reply ends, whether it has changes or not. It
// bounds the time for a reply.
const readBlocks = txn.MaxWatchBytes / blockBytes

// Read answers a request with changes up to a time. No change that is added later may have that
// time or an earlier one. Read returns false if the history has forgotten changes that the request
// asks for. Keys and values are valid until the next change.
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
	// The blocks count from q.After. So a client whose keys do not change gets a new stamp before
	// its own one is forgotten.
	upTo := settled
	if last := h.search(q.After) + readBlocks; last < len(h.blocks) {
		upTo = min(upTo, h.blocks[last].high)
	}
	reply.Through, reply.More = txn.EndOf(upTo), upTo < settled
	if !from.Before(reply.Through) {
		return reply, true
	}
	runs := h.collect(&q.Select, from, upTo)
	reply.Changes = changesOf(runs, &q.Select, uint64(q.Skip))
	// No client skips everything. If such a request waited, each iteration would collect all again.
	reply.More = reply.More || len(runs) > 0 && len(reply.Changes) == 0
	cut(&reply)
	return reply, true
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
