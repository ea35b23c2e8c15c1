package route

import (
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn/coordinator/times"
)

// streamedBytes is the size above which requests travel by TCP.
const streamedBytes = 16 << 10

// streamed paces the copies of a shard's large requests. These are rarely lost, and small ones
// overtake them. On a narrow link they are only late, and copies would fill it.
type streamed struct {
	took   wire.Duration // the longest time of the recent ones
	copyAt wire.Time     // of the next copy, unless the shard answers one of them before
}

func (r *Request) isStreamed() bool { return len(r.Body) > streamedBytes }

// holdsBack reports whether it is too early to retransmit a request that has no answer.
func (s *streamed) holdsBack(now wire.Time, r *Request) bool {
	if !r.isStreamed() || r.postponed {
		return false
	}
	usual := min(2*s.took, wire.Duration(len(r.Body))*times.PerByte)
	return now < s.copyAt || now.Sub(r.begun) < usual
}

// timedOut records that a request is retransmitted. The pauses double while nothing arrives.
func (s *streamed) timedOut(now wire.Time, r *Request) {
	if r.isStreamed() {
		s.copyAt = now.Add(min(now.Sub(max(r.begun, r.refusedAt)), times.MaxCopyPause))
	}
}

// refused records that a copy of a request has reached a replica.
func (s *streamed) refused(now wire.Time, r *Request) {
	if r.isStreamed() {
		r.refusedAt = now
		s.copyAt = 0
	}
}

// answered records the time of a request, unless that has another cause than the way.
func (s *streamed) answered(now wire.Time, r *Request) {
	if !r.isStreamed() {
		return
	}
	s.copyAt = 0
	if r.stopwatch.running {
		s.took = max(s.took*3/4, now.Sub(r.begun))
	}
}
