package fastpath

import (
	"math"

	"github.com/anodekv/anode/txn"
)

// Unknown is the Written of an answer without timestamps.
const Unknown = txn.Timestamp(math.MaxInt64)

// Window says when some answers were true, by commit timestamps and by the ticks of their client.
// The zero Window has no answers. docs/design/consistent-reads.md has the argument.
type Window struct {
	// Written is the latest commit that the answers show, and Clock the lowest clock of their
	// shards. Without timestamps they are [Unknown] and 0.
	Written, Clock txn.Timestamp
	// From is when all that they show had been committed. To is when the first of their reads
	// began, or 0 unless followers have confirmed all.
	From, To Tick
	// several means that there is more than one answer.
	several bool
}

// At returns the window of a read of the past.
func At(time txn.Timestamp) Window { return Window{Written: time, Clock: time, From: math.MaxUint64} }

// SetTimestamps takes those of an answer, whose clock is 0 if it has none.
func (w *Window) SetTimestamps(written, clock txn.Timestamp) {
	w.Written, w.Clock = written, clock
	if clock == 0 {
		w.Written = Unknown
	}
}

// IsEmpty reports whether the window has no answers.
func (w Window) IsEmpty() bool { return w.From == 0 }

// And returns the window of the answers of both.
func (w Window) And(o Window) Window {
	switch {
	case w.IsEmpty():
		return o
	case o.IsEmpty():
		return w
	}
	return Window{max(w.Written, o.Written), min(w.Clock, o.Clock), max(w.From, o.From), min(w.To, o.To), true}
}

// Span returns when the answers were current.
func (w Window) Span() Span {
	if w.To == 0 {
		return Span{}
	}
	return Span{w.From, w.To}
}

// HasTimestamp reports whether all answers are true at one commit timestamp.
func (w Window) HasTimestamp() bool { return w.Written <= w.Clock }

// Unconfirmed returns the window without what depends on followers.
func (w Window) Unconfirmed() Window {
	w.To = 0
	return w
}

// covers reports whether the answers of w lack no transaction that those of o show, or depend on.
func (w Window) covers(o Window) bool { return o.Written <= w.Clock || o.From <= w.To }

// Admits reports whether further answers are consistent with each other, and with those of w. Its
// time does not depend on their number.
func (w Window) Admits(next Window) bool {
	if next.several && !next.covers(next) {
		return false
	}
	return w.IsEmpty() || next.IsEmpty() || w.covers(next) && next.covers(w)
}

// Validated returns the window after a validation of all its answers, which has the window v.
func (w Window) Validated(v Window) Window {
	if v.IsEmpty() {
		return w
	}
	return Window{min(w.Written, v.Written), max(w.Clock, v.Clock), min(w.From, v.From), v.To, w.several}
}
