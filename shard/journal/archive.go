package journal

import (
	"math"
	"sort"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/paxos"
)

// startsOfSegment is about how many places of a segment an index has.
const startsOfSegment = 16

// start is a place between two records. The stream from there on has all entries after op.
type start struct {
	position uint64
	op       wire.Op
}

// index finds entries in the stream. Positions and ops ascend.
type index struct {
	starts []start
	step   uint64 // the least distance between them; with 0, the index stays empty
}

// add notes that the log ends with an op at a position.
func (x *index) add(position uint64, last wire.Op) {
	if n := len(x.starts); x.step > 0 && (n == 0 || position >= x.starts[n-1].position+x.step) {
		x.starts = append(x.starts, start{position, last})
	}
}

// enter forgets the places whose log is replaced.
func (x *index) enter(e *paxos.Enter) {
	if x.starts = x.starts[:x.upTo(e.From)]; e.Begins != paxos.Continued {
		x.starts = nil
	}
}

// upTo returns the number of places from which the entries after op can be read.
func (x *index) upTo(op wire.Op) int {
	return sort.Search(len(x.starts), func(i int) bool { return x.starts[i].op > op })
}

// from returns the places from a position on.
func (x *index) from(position uint64) []start {
	return x.starts[sort.Search(len(x.starts), func(i int) bool { return x.starts[i].position >= position }):]
}

// archive reads the segments for members that lag. The replica's goroutine calls it.
type archive struct {
	journal *Journal
	index   index
	readers map[wire.ReplicaID]*reader
}

// Archive returns the entries on disk. Only the replica's goroutine may use it.
func (j *Journal) Archive() paxos.Archive { return &j.archive }

// Oldest implements [paxos.Archive].
func (a *archive) Oldest(room int) wire.Op {
	j := a.journal
	a.index.starts = a.index.from(j.writer.segments.needed.Load())
	if starts := a.index.from(j.end - min(j.end, uint64(room))); len(starts) > 0 && room > 0 {
		return starts[0].op
	}
	return math.MaxUint64
}

// Bytes implements [paxos.Archive].
func (a *archive) Bytes(after wire.Op) int {
	if n := a.index.upTo(after); n > 0 {
		return int(a.journal.end - a.index.starts[n-1].position)
	}
	return 0
}

// Entries implements [paxos.Archive].
func (a *archive) Entries(of wire.ReplicaID, after, upTo wire.Op) [][]byte {
	n := a.index.upTo(after)
	if n == 0 {
		return nil
	}
	from, want := a.index.starts[n-1], request{after: after, upTo: upTo, end: a.journal.end}
	if r := a.readers[of]; r != nil {
		bodies, failedAt, serves := r.take(want, from.op)
		if serves {
			return bodies
		}
		if delete(a.readers, of); failedAt > 0 {
			a.index.starts = a.index.from(failedAt)
			return nil
		}
	}
	a.readers[of] = startReader(a.journal, from, want)
	return nil
}
