package paxos

import "github.com/anodekv/anode/internal/wire"

const (
	// reorderEntries is the number of entries that the buffer holds. A small entry can overtake
	// all large ones that wait in a connection.
	reorderEntries = 1024
	// reorderBytes bounds their size together. Further entries are dropped, and requested again.
	reorderBytes = 4 << 20
)

// reorderBuffer keeps entries that arrived before their predecessors. Without it, one lost or
// delayed datagram would make the leader send a whole window again. Buffered entries are neither
// acknowledged nor part of a vote.
//
// Large entries travel by TCP and small ones by UDP, so they overtake each other on any network.
type reorderBuffer struct {
	view    View
	entries *[reorderEntries]Entry // nil until it is needed
	count   int
	bytes   int // of the entries
}

// keep stores an entry of a view. next is the first op that the log lacks.
func (e *reorderBuffer) keep(view View, op, next Op, body []byte) {
	if e.view != view || e.entries == nil {
		*e = reorderBuffer{view: view, entries: new([reorderEntries]Entry)}
	}
	if op-next >= reorderEntries || e.entries[op%reorderEntries].Op == op {
		return
	}
	e.forget(op)
	if e.bytes+len(body) > reorderBytes {
		for i := range e.entries {
			if old := e.entries[i].Op; old != 0 && old < next { // the log has got another copy
				e.forget(old)
			}
		}
	}
	if e.bytes+len(body) <= reorderBytes {
		e.entries[op%reorderEntries] = Entry{op, append(wire.GetBuffer(len(body)), body...)}
		e.count++
		e.bytes += len(body)
	}
}

// find returns the entry of a view and op, if it is in the buffer.
func (e *reorderBuffer) find(view View, op Op) ([]byte, bool) {
	if e.count == 0 || e.view != view || e.entries[op%reorderEntries].Op != op {
		return nil, false
	}
	return e.entries[op%reorderEntries].Body, true
}

// forget empties the place of an op. The body that was there is reused.
func (e *reorderBuffer) forget(op Op) {
	if at := &e.entries[op%reorderEntries]; at.Op != 0 {
		e.count--
		e.bytes -= len(at.Body)
		wire.PutBuffer(at.Body)
		*at = Entry{}
	}
}
