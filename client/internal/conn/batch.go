package conn

import (
	"github.com/anodekv/anode/internal/env"
	"github.com/anodekv/anode/txn/coordinator/times"
)

// maxExpected bounds the callers that a batcher waits for.
const maxExpected = 1024

// batcher decides how long the loop waits for more calls before it sends requests. It minimises the
// number of datagrams per request, and with it the work of the client and of the leaders.
//
// Goroutines whose calls complete at the same time often call again at once. The first of them
// wakes the loop. If the loop did not wait, that request would travel alone, although the requests
// of all could share a datagram. So the batcher counts the callers that were answered and have not
// called again. While fewer calls are queued, it yields the processor, which takes one or two
// microseconds. It stops when a yield brings no new call, and after [times.MaxBatchWait] at the
// latest, because answers and deadlines wait, too. A single caller never waits.
type batcher struct {
	// expected is the number of callers that were answered and have not called again. It is an
	// estimate, because some never call again.
	expected int
}

// wait lets the expected callers run. It reports whether time has passed.
func (b *batcher) wait(e env.Env, q *queue) bool {
	n := q.len()
	if n == 0 || n >= b.expected {
		return false
	}
	for began := e.Now(); n < b.expected && e.Since(began) < times.MaxBatchWait; {
		e.Yield()
		before := n
		if n = q.len(); n == before {
			break
		}
	}
	return true
}

// taken records that the loop has taken calls from the queue.
func (b *batcher) taken(calls int) { b.expected = max(0, b.expected-calls) }

// answered records that calls are complete. It lets their goroutines run, so that the loop finds
// their next calls together. A single one would only be delayed.
func (b *batcher) answered(e env.Env, calls int) {
	b.expected = min(b.expected+calls, maxExpected)
	if calls > 1 {
		e.Yield()
	}
}
