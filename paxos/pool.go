package paxos

import (
	"slices"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/paxos/times"
)

const (
	// maxPageBytes is the size of the largest page. keptPages bounds the free pages that are kept
	// for reuse. Under a steady load one page is filled when another one becomes free.
	maxPageBytes = 64 << 10
	keptPages    = 8
	// pagesOfLog is the least number of pages into which the kept log divides, so that a partly
	// dropped page wastes little.
	pagesOfLog = 64
	// pageBytesOfEntry is the assumed size of an entry if Limits.KeepEntries bounds the log.
	pageBytesOfEntry = 64
)

// pages is the memory of a log. Bodies are allocated one after the other from pages. A page is
// reused when the log has dropped all entries in it, and when the owner has processed the [Ready]
// whose lists may refer to them.
//
// Invariant: no body in the log lies in a dropped or free page. Bodies are allocated in the order
// of their ops, so a page is unused when the log begins after the last op in it. This holds while
// the log only grows at its end and is trimmed at its beginning. When the end of the log is
// replaced, forget gives up all pages.
type pages struct {
	size    int
	open    page   // the page that bodies are allocated from
	full    []page // in the order in which they became full
	dropped [][]byte
	idle    [][]byte
}

// page is a piece of memory, used up to its length, and the last op that has a body in it.
type page struct {
	bytes []byte
	last  Op
}

// newPages returns the memory for a log with these limits.
func newPages(l *Limits) pages {
	return pages{size: min(maxPageBytes, l.KeepBytes/pagesOfLog, l.KeepEntries*pageBytesOfEntry)}
}

// get returns an empty slice with room for the body of an op, which the caller appends to the log
// next. A large body gets a page of its own.
func (p *pages) get(n int, op Op) []byte {
	if n > p.size/2 {
		b := wire.GetBuffer(n)
		p.full = append(p.full, page{b, op})
		return b
	}
	if cap(p.open.bytes)-len(p.open.bytes) < n {
		p.next()
	}
	begin := len(p.open.bytes)
	p.open.bytes = p.open.bytes[:begin+n]
	p.open.last = op
	return p.open.bytes[begin : begin : begin+n]
}

// next opens another page.
func (p *pages) next() {
	if p.open.bytes != nil {
		p.full = append(p.full, p.open)
	}
	if n := len(p.idle); n > 0 {
		p.open = page{bytes: p.idle[n-1]}
		p.idle = p.idle[:n-1]
		return
	}
	p.open = page{bytes: wire.GetBuffer(p.size)}
}

// drop takes back the pages that hold no op after base.
func (p *pages) drop(base Op) {
	n := 0
	for ; n < len(p.full) && p.full[n].last <= base; n++ {
		p.dropped = append(p.dropped, p.full[n].bytes[:0])
	}
	p.full = slices.Delete(p.full, 0, n)
}

// put makes the dropped pages available for reuse. Nothing may refer to them any more.
func (p *pages) put() {
	for _, b := range p.dropped {
		if len(p.idle) < keptPages && cap(b) == p.size {
			p.idle = append(p.idle, b)
		} else {
			wire.PutBuffer(b)
		}
	}
	clear(p.dropped)
	p.dropped = p.dropped[:0]
}

// forget gives up all pages in use. The garbage collector frees them.
func (p *pages) forget() { p.open, p.full = page{}, nil }

// emptied returns the list with length 0 for reuse, or nil if it has become unusually large.
func emptied[T any](list []T) []T {
	const usual = 1024
	if cap(list) > usual {
		return nil
	}
	clear(list)
	return list[:0]
}

// keptChunkBytes bounds the growth of each half of a chunkBuffer. It holds a usual burst for
// two receivers. For a long burst, a half is as large as that.
const keptChunkBytes = 2 * burstBytes

// chunkBuffer is the memory for the parts of copies in a Ready. Without it, a transfer would
// leave as much garbage as the snapshot is large, on both sides.
//
// Invariant: the memory of one Ready does not change until the next one is returned.
type chunkBuffer struct {
	next, returned []byte
	usedAt         Time
}

// get returns an empty slice with room for n bytes, for the next Ready.
func (b *chunkBuffer) get(now Time, n int) []byte {
	b.usedAt = now
	if len(b.next)+n > cap(b.next) {
		b.next = make([]byte, 0, max(n, min(2*cap(b.next), keptChunkBytes)))
	}
	at := len(b.next)
	b.next = b.next[:at+n]
	return b.next[at : at : at+n]
}

// put frees the memory of the previous Ready, when the next one is returned.
func (b *chunkBuffer) put(now Time) {
	b.next, b.returned = b.returned[:0], b.next
	if now.Sub(b.usedAt) > times.ChunksIdle {
		b.next = nil
	}
}
