package readcache

import (
	"sync"
	"sync/atomic"
	"unsafe"

	"github.com/dchest/siphash"
)

const (
	// LineBytes is the size of a [Line].
	LineBytes = 64
	// MinLines is the size of the smallest ring. It holds the largest entry.
	MinLines = 32
	// LinesPerBucket is how many lines of the ring share a bucket of the index. The smallest entry
	// has two lines, so the index has twice as many ways as the ring can have entries.
	LinesPerBucket = 8

	lineWords = LineBytes / 8
	// A way of the index has the upper 16 bits of a place above a position. 0 is an empty way.
	positionBits = 48
	positionMask = 1<<positionBits - 1
)

// The words with which an entry begins. The sealed answer follows them.
const (
	wordTag = iota
	wordGeneration
	wordCredential
	wordLength // of the sealed answer, in words
	headWords
)

// Line is a cache line: a part of an entry in the ring, or a bucket of the index.
type Line [lineWords]uint64

// Position counts the lines that were written before an entry. It never wraps.
type Position uint64

// Generation identifies the entries of one replica between two changes that end them all. 0 is
// none.
type Generation uint64

// Name identifies an entry.
type Name struct {
	Tag        Tag
	Generation Generation
	Credential uint64
}

// Header is the part of a table's memory beside the ring and the index.
type Header struct {
	// End is the position of the next entry.
	End uint64
	// Key decides the place of each tag in the index, and no client gets it. Otherwise a user could
	// choose a key with the place of another user's key, and see when that is read or written.
	Key [2]uint64
}

// place is the keyed hash of a tag. Its lower bits select a bucket.
type place uint64

// Table is a ring of entries with an index, as in MICA (NSDI 2014). A new entry overwrites the
// oldest ones, so entries can have any size and nothing has to be freed. bpf/src/read.h reads the
// same memory. Any goroutine may use a Table.
//
// Invariant: a writer raises the end before it changes a line, and enters an entry into the index
// after it has written all of it. So a reader has copied a whole entry if [Table.Holds] is true
// after the copy.
type Table struct {
	index, ring []Line
	header      *Header
	adding      sync.Mutex
	generations atomic.Uint64
}

// NewTable returns a table in memory that is zero, except for the key. The length of the ring must
// be a power of two and at least [MinLines], and the index must have one line for each
// [LinesPerBucket] of the ring.
func NewTable(index, ring []Line, header *Header) *Table {
	if n := len(ring); n < MinLines || n&(n-1) != 0 || len(index) != n/LinesPerBucket {
		panic("readcache: the sizes of ring and index do not fit")
	}
	atomic.StoreUint64(&header.End, uint64(len(ring))) // no entry has position 0
	return &Table{index: index, ring: ring, header: header}
}

// NewGeneration returns a generation that no entry has.
func (t *Table) NewGeneration() Generation { return Generation(t.generations.Add(1)) }

// bucket returns the place of a tag, and the bucket of that place.
func (t *Table) bucket(tag Tag) (place, *Line) {
	var b [8]byte
	le.PutUint64(b[:], uint64(tag))
	p := siphash.Hash(t.header.Key[0], t.header.Key[1], b[:])
	return place(p), &t.index[p&uint64(len(t.index)-1)]
}

func (t *Table) line(at Position) *Line { return &t.ring[uint64(at)&uint64(len(t.ring)-1)] }

func (l *Line) bytes() []byte { return unsafe.Slice((*byte)(unsafe.Pointer(l)), LineBytes) }

// mayHave reports whether a way of the index can lead to an entry with the place.
func mayHave(way uint64, p place) bool { return way != 0 && (way^uint64(p))>>positionBits == 0 }

// Add adds an entry. The length of sealed must be a multiple of 8, and at most [MaxSealed]. Add
// does nothing while another goroutine adds, because no replica should wait for another one.
func (t *Table) Add(name Name, sealed []byte) {
	if !t.adding.TryLock() {
		return
	}
	defer t.adding.Unlock()
	lines := uint64(headWords*8+len(sealed)+LineBytes-1) / LineBytes
	atomic.AddUint64(&t.header.End, lines)
	// The load keeps the plain writes below from passing the new end. On ARMv8.0 the addition does
	// not: it is a load-acquire and a store-release.
	at := Position(atomic.LoadUint64(&t.header.End) - lines)
	first := t.line(at)
	first[wordTag], first[wordGeneration] = uint64(name.Tag), uint64(name.Generation)
	first[wordCredential], first[wordLength] = name.Credential, uint64(len(sealed)/8)
	sealed = sealed[copy(first.bytes()[headWords*8:], sealed):]
	for next := at + 1; len(sealed) > 0; next++ {
		sealed = sealed[copy(t.line(next).bytes(), sealed):]
	}
	p, bucket := t.bucket(name.Tag)
	atomic.StoreUint64(t.freeWay(bucket), uint64(p)&^positionMask|uint64(at))
}

// freeWay returns an empty way, or else the way of the oldest entry. It first empties the ways of
// overwritten entries. One of them could lead to the line of the new entry, and hide that.
func (t *Table) freeWay(bucket *Line) (oldest *uint64) {
	lowest := ^Position(0)
	for i := range bucket {
		at := Position(atomic.LoadUint64(&bucket[i]) & positionMask)
		if at != 0 && !t.Holds(at) {
			atomic.StoreUint64(&bucket[i], 0)
		}
		if at < lowest {
			oldest, lowest = &bucket[i], at
		}
	}
	return oldest
}

// Remove removes all entries with a tag, and rarely another one. It never waits.
func (t *Table) Remove(tag Tag) {
	p, bucket := t.bucket(tag)
	for i := range bucket {
		if way := atomic.LoadUint64(&bucket[i]); mayHave(way, p) {
			atomic.CompareAndSwapUint64(&bucket[i], way, 0) // if it fails, an Add has replaced the entry
		}
	}
}

// Find returns the position of an entry. The result counts only if [Table.Holds] is true later.
func (t *Table) Find(name Name) (Position, bool) {
	p, bucket := t.bucket(name.Tag)
	for i := range bucket {
		way := atomic.LoadUint64(&bucket[i])
		if !mayHave(way, p) {
			continue
		}
		at := Position(way & positionMask)
		first := t.line(at)
		if (Name{Tag(first[wordTag]), Generation(first[wordGeneration]), first[wordCredential]}) == name {
			return at, true
		}
	}
	return 0, false
}

// Copy appends the sealed answer of an entry to dst. The result counts only if [Table.Holds] is
// true later.
func (t *Table) Copy(dst []byte, at Position) []byte {
	first := t.line(at)
	end := len(dst) + 8*int(min(first[wordLength], MaxSealed/8))
	dst = append(dst, first.bytes()[headWords*8:]...)
	for next := at + 1; len(dst) < end; next++ {
		dst = append(dst, t.line(next).bytes()...)
	}
	return dst[:end]
}

// Holds reports whether no writer has begun to overwrite the entry at a position.
func (t *Table) Holds(at Position) bool {
	return atomic.LoadUint64(&t.header.End)-uint64(at) <= uint64(len(t.ring))
}
