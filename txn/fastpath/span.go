package fastpath

import (
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
)

// Tick is a logical time of one client. It begins at 1, and rises whenever the client learns that a
// shard has applied more, or that slots have moved, and before an interim validation.
type Tick uint64

// Span says when the result of a confirmed read was true: from the time at which the client knew
// of an op after which the keys have not changed, to the beginning of the read. The zero Span
// proves nothing.
//
// If all reads of a transaction were true when the first one began, it needs no validation. No
// other transaction is seen in part then. If one answer shows it, it had voted at all of its shards
// before that moment. Each of them has either applied it, or holds its locks, for which reads wait.
type Span struct{ From, To Tick }

// Always returns the span of no reads at all.
func Always() Span { return Span{1, ^Tick(0)} }

// Holds reports whether the span contains a moment.
func (s Span) Holds() bool { return s.From != 0 && s.From <= s.To }

// And returns what two spans have in common.
func (s Span) And(o Span) Span {
	if !s.Holds() || !o.Holds() {
		return Span{}
	}
	return Span{max(s.From, o.From), min(s.To, o.To)}
}

// maxNews bounds the memory of a [Heard].
const maxNews = 32

// Heard remembers when a client has learned that one shard had applied its ops.
type Heard struct {
	news []news // of one generation, in ascending order
}

type news struct {
	op wire.Op
	at Tick
	// clock is one that the shard had at the op or later, or 0.
	clock txn.Timestamp
}

// Add records an op that is higher than all before. Ops of earlier generations prove nothing,
// because a loss of data brings old versions back.
func (h *Heard) Add(op wire.Op, at Tick) {
	if len(h.news) > 0 && h.news[0].op.Generation() != op.Generation() {
		h.news = h.news[:0]
	}
	if len(h.news) == maxNews { // every second of the older half goes, so some are of any age
		for i := range maxNews / 4 {
			h.news[i] = h.news[2*i]
		}
		h.news = append(h.news[:maxNews/4], h.news[maxNews/2:]...)
	}
	h.news = append(h.news, news{op: op, at: at})
}

// AddClock records the clock that the shard had at an op.
func (h *Heard) AddClock(op wire.Op, clock txn.Timestamp) {
	for i := len(h.news) - 1; i >= 0 && h.news[i].clock == 0; i-- {
		if h.news[i].op <= op {
			h.news[i].clock = clock
		}
	}
}

// Since returns a time at which the client knew that an op was applied, and a timestamp that no
// commit up to that op exceeds. Each is 0 if it is unknown.
func (h *Heard) Since(op wire.Op) (Tick, txn.Timestamp) {
	for _, n := range h.news {
		if n.op >= op {
			return n.at, n.clock
		}
	}
	return 0, 0
}
