package paxos

// oplog is the log of one replica in memory. It has no gaps.
//
// Invariant: base <= chosen <= last(). Entries up to chosen are never replaced.
type oplog struct {
	base   Op // the op before the first entry that is held
	chosen Op // entries up to this op are chosen
	bodies [][]byte
	pages  pages // the memory of bodies that were appended one by one
}

func (l *oplog) last() Op { return l.base + Op(len(l.bodies)) }

// at returns the body of an op that the log holds.
func (l *oplog) at(op Op) []byte { return l.bodies[op-l.base-1] }

// exceeds reports whether the entries after one op, up to another, have at least this many bytes.
func (l *oplog) exceeds(after, upTo Op, bytes int) bool {
	for op := after + 1; op <= upTo && bytes > 0; op++ {
		bytes -= len(l.at(op))
	}
	return bytes <= 0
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

// Body returns the body of an op, or nil if the replica does not hold it.
func (c *Core) Body(op Op) []byte {
	if op <= c.log.base || op > c.log.last() {
		return nil
	}
	return c.log.at(op)
}
