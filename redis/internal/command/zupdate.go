package command

import (
	"bytes"
	"maps"
	"math/rand/v2"
	"slices"

	"github.com/anodekv/anode/redis/internal/encoding"
)

// maxLoggedChanges bounds an entry of the log. A command with more changes updates the tree.
const maxLoggedChanges = 8

// sortedEdits is what a command has done to a sorted set, as far as it concerns the index.
type sortedEdits struct {
	changes changes
	hidden  ranks
	// removals is nil until it is read.
	removals        *encoding.Removals
	removalsChanged bool
}

// ranks are n members, or elements of a list, from a rank on.
type ranks struct{ first, n int64 }

// of returns how many of them a subtree has.
func (r ranks) of(t *subtree) int64 {
	return max(0, min(r.first+r.n, t.rank+t.count)-max(r.first, t.rank))
}

// insertScore writes the key by score of a new member, and returns the value of its key by name.
func (z sortedSet) insertScore(e element) []byte {
	suffix := encoding.AtScore(e.score, e.name)
	epoch := z.epochOfNew(suffix)
	z.put(suffix, epoch)
	z.edits.changes = append(z.edits.changes, encoding.Part{Start: suffix, Count: 1})
	if z.Count == 0 || e.score < z.Lowest() {
		z.SetLowest(e.score)
	}
	return append(encoding.EncodeScore(e.score), epoch...)
}

// removeScore deletes the key by score of a member.
func (z sortedSet) removeScore(e element) {
	suffix := encoding.AtScore(e.score, e.name)
	z.delete(suffix)
	z.edits.changes = append(z.edits.changes, encoding.Part{Start: suffix, Count: -1})
}

// saveIndex records the edits of the command. The root must be written afterwards.
func (z sortedSet) saveIndex() {
	if rs := z.edits.removals; rs != nil {
		if z.Index.Hides = len(rs.List) > 0; z.edits.removalsChanged {
			z.put(encoding.AtRemovals, rs.Encode())
		}
	}
	switch n := len(z.edits.changes); {
	case z.edits.hidden.n > 0:
		z.updateTree()
	case n == 0:
	case z.Index.Exists && n <= maxLoggedChanges && z.Index.Logged < encoding.MaxLogged:
		z.put(encoding.AtLog(z.Index.Logged), encoding.EncodeParts(z.edits.changes))
		z.Index.Logged++
	case z.Index.Exists || z.c.store.lacksIndex(&z.Root):
		z.updateTree()
	}
}

// lacksIndex reports whether a sorted set should get an index now.
func (s *Store) lacksIndex(root *encoding.Root) bool {
	return !root.Index.Exists && s.shape.needsIndex(root.Count)
}

// treeUpdate changes the nodes of an index.
type treeUpdate struct {
	*index
	own changes // of the command, sorted. Its scans do not show them.
	// budget is how many more members it may read. Runs that stay too long are only slow, and later
	// updates split them. So a set of any size can get its index, as one long run at first.
	budget int64
}

// updateTree applies the log and the edits of the command to the tree, which empties the log.
func (z sortedSet) updateTree() {
	u := treeUpdate{index: z.index(), own: z.edits.changes.sorted()}
	u.budget = u.shape.scanned + 4*int64(len(u.own)+len(u.pending))
	for level := []*subtree{u.top}; len(level) > 0; {
		u.load(level...)
		level = u.descend(level)
	}
	u.cut(u.top)
	u.balance(u.top)
	for len(u.top.parts) > 2*u.shape.parts {
		all := &subtree{interval: allScores, count: z.Count, id: newNodeID(), parts: u.top.parts}
		u.top.parts = u.splitNode(all)
	}
	for len(u.top.parts) == 1 && u.top.parts[0].id != 0 {
		only := u.top.parts[0]
		u.load(only)
		z.delete(encoding.AtNode(only.id))
		u.top.parts = only.parts
	}
	u.write(u.top)
	z.Index.Exists, z.Index.Logged = true, 0
}

func newNodeID() uint64 { return max(rand.Uint64(), topNode+1) }

// descend returns the nodes below some others that the update concerns.
func (u *treeUpdate) descend(level []*subtree) (next []*subtree) {
	for _, t := range level {
		for _, p := range t.parts {
			unsplit := u.z.Index.Unsplit && p.end == allScores.end
			if p.id != 0 && (unsplit || u.z.edits.hidden.of(p) > 0 || len(u.pending.within(p.interval)) > 0) {
				next = append(next, p)
			}
		}
	}
	return next
}

