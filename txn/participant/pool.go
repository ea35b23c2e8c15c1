package participant

import (
	"slices"

	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/twopc"
)

// Frequent commands, records and prepared transactions are reused, so that a steady load allocates
// little. get returns a zeroed value, whose lists are empty and may have a capacity.

const (
	// maxPooled bounds the values of one type that are kept: what one batch of the log needs, and
	// what one low-water mark frees.
	maxPooled = 1024
	// maxPooledEntries bounds the capacity of the lists that a value keeps, and maxPooledText that
	// for keys and values.
	maxPooledEntries = 32
	maxPooledText    = 4 << 10
)

// freeList keeps unused values.
type freeList[T any] []*T

func (p *freeList[T]) get() *T {
	n := len(*p)
	if n == 0 {
		return new(T)
	}
	v := (*p)[n-1]
	(*p)[n-1] = nil
	*p = (*p)[:n-1]
	return v
}

func (p *freeList[T]) put(v *T) {
	if len(*p) < maxPooled {
		*p = append(*p, v)
	}
}

// commandPool keeps the commands of a [Decoder].
type commandPool struct {
	submits  freeList[Submit]
	prepares freeList[Prepare]
	commits  freeList[Commit]
}

func (p *commandPool) put(c Command) {
	switch c := c.(type) {
	case *Submit:
		lists := keepLists(c.lists, &c.Message.Work)
		*c = Submit{Message: txn.Submit{Work: lists}, lists: lists}
		p.submits.put(c)
	case *Prepare:
		lists := keepLists(c.lists, &c.Message.Work)
		*c = Prepare{Message: twopc.Prepare{Work: lists, Members: keep(nil, c.Message.Members)}, lists: lists}
		p.prepares.put(c)
	case *Commit:
		*c = Commit{}
		p.commits.put(c)
	}
}

// keep clears a list. It returns it, empty, if it has more capacity than the one that is kept
// already, and otherwise that one.
func keep[T any](kept, list []T) []T {
	clear(list)
	if cap(list) > cap(kept) && cap(list) <= maxPooledEntries {
		return list[:0]
	}
	return kept
}

func keepLists(kept txn.Work, w *txn.Work) txn.Work {
	return txn.Work{Reads: keep(kept.Reads, w.Reads), Ranges: keep(kept.Ranges, w.Ranges), Writes: keep(kept.Writes, w.Writes)}
}

// pool keeps what a [State] needs for each transaction.
type pool struct {
	records  freeList[record]
	prepared freeList[prepared]
	// ended are the prepared transactions that the last entry has ended. Its results refer to them.
	ended []*prepared
	ahead lookahead
}

func (p *pool) getRecord() *record { return p.records.get() }

func (p *pool) putRecord(r *record) {
	*r = record{}
	p.records.put(r)
}

// prepared is a transaction from its yes-vote until its outcome. It does not change in that time.
type prepared struct {
	twopc.Prepare
	text []byte // its keys and values
	// snapshots is State.snapshots at the vote. Snapshots taken since then use it.
	snapshots uint64
}

// getPrepared returns a copy of a Prepare with other writes, which must be without operations. The
// members are never reused.
func (s *State) getPrepared(m *twopc.Prepare, writes []txn.Write) *prepared {
	p := s.pool.prepared.get()
	p.ID, p.LowWater, p.Members, p.Secrets, p.snapshots = m.ID, m.LowWater, slices.Clone(m.Members), m.Secrets, s.snapshots
	w := &p.Work
	w.Reads, w.Writes = slices.Grow(w.Reads, len(m.Work.Reads)), slices.Grow(w.Writes, len(writes))
	for _, r := range m.Work.Reads {
		r.Key = p.hold(r.Key)
		w.Reads = append(w.Reads, r)
	}
	for _, r := range m.Work.Ranges {
		r.Start, r.End = p.hold(r.Start), p.hold(r.End)
		w.Ranges = append(w.Ranges, r)
	}
	for _, x := range writes {
		x.Key, x.Value, x.Old = p.hold(x.Key), p.hold(x.Value), p.hold(x.Old)
		w.Writes = append(w.Writes, x)
	}
	p.Parts = p.hold(s.partsOf(m.Parts, writes))
	return p
}

// hold returns a copy of b. If text moves when it grows, the earlier copies keep the old memory.
func (p *prepared) hold(b []byte) []byte {
	from := len(p.text)
	if len(b) == 0 || from+len(b) > maxPooledText {
		return slices.Clone(b)
	}
	p.text = append(p.text, b...)
	return slices.Clip(p.text[from:])
}

// putPrepared keeps a transaction that has ended for a later entry, unless a snapshot may use it.
func (s *State) putPrepared(p *prepared) {
	if p.snapshots == s.snapshots && len(s.pool.ended) < maxPooled {
		s.pool.ended = append(s.pool.ended, p)
	}
}

// nextEntry frees what the results of the last entry have referred to.
func (p *pool) nextEntry() {
	for _, t := range p.ended {
		*t = prepared{Prepare: twopc.Prepare{Work: keepLists(txn.Work{}, &t.Work)}, text: t.text[:0]}
		p.prepared.put(t)
	}
	clear(p.ended)
	p.ended = p.ended[:0]
}
