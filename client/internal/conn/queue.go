package conn

import (
	"sync"
	"sync/atomic"
)

// queue has the new calls for the loop, which takes all of them at once. It needs no bound, because
// it has no memory of its own.
//
// The loop closes the queue before it takes for the last time, and completes all calls that it has
// taken. So a goroutine that has put a call can simply wait for it.
type queue struct {
	length atomic.Int32 // of calls, for reading without the lock

	mu     sync.Mutex
	calls  callList
	closed bool
}

// put adds a call, unless the queue is closed. If wake is true, the caller must wake the loop.
func (q *queue) put(k *Call) (wake, ok bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.closed {
		return false, false
	}
	q.calls.push(k)
	return q.length.Add(1) == 1, true
}

// remove removes a call that was put and not taken.
func (q *queue) remove(k *Call) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.calls.remove(k)
	q.length.Add(-1)
}

// take returns all calls and empties the queue.
func (q *queue) take() callList {
	if q.len() == 0 {
		return callList{}
	}
	q.mu.Lock()
	defer q.mu.Unlock()
	calls := q.calls
	q.calls = callList{}
	q.length.Store(0)
	return calls
}

func (q *queue) len() int { return int(q.length.Load()) }

// close makes put fail from now on.
func (q *queue) close() {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.closed = true
}