// cut takes the members that the command has hidden out of the counts of a subtree.
func (u *treeUpdate) cut(t *subtree) {
	t.count -= u.z.edits.hidden.of(t)
	for _, p := range t.parts {
		u.cut(p)
	}
}

// balance joins and splits the parts of a loaded node, and of the loaded nodes below it.
func (u *treeUpdate) balance(t *subtree) {
	var joined []*subtree
	for _, p := range t.parts {
		if p.parts != nil {
			u.balance(p)
		}
		if last := len(joined) - 1; last >= 0 && u.shouldJoin(joined[last], p) {
			u.join(joined[last], p)
		} else {
			joined = append(joined, p)
		}
	}
	t.parts = nil
	for _, p := range joined {
		if p.id == 0 {
			t.parts = append(t.parts, u.splitRun(p)...)
		} else {
			t.parts = append(t.parts, u.splitNode(p)...)
		}
	}
}

func (u *treeUpdate) shouldJoin(a, b *subtree) bool {
	if a.id == 0 {
		return a.count == 0 || b.count == 0 || a.count+b.count <= u.shape.run*3/2
	}
	small := func(t *subtree) bool { return t.parts != nil && len(t.parts) <= u.shape.parts/2 }
	return small(a) || small(b)
}

// join adds b to its neighbour a.
func (u *treeUpdate) join(a, b *subtree) {
	if a.id != 0 {
		u.load(a, b)
		u.z.delete(encoding.AtNode(b.id))
		a.parts = append(a.parts, b.parts...)
		u.balance(a)
	}
	a.end, a.count = b.end, a.count+b.count
}

// splitNode returns the nodes that replace t. It is the last of them.
func (u *treeUpdate) splitNode(t *subtree) (nodes []*subtree) {
	for n := u.shape.parts; len(t.parts) > 2*n; t.parts = t.parts[n:] {
		node := &subtree{interval: interval{t.start, t.parts[n].start}, id: newNodeID(), parts: t.parts[:n:n]}
		for _, p := range node.parts {
			node.count += p.count
		}
		nodes, t.start, t.count = append(nodes, node), node.end, t.count-node.count
	}
	return append(nodes, t)
}

// splitRun returns the runs that replace t. It is the last of them.
func (u *treeUpdate) splitRun(t *subtree) (runs []*subtree) {
	n := u.shape.run
	if t.count > 2*n && u.budget > n {
		for members := u.firstMembers(t); t.count > 2*n && int64(len(members)) > n; members = members[n:] {
			bound := members[n][:encoding.SharedBytes(members[n-1], members[n])+1]
			runs = append(runs, &subtree{interval: interval{t.start, bound}, count: n})
			t.start, t.count = bound, t.count-n
		}
	}
	if t.end == allScores.end {
		u.z.Index.Unsplit = t.count > 2*n
	}
	return append(runs, t)
}

// firstMembers returns the suffixes of a run after the command, as far as the budget reaches.
func (u *treeUpdate) firstMembers(t *subtree) []string {
	members, known := make(map[string]bool), t.interval
	for suffix := range u.z.scores(t.interval, false, u.budget) {
		u.z.c.load(len(suffix))
		members[suffix] = true
		if u.budget--; u.budget == 0 {
			known.end = suffix + "\x00"
		}
	}
	for _, change := range u.own.within(known) {
		if change.Count > 0 {
			members[change.Start] = true
		} else {
			delete(members, change.Start)
		}
	}
	if u.budget > 0 && int64(len(members)) != t.count {
		fail(errDamaged)
	}
	return slices.Sorted(maps.Keys(members))
}

// write writes the loaded nodes of a subtree that have changed.
func (u *treeUpdate) write(t *subtree) {
	parts := make([]encoding.Part, len(t.parts))
	for i, p := range t.parts {
		if parts[i] = (encoding.Part{Start: p.start, Count: p.count, Node: p.id}); p.parts != nil {
			u.write(p)
		}
	}
	if value := encoding.EncodeParts(parts); !bytes.Equal(value, t.stored) {
		u.z.put(encoding.AtNode(t.id), value)
	}
}
