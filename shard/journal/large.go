package journal

import (
	"unsafe"

	"github.com/anodekv/anode/paxos"
)

// ringParts is the divisor of the ring for the parts of an entry that is larger than the ring.
const ringParts = 4

// partial is a set of records that is larger than the ring. Its entries are staged one by one, as
// the disk makes room, and an enter record completes it. Until then it does not count.
type partial struct {
	entries []paxos.Entry // that are staged
	begin   uint64        // the position of the first one
	rest    []byte        // what is not staged yet of the body of the last one
}

// appendLarge stages as many entries as there is room for. It returns ErrFull until it is called
// again with the same records, and has staged the last one.
func (j *Journal) appendLarge(r *paxos.JournalRecords) (begin uint64, err error) {
	p := &j.partial
	if !p.begins(r) {
		*p = partial{}
	}
	if len(p.entries) == 0 {
		p.begin = j.ring.end.Load()
	}
	for len(p.entries) < len(r.Entries) || len(p.rest) > 0 {
		if !p.stageNext(j.ring, r) {
			return 0, ErrFull
		}
	}
	if enterSize+proposalsSize(r) > j.ring.free() {
		return 0, ErrFull
	}
	enter := r.Enter
	if enter == nil { // the same view again, with a longer log
		enter = &paxos.Enter{View: j.view, From: r.Entries[0].Op - 1}
	}
	j.ring.end.Store(j.ring.putProposals(j.ring.putEnter(j.ring.end.Load(), enter, len(r.Entries), r.Chosen), r))
	begin, *p = p.begin, partial{}
	return begin, nil
}

// begins reports whether the staged entries are the first ones of the records. There can be
// millions. Logs that have the same entry also have the same ones before it.
func (p *partial) begins(r *paxos.JournalRecords) bool {
	n := len(p.entries)
	return n > 0 && n <= len(r.Entries) && sameEntry(p.entries[0], r.Entries[0]) && sameEntry(p.entries[n-1], r.Entries[n-1])
}

// stageNext stages the next entry of the records, or its next part. It reports whether there was
// room.
func (p *partial) stageNext(ring *ring, r *paxos.JournalRecords) bool {
	end, partBytes := ring.end.Load(), len(ring.data)/ringParts
	if n := min(len(p.rest), partBytes); n > 0 {
		if recordHead+n > ring.free() {
			return false
		}
		ring.end.Store(ring.putContinued(end, p.rest[:n]))
		p.rest = p.rest[n:]
		return true
	}
	whole := r.Entries[len(p.entries)]
	first := whole
	if entryHead+len(whole.Body) > len(ring.data) {
		first.Body = whole.Body[:partBytes]
	}
	if entryHead+len(first.Body) > ring.free() {
		return false
	}
	ring.end.Store(ring.putEntry(end, stagedRecord, &first, r.Chosen))
	p.entries, p.rest = append(p.entries, whole), whole.Body[len(first.Body):]
	return true
}

// sameEntry compares the memory of the bodies, which is never changed.
func sameEntry(a, b paxos.Entry) bool {
	return a.Op == b.Op && len(a.Body) == len(b.Body) && unsafe.SliceData(a.Body) == unsafe.SliceData(b.Body)
}
