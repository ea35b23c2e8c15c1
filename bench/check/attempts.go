package check

import "slices"

// Attempts checks that each of some transactions has read one consistent state of a history,
// whatever its outcome. It must not see a transaction in part, or without one that precedes it by
// ww, wr and rw edges between transactions that write. Such a state may be outdated, so the times
// of an attempt only exclude versions that were written after its end.
//
// The history must have passed [Transactions]. Checked counts the attempts with several reads.
func Attempts(h History, attempts []Txn) Verdict {
	if err := h.malformed(); err != nil {
		return malformedVerdict(err)
	}
	c := newChecker(h)
	c.proveReadWrites()
	c.orderKeys()
	d := newDependencies(c)
	var f findings
	checked := 0
	for i := range attempts {
		reads := d.readsOf(&attempts[i], &f)
		if len(reads) < 2 {
			continue
		}
		checked++
		if r := d.misfit(reads); r != nil {
			f.add(TornRead, nil, "an attempt of client %d from %s to %s\n  has %v, which fits no state with the rest of %v",
				attempts[i].Client, instant(attempts[i].Start), instant(attempts[i].End), r.op, attempts[i].Ops)
		}
	}
	return f.verdict(checked)
}

// dependencies is the graph of the committed transactions that write, without the edges of time.
type dependencies struct {
	c      *checker
	orders map[string]*order
	// after and before have the neighbors of each node.
	after, before [][]int32
	// overwritten has, for the last version of each fragment, the node that all later ones follow.
	overwritten map[label]int32
}

func newDependencies(c *checker) *dependencies {
	d := &dependencies{c: c, orders: map[string]*order{}, overwritten: map[label]int32{}}
	g := newGraph(len(c.h))
	for _, o := range c.orders {
		d.orders[o.k.name] = o
		o.addChainEdges(g)
		for version, node := range o.addFragmentEdges(g) {
			d.overwritten[label{key: o.k.id, version: version}] = node
		}
	}
	d.after, d.before = make([][]int32, g.nodes), make([][]int32, g.nodes)
	onlyReads := func(n int32) bool { return int(n) < g.txns && c.h[n].readOnly() }
	for _, e := range g.edges {
		if !onlyReads(e.from) && !onlyReads(e.to) {
			d.after[e.from], d.before[e.to] = append(d.after[e.from], e.to), append(d.before[e.to], e.from)
		}
	}
	return d
}

// attemptRead is a read of an attempt, with the versions that it can have seen.
type attemptRead struct {
	op         Op
	candidates []candidate
}

// candidate is a version, by the nodes that have written and overwritten it. Each may be none.
type candidate struct{ writer, overwriter int32 }

// readsOf returns what an attempt has read before it wrote those keys. It reports impossible reads.
func (d *dependencies) readsOf(t *Txn, f *findings) (reads []attemptRead) {
	written := map[string]bool{}
	for _, op := range t.Ops {
		if written[op.Key] || op.Kind != KindRead {
			written[op.Key] = true
			continue
		}
		o := d.orders[op.Key]
		if o == nil { // no transaction of the history uses the key
			continue
		}
		r := attemptRead{op, d.candidates(o, op.Value, t.End)}
		if len(r.candidates) == 0 {
			f.add(DirtyRead, nil, "an attempt of client %d that ended at %s\n  has %v, which nobody had committed", t.Client, instant(t.End), op)
			continue
		}
		reads = append(reads, r)
	}
	return reads
}

// candidates returns the versions with a value whose writers had begun at a time.
func (d *dependencies) candidates(o *order, value Value, end int64) (all []candidate) {
	versions := o.byValue[value]
	if o.k.list {
		n := int32(lengthOf(value))
		if n > o.chain || o.versions[n].value != canonicalList(value) {
			return []candidate{{none, none}} // no committed transaction has read it
		}
		versions = []int32{n}
	}
	for _, v := range versions {
		x := &o.versions[v]
		if o.writerStart(v) > end {
			continue
		}
		overwriter, known := d.overwritten[label{key: o.k.id, version: v}]
		switch {
		case x.next != none:
			overwriter = o.versions[x.next].writer
		case !known:
			overwriter = none
		}
		all = append(all, candidate{x.writer, overwriter})
	}
	return all
}

// misfit returns a read of which no version fits the reads that have only one, or nil.
func (d *dependencies) misfit(reads []attemptRead) *attemptRead {
	var writers, overwriters []int32
	for _, r := range reads {
		if len(r.candidates) == 1 {
			writers, overwriters = append(writers, r.candidates[0].writer), append(overwriters, r.candidates[0].overwriter)
		}
	}
	needed, missed := reachable(d.before, writers), reachable(d.after, overwriters)
	fits := func(v candidate) bool {
		return (v.overwriter == none || !needed[v.overwriter]) && (v.writer == none || !missed[v.writer])
	}
	for i := range reads {
		if !slices.ContainsFunc(reads[i].candidates, fits) {
			return &reads[i]
		}
	}
	return nil
}

// reachable marks some nodes, and all that their neighbors lead to. It takes over the list.
func reachable(neighbors [][]int32, from []int32) []bool {
	marked := make([]bool, len(neighbors))
	for len(from) > 0 {
		n := from[len(from)-1]
		from = from[:len(from)-1]
		if n != none && !marked[n] {
			marked[n], from = true, append(from, neighbors[n]...)
		}
	}
	return marked
}
