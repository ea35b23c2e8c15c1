package command

import (
	"slices"
	"strings"

	"github.com/anodekv/anode/redis/internal/encoding"
)

// indexShape has the sizes of the indexes of sorted sets. Servers need not agree on them.
type indexShape struct {
	// run is the number of members that a split puts into a run, and parts the number of parts that
	// it puts into a node. Both can grow to twice as many.
	run   int64
	parts int
	// scanned is how many members one command reads to split runs, besides four for each change.
	scanned int64
	// deleted is the highest number of members whose keys a removal of a range deletes by itself.
	deleted int64
	// counted is the size of the largest subtree whose members the shard counts without the index.
	counted int64
}

var defaultShape = indexShape{run: 64, parts: 32, scanned: 4096, deleted: 1024, counted: 1 << 15}

// needsIndex reports whether a sorted set is too large to do without an index.
func (s indexShape) needsIndex(members int64) bool { return members > 4*s.run }

// topNode is the ID of the node that divides all members.
const topNode = 1

// index finds ranks in a sorted set. It is a B-tree that counts the members of each subtree. Its
// leaves are runs, which have no key of their own: a scan finds their members.
//
// Most writes only add an entry to a short log, so that they need not read the tree. A command
// loads the nodes that it needs, and corrects their counts by the log.
type index struct {
	z     sortedSet
	shape indexShape
	top   *subtree
	// pending has the changes that the stored nodes lack.
	pending changes
}

// subtree is a run, or a node with all that is below it.
type subtree struct {
	interval
	rank, count int64      // the members before it, and in it
	id          uint64     // 0 for a run
	parts       []*subtree // nil until the node is loaded
	stored      []byte
}

// changes are members that were added or removed, in the form of the log.
type changes []encoding.Part

// sorted sorts by suffix, and keeps the order of the changes of each member.
func (cs changes) sorted() changes {
	slices.SortStableFunc(cs, func(a, b encoding.Part) int { return strings.Compare(a.Start, b.Start) })
	return cs
}

// within returns those of sorted changes that are in an interval.
func (cs changes) within(in interval) changes {
	compare := func(p encoding.Part, suffix string) int { return strings.Compare(p.Start, suffix) }
	first, _ := slices.BinarySearchFunc(cs, in.start, compare)
	n, _ := slices.BinarySearchFunc(cs[first:], in.end, compare)
	return cs[first : first+n]
}

// singleRun returns an index that needs no keys, and finds each rank by a scan.
func (z sortedSet) singleRun() *index {
	run := &subtree{interval: allScores, count: z.Count + z.edits.hidden.n}
	top := &subtree{interval: allScores, count: run.count, id: topNode, parts: []*subtree{run}}
	return &index{z: z, shape: z.c.store.shape, top: top}
}

// index returns the index with its top node.
func (z sortedSet) index() *index {
	x := z.singleRun()
	if z.Index.Exists {
		x.loadTop()
	}
	return x
}

// loadTop reads the top node and the log, in one round trip. The index then includes the single
// changes of this command, but not a range that it has hidden.
func (x *index) loadTop() {
	z := x.z
	keys := []string{z.elementKey(encoding.AtNode(topNode))}
	for i := range z.Index.Logged {
		keys = append(keys, z.elementKey(encoding.AtLog(i)))
	}
	values := z.c.getAll(keys...)
	for _, entry := range values[1:] {
		x.pending = append(x.pending, encoding.DecodeParts(entry)...)
	}
	x.pending = append(x.pending, z.edits.changes...).sorted()
	x.decode(x.top, values[0])
}

// load reads those of some nodes that are not loaded yet, in one round trip.
func (x *index) load(nodes ...*subtree) {
	if x.top.parts == nil {
		x.loadTop()
	}
	var missing []*subtree
	var keys []string
	for _, t := range nodes {
		if t.parts == nil {
			missing, keys = append(missing, t), append(keys, x.z.elementKey(encoding.AtNode(t.id)))
		}
	}
	for i, value := range x.z.c.getAll(keys...) {
		x.decode(missing[i], value)
	}
}

func (x *index) decode(t *subtree, value []byte) {
	parts, rank := encoding.DecodeParts(value), t.rank
	t.parts, t.stored = make([]*subtree, 0, len(parts)), value
	for i, part := range parts {
		x.z.c.load(len(part.Start))
		p := &subtree{interval: interval{part.Start, t.end}, rank: rank, count: part.Count, id: part.Node}
		if i+1 < len(parts) {
			p.end = parts[i+1].Start
		}
		for _, change := range x.pending.within(p.interval) {
			p.count += change.Count
		}
		t.parts, rank = append(t.parts, p), rank+p.count
	}
	if len(parts) == 0 || rank != t.rank+t.count {
		fail(errDamaged)
	}
}

// count returns the number of members of a subtree that are in an interval. It looks at most at the
// small subtrees or the runs at the two ends.
func (x *index) count(t *subtree, in interval) (n int64) {
	own := interval{max(t.start, x.z.floor()), t.end}
	in = interval{max(in.start, own.start), min(in.end, own.end)}
	switch {
	case in.start >= in.end, t.count == 0:
		return 0
	case in == own:
		return t.count
	case t.id == 0, t.count <= x.shape.counted:
		if n, counted := x.z.countAtShard(in); counted {
			return n
		}
	}
	if t.id == 0 {
		for range x.z.scores(in, false, 0) {
			n++
		}
		return n
	}
	x.load(t)
	for _, p := range t.parts {
		n += x.count(p, in)
	}
	return n
}

// runOf returns the run with the member of a rank, which must exist.
func (x *index) runOf(rank int64) *subtree {
	t := x.top
	for t.id != 0 {
		x.load(t)
		t = t.parts[slices.IndexFunc(t.parts, func(p *subtree) bool { return rank < p.rank+p.count })]
	}
	return t
}

// storedCount returns the number of keys by score in an interval.
func (z sortedSet) storedCount(in interval) int64 {
	x := z.singleRun()
	if z.Index.Exists && x.shape.needsIndex(z.Count) {
		x.top.parts = nil // it is loaded if the shard does not count
	}
	return x.count(x.top, in)
}

// seek shortens an interval by the runs that a scan would only skip. It returns the rest, and the
// number of members to skip there.
func (z sortedSet) seek(in interval, reverse bool, skip int64) (interval, int64) {
	if !z.Index.Exists || skip <= z.c.store.shape.run {
		return in, skip
	}
	var rank int64
	x := z.index()
	if reverse {
		rank = z.Count - x.count(x.top, interval{in.end, allScores.end}) - 1 - skip
	} else {
		rank = x.count(x.top, interval{allScores.start, in.start}) + skip
	}
	if rank < 0 || rank >= z.Count {
		return interval{}, 0
	}
	switch run := x.runOf(rank); {
	case reverse && run.end < in.end:
		return interval{in.start, run.end}, run.rank + run.count - 1 - rank
	case !reverse && run.start > in.start:
		return interval{run.start, in.end}, rank - run.rank
	}
	return in, skip
}
