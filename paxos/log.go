package paxos

// oplog is the log of one replica in memory. It has no gaps.
//
// Invariant: base <= delivered <= chosen <= last(). Entries up to chosen are never replaced.
type oplog struct {
	base      Op // the op before the first entry that is held
	delivered Op // the last op returned in Ready.Chosen
	chosen    Op // entries up to this op are chosen
	archived  Op // how many entries up to base the [Archive] has
	bodies    [][]byte
	kept      int   // the memory of the delivered entries that are still held
	pages     pages // the memory of bodies that were appended one by one
}

// entryOverhead is the approximate memory of an entry besides its body.
const entryOverhead = 48

// newLog returns a log that has these bodies after a state at the op base.
func newLog(base Op, bodies [][]byte, limits *Limits) oplog {
	return oplog{base: base, delivered: base, chosen: base, bodies: bodies, pages: newPages(limits)}
}

func (l *oplog) last() Op { return l.base + Op(len(l.bodies)) }

// at returns the body of an op that the log holds.
func (l *oplog) at(op Op) []byte { return l.bodies[op-l.base-1] }

// body is like at, but returns nil for any other op.
func (l *oplog) body(op Op) []byte {
	if op <= l.base || op > l.last() {
		return nil
	}
	return l.at(op)
}

// entries appends the entries after one op, up to another, to a list.
func (l *oplog) entries(to []Entry, after, upTo Op) []Entry {
	for op := after + 1; op <= upTo; op++ {
		to = append(to, Entry{op, l.at(op)})
	}
	return to
}

// exceeds reports whether the entries after one op, up to another, have at least this many bytes.
func (l *oplog) exceeds(after, upTo Op, bytes int) bool {
	for op := after + 1; op <= upTo && bytes > 0; op++ {
		bytes -= len(l.at(op))
	}
	return bytes <= 0
}

// between returns the bodies after one op, up to another.
func (l *oplog) between(after, upTo Op) [][]byte { return l.bodies[after-l.base : upTo-l.base] }

// chosenPart returns the log up to its chosen op, for reading.
func (l *oplog) chosenPart() oplog {
	part := *l
	part.bodies = l.between(l.base, l.chosen)
	return part
}

// append appends a copy of a body.
func (l *oplog) append(body []byte) Op { return l.own(append(l.cut(len(body)), body...)) }

// cut returns an empty slice with room for the next body.
func (l *oplog) cut(n int) []byte { return l.pages.get(n, l.last()+1) }

// own appends a body without copying it.
func (l *oplog) own(body []byte) Op {
	l.bodies = append(l.bodies, body)
	return l.last()
}

// replaceTail replaces all entries after op, which must not be below chosen.
func (l *oplog) replaceTail(op Op, bodies [][]byte) {
	assert(op >= l.chosen, "the log after op %d is replaced, but is chosen up to op %d", op, l.chosen)
	l.pages.forget()
	keep := l.bodies[: op-l.base : op-l.base]
	l.bodies = append(keep, bodies...)
}

// deliver returns the next entry to be applied.
func (l *oplog) deliver() Entry {
	l.delivered++
	body := l.at(l.delivered)
	l.kept += len(body) + entryOverhead
	return Entry{l.delivered, body}
}

// bytesAfter estimates the memory of the delivered entries after an op, from their number.
func (l *oplog) bytesAfter(op Op) int {
	if op >= l.delivered {
		return 0
	}
	return int(float64(l.kept) * float64(l.delivered-op) / float64(l.delivered-l.base))
}

// tooLong reports whether the applied part of the log exceeds factor times its limits.
func (l *oplog) tooLong(limits *Limits, factor int) bool {
	return l.kept > factor*limits.KeepBytes || int(l.delivered-l.base) > factor*limits.KeepEntries
}

// overBudget reports whether the applied part of the log exceeds a budget of bytes. Its entries may
// exceed their limit by the same factor as its bytes.
func (l *oplog) overBudget(limits *Limits, budget int) bool {
	return l.kept > budget || (int(l.delivered-l.base)-1)/limits.KeepEntries >= budget/limits.KeepBytes
}

// trim drops the oldest applied entries, which are part of the state, until the log is short
// enough. Those after the op pinned are dropped only from a log that exceeds the budget.
func (l *oplog) trim(limits *Limits, pinned Op, budget int) {
	for l.base < l.delivered && l.tooLong(limits, 1) && (l.base < pinned || l.overBudget(limits, budget)) {
		l.kept -= len(l.bodies[0]) + entryOverhead
		l.bodies[0] = nil
		l.base, l.bodies = l.base+1, l.bodies[1:]
	}
	l.pages.drop(l.base)
}

// KeptBytes returns the memory of the applied entries that the log still holds.
func (c *Core) KeptBytes() int { return c.log.kept }

// Body returns the body of an op, or nil if the replica does not hold it.
func (c *Core) Body(op Op) []byte { return c.log.body(op) }

// learnChosen raises the chosen op to the one that the leader reports, as far as this log reaches.
func (l *oplog) learnChosen(op Op) { l.chosen = max(l.chosen, min(op, l.last())) }

// windowOpen reports whether another op may be in flight.
func (l *oplog) windowOpen(limits *Limits) bool {
	return l.last()-l.chosen < Op(limits.Window) && !l.exceeds(l.chosen, l.last(), windowBytes)
}
