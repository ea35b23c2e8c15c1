package leader

import (
	"slices"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/leader/concurrency"
)

// A read of a few bytes can ask for 8 MiB, and a datagram can contain hundreds of reads. So the
// leader limits the bytes of the answers that it gives between two ticks, before it copies any
// value. If an answer does not fit, the read waits, which takes little memory. It is answered after
// a later tick.

const (
	// maxAnswerBytes bounds the answers between two ticks, unless there is only one.
	maxAnswerBytes = 4 << 20
	// smallAnswer is the size up to which answers need not wait for larger ones. There are as many
	// as requests were received, and maxSmallBytes bounds them.
	smallAnswer   = 2 << 10
	maxSmallBytes = 12 << 20
	// largeAnswer is the size above which an answer also waits until its receiver has taken the
	// earlier ones.
	largeAnswer = 16 << 10
	// maxPostponed bounds the reads that wait because their answers do not fit.
	maxPostponed = 1024
)

// answerLimit counts the answers to reads since the last tick.
type answerLimit struct {
	bytes int
	// large are the reads with large answers. Their copies get no answer.
	large []readID
	// canSend reports whether the network has room for a large answer to an address. nil means
	// always.
	canSend func(to wire.Addr, bytes int) bool
}

// fits reports whether an answer of about so many bytes may be sent now.
func (a *answerLimit) fits(to wire.Addr, bytes int) bool {
	limit := maxAnswerBytes
	if bytes <= smallAnswer {
		limit = maxSmallBytes
	}
	if a.bytes > 0 && a.bytes+bytes > limit {
		return false
	}
	return bytes <= largeAnswer || a.canSend == nil || a.canSend(to, bytes)
}

// SetCanSend sets the function that reports whether the network has room for a large answer.
func (l *Leader) SetCanSend(canSend func(to wire.Addr, bytes int) bool) { l.answers.canSend = canSend }

// admitAnswer reports whether a read may be answered now with about so many bytes, and counts them.
// If not, the read waits, unless it is a copy of one that has just been answered.
func (l *Leader) admitAnswer(r *read, w *waiter, bytes int) bool {
	a := &l.answers
	switch {
	case bytes > largeAnswer && slices.Contains(a.large, r.readID):
		return false
	case !a.fits(r.from.Addr, bytes):
		l.postpone(r, w, bytes)
		return false
	}
	a.bytes += bytes
	if bytes > largeAnswer {
		a.large = append(a.large, r.readID)
	}
	return true
}

// postpone lets a read wait until its answer fits, here or in its client.
func (l *Leader) postpone(r *read, w *waiter, bytes int) {
	if r.Small && bytes > largeAnswer {
		l.refuseRead(r, &txn.Refusal{Reason: txn.ReasonOverloaded, AnswerBytes: uint32(bytes)})
		return
	}
	if l.order.Count(concurrency.Room) >= maxPostponed || l.tooManyWait(&usualLimits) {
		l.refuseRead(r, &txn.Refusal{Reason: txn.ReasonOverloaded, Detail: "too many reads of large values wait for their answers"})
		return
	}
	l.traffic.Waited++
	l.waitRead(r, w, concurrency.Event{Cause: concurrency.Room, Value: uint64(bytes)})
}

// answerPostponed resets the count. Then it answers the waiting reads whose answers fit, in order
// of arrival.
func (l *Leader) answerPostponed() {
	l.answers.bytes, l.answers.large = 0, l.answers.large[:0]
	if l.order.Count(concurrency.Room) == 0 {
		return
	}
	for _, w := range l.order.For(concurrency.Room) {
		if l.answers.bytes >= maxAnswerBytes {
			return
		}
		if l.answers.fits(w.From.Addr, int(w.Value)) {
			l.order.Cancel(w)
			l.answerOrWait(w.Request.(*read), w)
		}
	}
}
